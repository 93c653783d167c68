/** Compares the running time of pods with the time that their nodes have uploaded. See docs/design/flows.md#coverage. */
import { getOrInsert } from "@bulrush/base";
import type { FlowCoverage, FlowGap, FlowUpload } from "@bulrush/proto/flows";
import { sql } from "kysely";
import { type Database, HOUR_MS, loadJson, type Meta, OPEN, RETENTION_MS, save, type Tables } from "./database.ts";

/** An agent uploads at least once a minute. The time since its last upload counts only once the next one is overdue. */
export const OVERDUE_MS = 90_000;
/** The agents of a new install start within about this time. The wait for the others does not count. */
const FIRST_WAVE_MS = 30_000;
/** Like gaps that are at most this far apart become one. */
const JOIN_MS = 10_000;
const MAX_LIKE_GAPS = 16;
const MAX_GAPS = 100;
const MAX_STREAMS = 16;
const MAX_LISTED_PER_KIND = 20;
const UNSEEN = "The manager was away for so long that pods may have come and gone with their nodes";
/** Gaps that hide no answered connection. A scan must not fail its victim's checks. */
const HARMLESS: ReadonlySet<FlowGap["kind"]> = new Set(["partial", "flood"]);

/** A gap of which `lostMs` were not observed. That is less than its length if it joins several, or hides only denials. */
export type Loss = Omit<FlowGap, "node"> & { readonly lostMs: number };

/** The uploads of one node. Under the ID `/NAMESPACE`, it has only the flows that the manager has evicted. */
export interface Ledger {
  readonly fromMs: number;
  toMs: number;
  /** The last sequence number of each recent stream. */
  streams: [stream: string, sequence: number][];
  gaps: Loss[];
}

type Run = Pick<Tables["tenures"], "namespace" | "node" | "run_ms" | "until_ms">;

export function ledgerOf(ledgers: Map<string, Ledger>, id: string, fromMs: number): Ledger {
  return getOrInsert(ledgers, id, () => ({ fromMs, toMs: fromMs, streams: [], gaps: [] }));
}

export function saveLedgers(db: Database, ledgers: ReadonlyMap<string, Ledger>): Promise<void> {
  const rows = Array.from(ledgers, ([id, ledger]) => ({ id, to_ms: ledger.toMs, json: JSON.stringify(ledger) }));
  return save(db, "ledgers", rows, ["to_ms", "json"]);
}

/** Enters an upload. Returns its gaps and any since the previous one, or undefined if it has been entered before. */
export function enterUpload(ledger: Ledger, upload: FlowUpload): FlowGap[] | undefined {
  const { node, stream, sequence, fromMs, toMs } = upload;
  if (ledger.streams.some(([id, last]) => id === stream && last >= sequence)) return undefined;
  ledger.streams = [...ledger.streams.filter(([id]) => id !== stream).slice(1 - MAX_STREAMS), [stream, sequence]];
  const downtime = missing(ledger.toMs, fromMs, "The agent was not running, or lost its spool");
  const gaps = fromMs > ledger.toMs ? [downtime, ...upload.gaps] : upload.gaps;
  for (const gap of gaps) addLoss(ledger, { ...gap, lostMs: HARMLESS.has(gap.kind) ? 0 : gap.toMs - gap.fromMs });
  ledger.toMs = Math.max(ledger.toMs, toMs);
  return gaps.map((gap) => gapOf(gap, node));
}

function gapOf({ kind, namespace, fromMs, toMs, message }: Omit<FlowGap, "node">, node: string): FlowGap {
  return { kind, node, ...(namespace !== undefined && { namespace }), fromMs, toMs, message };
}

