/** Answers an incident's questions from the record: since when, how often, and what changed then. */
import { maxOf } from "@bulrush/base";
import type { StringMap } from "@bulrush/model";
import {
  type DenialChange,
  type FlowDenial,
  isRoutineDrop,
  lastingLabels,
  peerName,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import { policyName } from "@bulrush/verdict";
import { describeLabelChanges } from "../naming/change-log.ts";
import type { CompactPeer } from "../naming/label-sets.ts";
import type { NamespaceStarts } from "../naming/namespace-lifetimes.ts";
import { UPDATE_DELAY_MS } from "../naming/watch-periods.ts";
import type { LoadedFlow } from "../read/load-flows.ts";
import type { RecordView } from "../read/running-time.ts";
import { isDenial } from "../storage/flow-row.ts";
import { type ChangeRow, type FlowSide, SIDES } from "../storage/schema.ts";
import { episodeAt, withPolicyVerdict } from "./episode.ts";
import {
  type AllowedFlow,
  denyingPolicies,
  hasLabelSet,
  type DenialHistoryRows,
  labelsNeverAllowed,
  loadHistory,
} from "./load-history.ts";

/** Denials explained per query, enforced before staged. The rest get no explanation. */
const MAX_EXPLAINED = 500;
/** A connection can still be allowed for this long after the change that denies it. */
const PROPAGATION_MS = 5000;
/** For a connection that never worked, a change counts if it was at most this long before the first denial. */
const RECENT_CHANGE_MS = 600_000;
/** These labels differ between the pods of a StatefulSet, so a difference is no change. */
const PER_POD_LABEL = /\/(?:pod-name|pod-index)$/;

export interface DenialExplanation {
  /** Its `policyVerdict` is unknown, because the record has no policies. */
  readonly denial: FlowDenial;
  /** The flow with the labels that its workloads have now, if a replay of it can give that verdict. */
  readonly present: RecordedFlow | undefined;
}

/** Explains the first flows that are denied, or staged to be, without the history of the predecessors of `starts`. */
export async function explainDenials(
  { db, nowMs }: RecordView,
  flows: readonly LoadedFlow[],
  starts: NamespaceStarts,
): Promise<Map<LoadedFlow, DenialExplanation>> {
  const candidates = flows.filter(({ row, flow }) => isDenial(row) && !isRoutineDrop(flow));
  const { deny: enforced = [], allow: staged = [] } = Object.groupBy(candidates, ({ row }) => row.verdict);
  const denials = [...enforced, ...staged].slice(0, MAX_EXPLAINED);
  if (denials.length === 0) return new Map();
  const history = await loadHistory(db, denials, starts);
  return new Map(denials.map((denied) => [denied, explain(denied, history, nowMs)]));
}

function explain(denied: LoadedFlow, history: DenialHistoryRows, nowMs: number): DenialExplanation {
  const { row, flow } = denied;
  const periods = history.deniedPeriods(row);
  const lastMs = Math.max(row.last_ms, maxOf(periods.map(({ last_ms }) => last_ms)));
  const allowed = history.allowedFlows(row).map((other) => withoutCallsOfOtherPods(other, denied, history));
  const allowedTimes = allowed.flatMap(({ times }) => times);
  const episode = episodeAt(flow.lastMs, periods, allowedTimes);
  const latestAllowed = latestUntil(Infinity, allowed);
  const recovery = latestAllowed !== undefined && latestAllowed.atMs > lastMs ? latestAllowed : undefined;
  const changes = changesBefore(episode.startMs, denied, history);
  const observed = { ...episode, lastMs, ...(recovery && { allowedMs: recovery.atMs }), changes };
  const denial = withPolicyVerdict(observed, "unknown", nowMs);

  // A replay knows neither the built-in rules nor the staged policies.
  if (row.verdict !== "deny" || row.built_in_rule !== null) return { denial, present: undefined };
  const present = { ...flow };
  for (const side of SIDES) {
    if (flow[side].kind !== "workload") continue;
    const [recorded] = denied.ends[side];
    const stillRunning = denied.ends[side].find((peer) => isRunning(peer, history));
    const [replacement] = history.runningVersions(recorded);
    const lastAllowed = recovery?.flow.ends[side][0];
    present[side] = history.expand(stillRunning ?? replacement ?? lastAllowed ?? recorded);
  }
  return { denial, present };
}

/**
 * During a rollout, the old pods' calls still work. That neither interrupts nor ends the denial of the new pods, so a
 * call by pods with other labels counts only if no pod with the denied labels ran at the time.
 */
function withoutCallsOfOtherPods(allowed: AllowedFlow, denied: LoadedFlow, history: DenialHistoryRows): AllowedFlow {
  const deniedPods = labelsNeverAllowed(denied, allowed);
  const times = allowed.times.filter((atMs) => !deniedPods.some((peer) => history.ranAt(peer, atMs)));
  return { ...allowed, times };
}

function isRunning(peer: CompactPeer, history: DenialHistoryRows): boolean {
  return hasLabelSet(history.runningVersions(peer), peer);
}

/** Returns the last time up to `untilMs` at which one of the flows is known to have had a connection. */
function latestUntil(untilMs: number, flows: readonly AllowedFlow[]): { flow: AllowedFlow; atMs: number } | undefined {
  let latest: { flow: AllowedFlow; atMs: number } | undefined;
  for (const flow of flows)
    for (const atMs of flow.times) if (atMs <= untilMs && atMs > (latest?.atMs ?? 0)) latest = { flow, atMs };
  return latest;
}

/** Returns what changed between the last allowed connection and the first denied one. */
function changesBefore(startMs: number, denied: LoadedFlow, history: DenialHistoryRows): DenialChange[] {
  const before = latestUntil(startMs + UPDATE_DELAY_MS, history.allowedFlows(denied.row));
  const changes = before === undefined ? [] : SIDES.flatMap((side) => relabelingOf(side, before.flow, denied, history));
  let fromMs = before === undefined ? startMs - RECENT_CHANGE_MS : before.atMs - PROPAGATION_MS;
  // If pods with the former labels were still allowed afterwards, no earlier change can be the cause.
  if (changes.length > 0 && before?.flow.times.some((ms) => ms > startMs)) fromMs = startMs - PROPAGATION_MS;
  const latestChange = (kind: ChangeRow["kind"], name: string): ChangeRow | undefined =>
    history.changesOf(kind, name).find(({ at_ms }) => at_ms >= fromMs && at_ms <= startMs + UPDATE_DELAY_MS);

  // The policy that allowed the connection may have been deleted, and then is not among those that deny it.
  for (const policy of new Set([...denyingPolicies(denied), before?.flow.row.policy ?? ""])) {
    const change = latestChange("policy", policy);
    if (change)
      changes.push({ kind: "policy", atMs: change.at_ms, message: `${policyName(policy)} was ${change.description}` });
  }
  const sideByNamespace = new Map(SIDES.map((side) => [denied.flow[side].namespace ?? "", side]));
  for (const [namespace, side] of sideByNamespace) {
    const change = latestChange("namespace", namespace);
    if (change === undefined) continue;
    const message = `The labels of namespace ${namespace} changed: ${change.description}`;
    changes.push({ kind: "labels", side, atMs: change.at_ms, message });
  }
  return changes;
}

function relabelingOf(
  side: FlowSide,
  allowed: AllowedFlow,
  denied: LoadedFlow,
  history: DenialHistoryRows,
): DenialChange[] {
  if (denied.ends[side].some((peer) => hasLabelSet(allowed.ends[side], peer))) return [];
  const labelsOf = (compact: CompactPeer): StringMap | undefined => {
    const peer = history.expand(compact);
    return peer.labels && Object.fromEntries(lastingLabels(peer).filter(([name]) => !PER_POD_LABEL.test(name)));
  };
  const before = labelsOf(allowed.ends[side][0]);
  const after = labelsOf(denied.ends[side][0]);
  const description = before && after && describeLabelChanges(before, after);
  if (!description) return [];
  return [{ kind: "labels", side, message: `The labels of ${peerName(denied.flow[side])} changed: ${description}` }];
}
