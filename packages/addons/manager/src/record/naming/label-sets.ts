/**
 * A flow must keep the labels of its ends, so that policies can be replayed after the pods are gone. Labels are large,
 * and the same for a workload's pods, so each distinct set is stored once, and leases and flows refer to it.
 */
import { getOrInsert } from "@bulrush/base";
import type { StringMap } from "@bulrush/model";
import { type FlowPeer, lastingLabels, peerKey, workloadIdentity } from "@bulrush/proto/flows";
import type { Database } from "../storage/database.ts";
import { digest } from "../storage/digest.ts";
import type { LabelSetRow } from "../storage/schema.ts";
import { isOneOf, loadRows } from "../storage/sql.ts";

/** A peer that may refer to a label set. Its `labels` are then only those of the pod's revision. */
export interface CompactPeer extends FlowPeer {
  readonly labelSetId?: string;
  /** The result of {@link workloadHash}, which needs all labels. */
  readonly identity?: string;
}

/** Returns a hash that is equal for all pods of a workload. */
export function workloadHash(peer: CompactPeer): string {
  return peer.identity ?? digest(workloadIdentity(peer));
}

/** Separates what a workload's replicas, revisions and runs share from the rest of a peer. */
export function compactPeer(peer: FlowPeer, nowMs: number): { peer: CompactPeer; labelSet: LabelSetRow } {
  const { labels, serviceAccount, ports, ...place } = peer;
  const shared = Object.fromEntries(lastingLabels(peer));
  const ofRevision = Object.entries(labels ?? {}).filter(([name]) => !Object.hasOwn(shared, name));
  const id = digest(peerKey(peer));
  return {
    peer: { ...place, labels: Object.fromEntries(ofRevision), labelSetId: id, identity: workloadHash(peer) },
    labelSet: {
      id,
      namespace: peer.namespace ?? "",
      workload: peer.name,
      seen_ms: nowMs,
      labels: labels === undefined ? null : JSON.stringify(shared),
      service_account: serviceAccount ?? null,
      named_ports: ports === undefined ? null : JSON.stringify(ports),
    },
  };
}

/**
 * Returns a function that restores any of `peers`, with the latest labels of its namespace. A peer whose label set is
 * gone has no labels. The results share their labels, so that large ones take memory only once.
 */
export async function loadExpander(
  db: Database,
  peers: readonly CompactPeer[],
): Promise<(peer: CompactPeer) => FlowPeer> {
  const ids = peers.flatMap(({ labelSetId }) => labelSetId ?? []);
  const rows = await loadRows(db, "label_sets", "id", ids);
  const labelSets = new Map(rows.map((row) => [row.id, row]));
  const labelsByNamespace = await loadNamespaceLabels(db, rows);
  const expanded = new Map<string, Partial<FlowPeer>>();

  function expand(labelSetId: string, revisionLabels: StringMap | undefined): Partial<FlowPeer> {
    const row = labelSets.get(labelSetId);
    if (row === undefined || row.labels === null) return {};
    const namespaceLabels = labelsByNamespace.get(row.namespace);
    return {
      labels: { ...(JSON.parse(row.labels) as StringMap), ...revisionLabels },
      ...(namespaceLabels && { namespaceLabels }),
      ...(row.service_account !== null && { serviceAccount: row.service_account }),
      ...(row.named_ports !== null && { ports: JSON.parse(row.named_ports) as NonNullable<FlowPeer["ports"]> }),
    };
  }

  return (peer) => {
    const { kind, name, namespace = "", address, pod = "", node = "", labels, labelSetId } = peer;
    if (labelSetId === undefined) return peer;
    const details = getOrInsert(expanded, labelSetId + JSON.stringify(labels), () => expand(labelSetId, labels));
    return { kind, name, namespace, address, pod, node, ...details };
  };
}

async function loadNamespaceLabels(
  db: Database,
  labelSets: readonly LabelSetRow[],
): Promise<Map<string, StringMap | undefined>> {
  const names = labelSets.map(({ namespace }) => namespace);
  const leases = await db
    .selectFrom("leases")
    .select(["name", "details"])
    .where("kind", "=", "namespace")
    .where("address", "is", null)
    .where(isOneOf(db, "name", names))
    .orderBy("until_ms")
    .execute();
  return new Map(leases.map(({ name, details }) => [name, (JSON.parse(details) as FlowPeer).namespaceLabels]));
}