/** Adds a gap. To stay within its bounds, a ledger joins gaps, but it never forgets lost time. */
export function addLoss(ledger: Ledger, added: Loss): void {
  const isFull = ledger.gaps.length >= MAX_GAPS;
  const isLike = ({ kind, namespace, message }: Loss): boolean =>
    kind === added.kind &&
    (isFull || (namespace === added.namespace && (kind !== "partial" || message === added.message)));
  const current = ledger.gaps.filter(({ toMs }) => toMs > ledger.toMs - RETENTION_MS);
  const like = [...current.filter(isLike), added].sort((a, b) => a.fromMs - b.fromMs);
  const distances = like.slice(1).map((next, i) => next.fromMs - (like[i] as Loss).toMs);
  const least = distances.reduce((a, b) => Math.min(a, b), Infinity);
  const index = distances.indexOf(least);
  if (index >= 0 && (least <= JOIN_MS || isFull || like.length > MAX_LIKE_GAPS)) {
    const [a, { namespace, ...b }] = like.slice(index) as [Loss, Loss];
    const toMs = Math.max(a.toMs, b.toMs);
    const lostMs = Math.min(a.lostMs + b.lostMs, toMs - a.fromMs);
    const scope = namespace !== undefined && namespace === a.namespace && { namespace };
    like.splice(index, 2, { ...b, ...scope, fromMs: a.fromMs, toMs, lostMs });
  }
  ledger.gaps = [...current.filter((gap) => !isLike(gap)), ...like];
}

function missing(fromMs: number, toMs: number, message: string, kind: FlowGap["kind"] = "not-recording"): Loss {
  return { kind, fromMs, toMs, message, lostMs: toMs - fromMs };
}

/** Measures runs, and collects the gaps that concern them. */
export async function createMeter(db: Database, meta: Meta, runs: readonly Run[], nowMs: number) {
  const startMs = meta.startMs ?? meta.createdMs;
  const earliestMs = meta.lostFromMs ?? startMs;
  const ids = runs.flatMap(({ node, namespace }) => [node, `/${namespace}`]);
  const ledgers = await loadJson<Ledger>(db, "ledgers", ids);
  const corrupt = missing(earliestMs, startMs, "The manager's database was corrupt, and was replaced", "storage");
  const periods = new Map<string, { fromMs: number; toMs: number; gaps: readonly Loss[] }>();
  const met = new Map<Loss, string>();

  /** Returns the period in which a node's pods count, and all its gaps. */
  function periodOf(node: string) {
    const ledger = ledgers.get(node);
    const { fromMs = nowMs, toMs = nowMs, gaps = [] } = ledger ?? {};
    const isFirstWave = ledger !== undefined && fromMs - earliestMs < FIRST_WAVE_MS && meta.lostFromMs === undefined;
    const isOverdue = nowMs - toMs > OVERDUE_MS;
    const before =
      !isFirstWave && fromMs > startMs && missing(startMs, fromMs, "No agent on the node was uploading flows");
    const after = isOverdue && missing(toMs, nowMs, "The agent has stopped uploading flows");
    const all = [...gaps, before, after].flatMap((gap) => gap || []);
    return { fromMs: isFirstWave ? Math.max(fromMs, startMs) : earliestMs, toMs: isOverdue ? OPEN : toMs, gaps: all };
  }

  /** Returns the running time and the observed time of a run within a period. */
  function measure({ namespace, node, run_ms, until_ms }: Run, sinceMs: number, untilMs: number): [number, number] {
    // A directory may describe hosts that report to other managers.
    if (namespace === "" && !ledgers.has(node)) return [0, 0];
    const unseen = () => [{ ...missing(run_ms, until_ms, UNSEEN), namespace: namespace ?? "" }];
    const period =
      node === ""
        ? { fromMs: earliestMs, toMs: OPEN, gaps: unseen() }
        : getOrInsert(periods, node, () => periodOf(node));
    const [fromMs, endMs] = [Math.max(run_ms, sinceMs, period.fromMs), Math.min(until_ms, untilMs)];
    const toMs = Math.min(endMs, period.toMs);
    const shared = [...(ledgers.get(`/${namespace}`)?.gaps ?? []), ...(earliestMs < startMs ? [corrupt] : [])];
    let lostMs = 0;
    for (const gap of [...period.gaps, ...shared]) {
      if ((gap.namespace ?? namespace) !== namespace || gap.toMs < fromMs || gap.fromMs > endMs) continue;
      met.set(gap, shared.includes(gap) ? "" : node);
      const overlapMs = Math.min(gap.toMs, toMs) - Math.max(gap.fromMs, fromMs);
      if (overlapMs > 0) lostMs += (gap.lostMs * overlapMs) / (gap.toMs - gap.fromMs);
    }
    return [Math.max(0, toMs - fromMs), Math.max(0, toMs - fromMs - lostMs)];
  }

  /** Returns the largest gaps of each kind that the measured runs have met. */
  function gaps(): FlowGap[] {
    const sorted = [...met].sort(([a], [b]) => b.lostMs - a.lostMs || b.toMs - a.toMs);
    const listed = [...Map.groupBy(sorted, ([{ kind }]) => kind).values()].flatMap((each) =>
      each.slice(0, MAX_LISTED_PER_KIND),
    );
    return listed.map(([loss, node]) => gapOf(loss, node));
  }
  return { measure, gaps };
}

