/** Loads what the record knows about some denied connections, at any time and under any rule. */
import type { FlowPeer } from "@bulrush/proto/flows";
import { type CompactPeer, loadExpander } from "../naming/label-sets.ts";
import { loadRunningLabelSets, parseLease } from "../naming/leases.ts";
import type { NamespaceStarts } from "../naming/namespace-lifetimes.ts";
import { involvesPredecessor } from "../read/hide-predecessors.ts";
import { type Ends, type LoadedFlow, loadEnds } from "../read/load-flows.ts";
import type { Database } from "../storage/database.ts";
import { isDenial } from "../storage/flow-row.ts";
import { loadRelatedFlows } from "../storage/related-flows.ts";
import { type ChangeRow, type DenialPeriodRow, type FlowRow, FOREVER_MS, SIDES } from "../storage/schema.ts";
import { isCountOf, isOneOf, loadRows } from "../storage/sql.ts";

/** Of a connection's flows with one verdict, this many of the latest are considered. */
const MAX_RELATED = 8;
/** Pod address leases loaded to explain denials. The rest are not considered. */
const MAX_PODS = 5000;
/** Changes loaded to explain denials. Older ones are not considered. */
const MAX_CHANGES = 20_000;

/** A flow of the same connection that was allowed. */
export interface AllowedFlow {
  readonly row: FlowRow;
  readonly ends: Ends;
  /** The first and the last connection of each bucket. */
  readonly times: readonly number[];
}

export interface DenialHistoryRows {
  deniedPeriods(denial: FlowRow): DenialPeriodRow[];
  allowedFlows(denial: FlowRow): AllowedFlow[];
  /** Returns the peer with each label set that its workload's pods have now, the newest first. */
  runningVersions(peer: CompactPeer): CompactPeer[];
  /** Returns whether a pod with the labels of one of the {@link labelsNeverAllowed} is known to have run at a time. */
  ranAt(peer: CompactPeer, atMs: number): boolean;
  /** Returns the changes of a policy or a namespace, the latest first. */
  changesOf(kind: ChangeRow["kind"], name: string): readonly ChangeRow[];
  /** Restores any peer of this history. */
  expand(peer: CompactPeer): FlowPeer;
}

/** Returns the policies that deny a flow, or are staged to. */
export function denyingPolicies({ flow }: LoadedFlow): string[] {
  const decision = flow.decision.verdict === "deny" ? flow.decision : flow.staged;
  return [decision?.policy ?? "", ...(decision?.isolatedBy ?? [])];
}

export function hasLabelSet(peers: readonly CompactPeer[], { labelSetId }: CompactPeer): boolean {
  return peers.some((peer) => peer.labelSetId === labelSetId);
}

/** Returns the denied peers of each end at which the allowed flow had only other labels. */
export function labelsNeverAllowed(denied: LoadedFlow, allowed: AllowedFlow): CompactPeer[] {
  const differing = SIDES.filter((side) => !denied.ends[side].some((peer) => hasLabelSet(allowed.ends[side], peer)));
  return differing.flatMap((side) => denied.ends[side]);
}

