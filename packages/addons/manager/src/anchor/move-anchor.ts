/**
 * A record in a node's directory depends on the anchor, an idle pod that marks the node for the next manager. The
 * scheduler places the anchor beside the manager, but never moves it. So a manager that starts on another node than its
 * predecessor has the anchor replaced. Otherwise, a later restart would follow the anchor back to the abandoned record.
 *
 * A Lease remembers the node, as its holder. Its `acquireTime` is when the manager arrived there, and it gets its
 * `renewTime` once the anchor has followed.
 */
import { hasCode, sleep } from "@bulrush/base";
import { type ClusterAccess, createLease } from "../leader/lease.ts";

const LEASE = "bulrush-record";
const ANCHOR = "bulrush-record-anchor";
const PREVIOUS_NODE = "bulrush.io/previous-node";
const TIMEOUT_MS = 10_000;
const RETRY_MS = 5000;
const POLL_MS = 250;

/** The last time that the manager left a record behind. */
export interface RecordMove {
  readonly previousNode: string;
  readonly atMs: number;
}

interface Lease {
  readonly metadata: { readonly annotations?: Readonly<Record<string, string>> };
  readonly spec?: { readonly holderIdentity?: string; readonly acquireTime?: string; readonly renewTime?: string };
}

interface Scale {
  readonly status?: { readonly replicas?: number };
}

/** Retries until the anchor has followed the manager to `node`, or the signal aborts. Never rejects. */
export async function moveAnchor(
  access: ClusterAccess,
  place: { readonly namespace: string; readonly node: string },
  onMove: (move: RecordMove) => void,
): Promise<void> {
  const { clock, signal, warn } = access;
  const { namespace, node } = place;
  const leasePath = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${LEASE}`;
  const scalePath = `/apis/apps/v1/namespaces/${namespace}/deployments/${ANCHOR}/scale`;
  const now = (): string => new Date(clock.nowMs()).toISOString().replace("Z", "000Z");

  async function arrive(): Promise<Lease> {
    const lease = await get<Lease>(access, leasePath).catch(async (error: unknown) => {
      if (!hasCode(error, "KUBE_NOT_FOUND")) throw error;
      await createLease(access.transport, { namespace, name: LEASE }, signal);
      return get<Lease>(access, leasePath);
    });
    const previousNode = lease.spec?.holderIdentity;
    if (previousNode === node) return lease;
    const metadata = { annotations: { [PREVIOUS_NODE]: previousNode ?? null } };
    return patch(access, leasePath, { metadata, spec: { holderIdentity: node, acquireTime: now(), renewTime: null } });
  }

  // Unlike the right to delete a pod, the right to scale can be limited to the anchor.
  async function replaceAnchor(): Promise<void> {
    let scale = await patch<Scale>(access, scalePath, { spec: { replicas: 0 } });
    while (scale.status?.replicas) {
      await sleep(clock, POLL_MS, signal);
      // A GitOps controller may have restored the count.
      scale = await patch<Scale>(access, scalePath, { spec: { replicas: 0 } });
    }
    await patch(access, scalePath, { spec: { replicas: 1 } });
  }

  while (!signal.aborted) {
    try {
      const { metadata, spec } = await arrive();
      const previousNode = metadata.annotations?.[PREVIOUS_NODE];
      if (previousNode !== undefined) onMove({ previousNode, atMs: Date.parse(spec?.acquireTime ?? "") });
      if (spec?.renewTime !== undefined) return;
      await replaceAnchor();
      await patch(access, leasePath, { spec: { renewTime: now() } });
      return;
    } catch (error) {
      if (!signal.aborted) warn(error);
      await sleep(clock, RETRY_MS, signal).catch(() => {});
    }
  }
}

async function get<T>({ transport, signal }: ClusterAccess, path: string): Promise<T> {
  return (await transport.fetch({ op: `Get ${path}`, path, signal, timeoutMs: TIMEOUT_MS })) as T;
}

async function patch<T>({ transport, signal }: ClusterAccess, path: string, change: object): Promise<T> {
  const headers = { "content-type": "application/merge-patch+json" };
  const request = { op: `Patch ${path}`, method: "PATCH", path, headers, body: JSON.stringify(change) } as const;
  return (await transport.fetch({ ...request, signal, timeoutMs: TIMEOUT_MS })) as T;
}