/** Returns the coverage and gaps of a period, for some namespaces or for all that had pods. */
export async function readCoverage(
  db: Database,
  meta: Meta,
  { namespaces, fromMs, toMs, sinceMs, nowMs }: CoverageQuery,
): Promise<{ coverage: FlowCoverage[]; gaps: FlowGap[] }> {
  const isSelected =
    namespaces === undefined
      ? sql<boolean>`namespace IS NOT NULL`
      : sql<boolean>`namespace IN (${sql.join([null, ...namespaces])})`;
  const runs = await db
    .selectFrom("tenures")
    .select(["namespace", "node", "run_ms", "until_ms"])
    .where(isSelected)
    .where("until_ms", ">=", sinceMs)
    .execute();
  const folded = await db
    .selectFrom("coverage")
    .select(({ fn }) => ["namespace", fn.sum("running_ms").as("running"), fn.sum("observed_ms").as("observed")])
    .where(isSelected)
    .where((where) => where.between("hour_ms", sinceMs - HOUR_MS / 2, toMs - HOUR_MS / 2))
    .groupBy("namespace")
    .execute();
  const meter = await createMeter(db, meta, runs, nowMs);
  const sums = new Map(namespaces?.map((namespace) => [namespace, [0, 0]]));
  const add = (namespace: string, times: readonly number[]): void => {
    const sum = times.map((ms, i) => ms + (sums.get(namespace)?.[i] ?? 0));
    sums.set(namespace, sum);
  };
  for (const run of runs) add(run.namespace ?? "", meter.measure(run, sinceMs, toMs));
  for (const { namespace, running, observed } of folded) add(namespace, [Number(running), Number(observed)]);
  // While no replica can write, as on a full disk, pods start unseen. The pods that are known count by their nodes.
  const unseenMs = toMs - Math.max(fromMs, meta.watches.at(-1)?.[1] ?? 0);
  const running = new Set(runs.filter(({ until_ms }) => until_ms === OPEN).map(({ namespace }) => namespace));
  for (const namespace of sums.keys())
    if (unseenMs > OVERDUE_MS && !running.has(namespace)) add(namespace, [unseenMs, 0]);
  const coverage = Array.from(sums, ([namespace, [runningMs = 0, observedMs = 0]]) => {
    return { namespace, fromMs, runningMs: Math.round(runningMs), observedMs: Math.round(observedMs) };
  });
  const gaps = meter.gaps().map((gap) => ({ ...gap, fromMs: Math.max(gap.fromMs, Math.min(sinceMs, gap.toMs)) }));
  return { coverage, gaps };
}

interface CoverageQuery {
  readonly namespaces: readonly string[] | undefined;
  /** The period of the query, and in it the start of the record. */
  readonly sinceMs: number;
  readonly toMs: number;
  readonly fromMs: number;
  readonly nowMs: number;
}
