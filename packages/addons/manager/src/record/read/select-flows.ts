/**
 * Chooses the flows of an answer. The database filters, orders and limits them by the table `flows` alone, and only
 * the chosen ones have their buckets summed. Summing first would read a hundred rows for each flow of the cluster.
 */
import { addCount, getOrInsert } from "@bulrush/base";
import { DEFAULT_FLOW_LIMIT, endsOf, type FlowQuery } from "@bulrush/proto/flows";
import { type RawBuilder, sql } from "kysely";
import type { NamespaceStarts } from "../naming/namespace-lifetimes.ts";
import { chunks } from "../storage/chunks.ts";
import type { Database } from "../storage/database.ts";
import { isOneOf } from "../storage/sql.ts";
import { flowCondition } from "./flow-filter.ts";
import { type LoadedFlow, loadFlows } from "./load-flows.ts";
import type { Period } from "./period.ts";
import { keepSelectable } from "./selector-filter.ts";
import { sumCounts } from "./sum-counts.ts";

/** The maximum size of an answer as JSON. One namespace or node may use half, which leaves room for the others. */
export const MAX_ANSWER_BYTES = 128 * 1024 * 1024;
/** The flows of a budget that is this full come last, so that a scan of even 50 ports displaces no other flows. */
const LARGE_BUDGET_PERCENT = 2;
/** A query examines at most this many flows that match its condition. */
const MAX_CANDIDATES = 200_000;
/** If more namespaces lose flows, the whole answer counts as truncated. */
const MAX_TRUNCATED_NAMESPACES = 20;
/** Fetching this many candidates beyond the limit usually saves reading the table `flows` a second time. */
const SPARE_CANDIDATES = 300;
const PAGE_SIZE = { least: 100, most: 1000 } as const;

export interface FlowSelection {
  readonly query: FlowQuery;
  /** If set, only the flows that were recorded at the pods of these namespaces are read. */
  readonly readable?: ReadonlySet<string> | undefined;
  /** If set, a flow may be left out if none of these selectors matches either end. */
  readonly selectors?: readonly string[] | undefined;
}

export interface SelectedFlows {
  /** The most important first. */
  readonly flows: readonly LoadedFlow[];
  /** The namespaces that may have more flows than fit. Undefined stands for any. */
  readonly truncated: readonly (string | undefined)[];
}

/** A flow that matches the condition, and may have connections in the period. */
interface Candidate {
  readonly id: number;
  readonly namespace: string;
  readonly owner: string;
}

export async function selectFlows(
  db: Database,
  selection: FlowSelection,
  period: Period,
  starts: NamespaceStarts,
): Promise<SelectedFlows> {
  const { query, readable } = selection;
  const { limit = DEFAULT_FLOW_LIMIT } = query;
  const condition = flowCondition(db, query, period, readable, starts);
  const answer = new Answer(limit);
  const examinedIds = new Set<number>();
  const unexaminedOf = (candidates: Candidate[]): Candidate[] => candidates.filter(({ id }) => !examinedIds.has(id));
  const pageSize = Math.min(Math.max(limit + 1, PAGE_SIZE.least), PAGE_SIZE.most);
  // Some candidates turn out to have no connections in the period. If too few are left, more are fetched.
  for (let wanted = limit + SPARE_CANDIDATES; ; wanted = Math.min(16 * wanted, MAX_CANDIDATES)) {
    const candidates = await selectCandidates(db, condition, wanted);
    for (const page of chunks(unexaminedOf(candidates), pageSize)) {
      if (answer.hasOverflowed) break;
      await addPage(db, page, answer, { ...selection, period });
      for (const { id } of page) examinedIds.add(id);
    }
    const hasMoreCandidates = candidates.length === wanted;
    if (hasMoreCandidates && !answer.hasOverflowed && wanted < MAX_CANDIDATES) continue;
    const leftOut = new Set(unexaminedOf(candidates).map(({ namespace }) => namespace));
    const isConclusive = !hasMoreCandidates || leftOut.size > MAX_TRUNCATED_NAMESPACES;
    return answer.result(isConclusive ? [...leftOut] : await namespacesWithMore(db, condition, examinedIds));
  }
}

