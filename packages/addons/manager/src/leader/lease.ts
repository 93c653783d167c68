import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type Clock, hasCode, sleep, withTimeout } from "@bulrush/base";
import type { KubeTransport } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
// The package's main entry point would load the whole library, also outside Kubernetes.
import { V1MicroTime } from "@kubernetes/client-node/dist/types.js";

/** The defaults of client-go's leader election. */
const DURATION_MS = 15_000;
const RENEW_DEADLINE_MS = 10_000;
const RETRY_MS = 2000;
/** The chart's ServiceAccount. It owns the Lease, so that an uninstall deletes that too. */
const OWNER = "bulrush-manager";

interface LeaseReference {
  readonly namespace: string;
  readonly name: string;
}

/**
 * Campaigns for a Lease until `signal` aborts, and then releases it. Creates the Lease whenever it is missing. Calls `lead` at
 * the start of each term, with a signal that aborts before another candidate can take over. Clocks need not be synchronized.
 *
 * @param onAttempt Receives the error of each attempt, or undefined if the Lease is held, by any candidate.
 */
export async function whileElected(
  { transport, clock, signal, warn }: ClusterAccess,
  reference: LeaseReference,
  lead: (term: AbortSignal) => void,
  onAttempt: (error: unknown) => void,
): Promise<void> {
  const identity = `${hostname()}_${randomUUID()}`;
  let seen = { spec: "", atMs: 0 };
  let term: AbortController | undefined;
  let cancelExpiry = (): void => {};
  const claim = (holderIdentity: string): Promise<boolean> =>
    withTimeout(clock, RETRY_MS * 2, async (timeout) => {
      const options = { op: holderIdentity === "" ? "Release Lease" : "Claim Lease", signal: timeout };
      const api = await typedApi((request) => transport.fetch(request), "CoordinationV1Api", options);
      const lease = await api.readNamespacedLease(reference).catch(async (error: unknown) => {
        if (!hasCode(error, "KUBE_NOT_FOUND")) throw error;
        await createLease(transport, reference, timeout);
        return api.readNamespacedLease(reference);
      });
      const holder = lease.spec?.holderIdentity;
      const text = JSON.stringify(lease.spec ?? {});
      if (text !== seen.spec) seen = { spec: text, atMs: clock.monotonicMs() };
      if (holder && holder !== identity && clock.monotonicMs() < seen.atMs + DURATION_MS) return false;
      const renewTime = new V1MicroTime(clock.nowMs());
      lease.spec = { holderIdentity, leaseDurationSeconds: DURATION_MS / 1000, renewTime };
      await api.replaceNamespacedLease({ ...reference, body: lease });
      return true;
    });
  while (!signal.aborted) {
    const deadlineMs = clock.monotonicMs() + RENEW_DEADLINE_MS;
    const isHeld = await claim(identity).catch((error: unknown) => {
      warn(error);
      onAttempt(error);
    });
    if (isHeld !== undefined) onAttempt(undefined);
    if (isHeld === false) term?.abort();
    if (isHeld === true) {
      if (term?.signal.aborted !== false) lead((term = new AbortController()).signal);
      cancelExpiry();
      cancelExpiry = clock.after(deadlineMs - clock.monotonicMs(), () => term?.abort());
    }
    await sleep(clock, RETRY_MS, signal).catch(() => {});
  }
  cancelExpiry();
  if (term?.signal.aborted !== false) return;
  term.abort();
  await claim("").catch(warn);
}

/**
 * Uses server-side apply, because RBAC can restrict its creations by name, unlike those of a POST. The request has no
 * spec, so it leaves the claim of a faster candidate in place.
 */
export async function createLease(
  transport: KubeTransport,
  reference: LeaseReference,
  signal: AbortSignal,
): Promise<void> {
  const { namespace, name } = reference;
  const accountPath = `/api/v1/namespaces/${namespace}/serviceaccounts/${OWNER}`;
  // Outside the chart, there may be no such account. The Lease works without an owner.
  const account = await transport.fetch({ op: "Get ServiceAccount", path: accountPath, signal }).catch(() => undefined);
  const uid = (account as { metadata?: { uid?: string } } | undefined)?.metadata?.uid;
  const ownerReferences = uid === undefined ? [] : [{ apiVersion: "v1", kind: "ServiceAccount", name: OWNER, uid }];
  const metadata = { name, labels: { "app.kubernetes.io/name": "bulrush" }, ownerReferences };
  await transport.fetch({
    op: "Create Lease",
    method: "PATCH",
    path: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}`,
    query: { fieldManager: "bulrush-manager" },
    headers: { "content-type": "application/apply-patch+yaml" },
    body: JSON.stringify({ apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata }),
    signal,
  });
}

/** The connection of a long-running task. The task ends when `signal` aborts, and passes errors that it retries to `warn`. */
export interface ClusterAccess {
  readonly transport: KubeTransport;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly warn: (error: unknown) => void;
}
