/** Keeps from a tenant what the record knows about earlier namespaces with the names of its own. See namespace-lifetimes.ts. */
import type { FlowGap, FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import {
  EARLY_START_MS,
  isOfPredecessor,
  namespaceOfService,
  type NamespaceStarts,
  timesOf,
} from "../naming/namespace-lifetimes.ts";
import type { FlowRow } from "../storage/schema.ts";

/** Returns conditions on the table `flows` that leave out what was recorded at the pods of predecessors. */
export function withoutPredecessors(starts: NamespaceStarts): RawBuilder<boolean>[] {
  return Array.from(
    starts,
    ([namespace, startMs]) => sql<boolean>`
      (flows.namespace <> ${namespace} OR flows.last_ms >= ${startMs} AND flows.first_ms >= ${startMs - EARLY_START_MS})`,
  );
}

/** Returns whether either end of a row was in a predecessor. */
export function involvesPredecessor(starts: NamespaceStarts, row: FlowRow): boolean {
  const namespaces = [row.source_namespace, row.destination_namespace];
  return namespaces.some((namespace) => isOfPredecessor(starts, namespace ?? undefined, timesOf(row)));
}

/** Removes the names in predecessors from a flow, as for a namespace that the tenant may not read. */
export function hidePredecessorNames(starts: NamespaceStarts, row: FlowRow, flow: RecordedFlow): RecordedFlow {
  if (starts.size === 0) return flow;
  const isEarlier = (namespace: string | undefined): boolean => isOfPredecessor(starts, namespace, timesOf(row));
  const hide = (peer: FlowPeer): FlowPeer =>
    isEarlier(peer.namespace) ? { kind: "hidden", name: "", namespace: peer.namespace ?? "", address: "" } : peer;
  const { service, domain: _domain, domainReason: _reason, ...nameless } = flow;
  const namesPredecessor = isEarlier(flow.destination.namespace) || isEarlier(namespaceOfService(service));
  return { ...(namesPredecessor ? nameless : flow), source: hide(flow.source), destination: hide(flow.destination) };
}

/** Returns the part of a gap that concerns the present namespace, if there is one. */
export function gapSinceCreation(starts: NamespaceStarts, gap: FlowGap): FlowGap[] {
  const startMs = (gap.namespace === undefined ? undefined : starts.get(gap.namespace)) ?? 0;
  return gap.toMs < startMs ? [] : [{ ...gap, fromMs: Math.max(gap.fromMs, startMs) }];
}