/** Returns the latest flows that meet a condition, with those of large budgets last. */
async function selectCandidates(db: Database, condition: RawBuilder<boolean>, limit: number): Promise<Candidate[]> {
  const isLarge = sql`100 * flow_count >= ${sql.lit(LARGE_BUDGET_PERCENT)} * max_flows`;
  const { rows } = await sql<Candidate>`
    SELECT chosen.id, chosen.namespace, budgets.owner
    FROM (
      SELECT id, namespace, budget_id, last_ms,
        CASE WHEN budget_id IN (SELECT id FROM budgets WHERE ${isLarge})
          THEN (SELECT flow_count FROM budgets WHERE budgets.id = budget_id) ELSE 0 END AS large_budget_flows
      FROM flows WHERE ${condition}
      ORDER BY large_budget_flows, last_ms DESC LIMIT ${limit}
    ) AS chosen
    JOIN budgets ON budgets.id = chosen.budget_id
    ORDER BY large_budget_flows, last_ms DESC`.execute(db);
  return rows;
}

async function addPage(
  db: Database,
  page: readonly Candidate[],
  answer: Answer,
  { query, selectors, period }: FlowSelection & { readonly period: Period },
): Promise<void> {
  const pageIds = page.map(({ id }) => id);
  const ids = selectors === undefined ? pageIds : await keepSelectable(db, pageIds, selectors);
  const onlyNode = query.bothEnds ? undefined : query.node;
  const totals = (await sumCounts(db, ids, period)).filter(({ node }) => !onlyNode || node === onlyNode);
  const totalsById = new Map(totals.map((each) => [each.flow_id, each]));
  const matching = page.filter(({ id }) => totalsById.has(id));
  const fitting = matching.filter((candidate) => answer.hasRoomFor(candidate));
  const totalsToLoad = fitting.flatMap(({ id }) => totalsById.get(id) ?? []);
  const loaded = await loadFlows(db, totalsToLoad, period);
  for (const candidate of matching) answer.add(candidate, loaded.get(candidate.id));
}

async function namespacesWithMore(
  db: Database,
  condition: RawBuilder<boolean>,
  examinedIds: Iterable<number>,
): Promise<string[]> {
  const { rows } = await sql<{ namespace: string }>`
    SELECT DISTINCT namespace FROM flows WHERE ${condition} AND NOT ${isOneOf(db, "id", examinedIds)}
    LIMIT ${MAX_TRUNCATED_NAMESPACES + 1}`.execute(db);
  return rows.map(({ namespace }) => namespace);
}

/** Most flows share their labels, so each object is measured once. */
const JSON_BYTES = new WeakMap<object, number>();

/** Returns about the size of a flow as JSON. The row's own size leaves out the label sets. */
function estimateBytes({ row, flow }: LoadedFlow): number {
  let bytes = row.size_bytes;
  for (const { labels, namespaceLabels, ports, otherLabels = [] } of endsOf(flow))
    for (const part of [labels, namespaceLabels, ports, ...otherLabels])
      if (part !== undefined) bytes += getOrInsert(JSON_BYTES, part, () => JSON.stringify(part).length);
  return bytes;
}

/** Collects flows up to a number and a size, and notes the namespaces of those that do not fit. */
class Answer {
  /** Set once a flow has been left out, and no other can be added. */
  hasOverflowed = false;
  readonly #limit: number;
  readonly #flows: LoadedFlow[] = [];
  readonly #truncated = new Set<string>();
  readonly #bytesByOwner = new Map<string, number>();
  #bytes = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  hasRoomFor({ owner }: Candidate): boolean {
    return !this.#isFull && (this.#bytesByOwner.get(owner) ?? 0) < MAX_ANSWER_BYTES / 2;
  }

  add(candidate: Candidate, loaded: LoadedFlow | undefined): void {
    if (loaded === undefined || !this.hasRoomFor(candidate)) {
      this.#truncated.add(candidate.namespace);
      this.hasOverflowed = this.#isFull;
      return;
    }
    const bytes = estimateBytes(loaded);
    this.#flows.push(loaded);
    this.#bytes += bytes;
    addCount(this.#bytesByOwner, candidate.owner, bytes);
  }

  /** @param unexamined The namespaces of the candidates that were never offered. */
  result(unexamined: readonly string[]): SelectedFlows {
    const namespaces = new Set([...this.#truncated, ...unexamined]);
    const isAny = namespaces.size > MAX_TRUNCATED_NAMESPACES || namespaces.has("");
    return { flows: this.#flows, truncated: isAny ? [undefined] : [...namespaces] };
  }

  get #isFull(): boolean {
    return this.#flows.length >= this.#limit || this.#bytes >= MAX_ANSWER_BYTES;
  }
}