export async function loadHistory(
  db: Database,
  denials: readonly LoadedFlow[],
  starts: NamespaceStarts,
): Promise<DenialHistoryRows> {
  const rows = denials.map(({ row }) => row);
  const related = await loadRelatedFlows(db, rows);
  const relatedTo = (denial: FlowRow, test: typeof isAllowedInstead): FlowRow[] =>
    related(denial)
      .filter(
        (other) => test(denial, other) && involvesPredecessor(starts, other) === involvesPredecessor(starts, denial),
      )
      .slice(0, MAX_RELATED);
  const deniedIds = (denial: FlowRow): number[] => [denial.id, ...relatedTo(denial, isDeniedAlike).map(({ id }) => id)];
  const periods = await loadRows(db, "denial_periods", "flow_id", rows.flatMap(deniedIds));
  const periodsByFlow = Map.groupBy(periods, ({ flow_id }) => flow_id);
  const allowedRows = rows.flatMap((row) => relatedTo(row, isAllowedInstead));
  const allowed = await loadAllowedFlows(db, allowedRows);
  const allowedFlows = (denial: FlowRow): AllowedFlow[] =>
    relatedTo(denial, isAllowedInstead).flatMap(({ id }) => allowed.get(id) ?? []);
  const relabeled = denials.flatMap((denied) =>
    allowedFlows(denied.row).flatMap((other) => labelsNeverAllowed(denied, other)),
  );

  const peers = [...denials, ...allowed.values()].flatMap(({ ends }) => SIDES.flatMap((side) => ends[side]));
  const namespaces = peers.flatMap(({ namespace }) => namespace ?? []);
  const runningLabelSets = await loadRunningLabelSets(db, namespaces);
  const running = Map.groupBy(runningLabelSets, ({ namespace, workload }) => `${namespace}/${workload}`);
  const runningVersions = (peer: CompactPeer): CompactPeer[] =>
    (running.get(`${peer.namespace}/${peer.name}`) ?? []).map(({ id }) => ({ ...peer, labelSetId: id }));
  const newestVersions = peers.flatMap((peer) => runningVersions(peer).slice(0, 1));

  const policies = [...denials.flatMap(denyingPolicies), ...allowedRows.map(({ policy }) => policy)];
  const changeRows = await loadChanges(db, [...policies, ...namespaces]);
  const presentChanges = changeRows.filter(({ namespace, at_ms }) => at_ms >= (starts.get(namespace) ?? 0));
  const changes = Map.groupBy(presentChanges, ({ kind, name }) => `${kind} ${name}`);
  return {
    deniedPeriods: (denial) => deniedIds(denial).flatMap((id) => periodsByFlow.get(id) ?? []),
    allowedFlows,
    ranAt: await loadRunningTimes(db, relabeled),
    runningVersions,
    changesOf: (kind, name) => changes.get(`${kind} ${name}`) ?? [],
    expand: await loadExpander(db, [...peers, ...newestVersions]),
  };
}

function isDeniedAlike(denial: FlowRow, other: FlowRow): boolean {
  const isSameKind = other.verdict === denial.verdict && other.built_in_rule === denial.built_in_rule;
  return other.id !== denial.id && isDenial(other) && isSameKind;
}

/** A staged denial is itself allowed, and ends only with a flow that the staged policies also allow. */
function isAllowedInstead(denial: FlowRow, other: FlowRow): boolean {
  return denial.verdict === "deny" ? other.verdict === "allow" : !isDenial(other);
}

async function loadAllowedFlows(db: Database, rows: readonly FlowRow[]): Promise<Map<number, AllowedFlow>> {
  const ids = rows.map(({ id }) => id);
  const endsByFlow = await loadEnds(db, rows, { fromMs: 0, toMs: FOREVER_MS });
  // A connection that is merely still open says nothing about the policy.
  const buckets = await db
    .selectFrom("flow_counts")
    .select(["flow_id", "first_ms", "last_ms"])
    .where(isCountOf(db, ids))
    .where("count", ">", 0)
    .execute();
  const bucketsByFlow = Map.groupBy(buckets, ({ flow_id }) => flow_id);
  const allowed = new Map<number, AllowedFlow>();
  for (const row of rows) {
    const ends = endsByFlow.get(row.id);
    const times = (bucketsByFlow.get(row.id) ?? []).flatMap(({ first_ms, last_ms }) => [first_ms, last_ms]);
    if (ends !== undefined) allowed.set(row.id, { row, ends, times });
  }
  return allowed;
}

async function loadRunningTimes(db: Database, peers: readonly CompactPeer[]): Promise<DenialHistoryRows["ranAt"]> {
  const namespaces = peers.flatMap(({ namespace }) => namespace ?? []);
  const labelSetIds = peers.flatMap(({ labelSetId }) => labelSetId ?? []);
  const rows = await db
    .selectFrom("leases")
    .selectAll()
    .where("running_from_ms", "is not", null)
    .where(isOneOf(db, "namespace", namespaces))
    .where(isOneOf(db, "label_set_id", labelSetIds))
    .limit(MAX_PODS)
    .execute();
  const podsByLabelSet = Map.groupBy(rows.map(parseLease), ({ label_set_id }) => label_set_id);
  return ({ labelSetId = "" }, atMs) =>
    (podsByLabelSet.get(labelSetId) ?? []).some(({ details, until_ms }) => {
      const labeledMs = details.versions?.at(-1)?.sinceMs ?? 0;
      return labeledMs <= atMs && atMs <= until_ms;
    });
}

function loadChanges(db: Database, names: readonly string[]): Promise<ChangeRow[]> {
  return db
    .selectFrom("changes")
    .selectAll()
    .where("kind", "in", ["policy", "namespace"])
    .where(isOneOf(db, "name", names))
    .orderBy("at_ms", "desc")
    .limit(MAX_CHANGES)
    .execute();
}
