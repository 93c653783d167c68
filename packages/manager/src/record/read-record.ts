import { addCount } from "@bulrush/base";
import { NAMESPACE_LABEL } from "@bulrush/model";
import {
  DEFAULT_FLOW_LIMIT,
  endsOf,
  type FlowGap,
  type FlowPeer,
  type FlowQuery,
  type FlowRecord,
  matchesQuery,
  type RecordedFlow,
  stableLabels,
} from "@bulrush/proto/flows";
import { parseSelector } from "@bulrush/selector";
import { sql } from "kysely";
import { OVERDUE_MS, readCoverage } from "./coverage.ts";
import { chunks } from "./chunks.ts";
import { type Database, load, loadJson, type Meta, OPEN, RETENTION_MS } from "./database.ts";
import type { StoredFlow, StoredPeer } from "./flow-rows.ts";
import { peerExpander } from "./tenures.ts";

/** A query considers this many of the latest rows. */
const MAX_CANDIDATES = 200_000;

export interface ReadRequest {
  readonly query: FlowQuery;
  /** If set, only the flows that were recorded at the pods of these namespaces are read. */
  readonly readable?: ReadonlySet<string> | undefined;
  /** If set, a flow may be left out if none of these selectors matches either end. */
  readonly selectors?: readonly string[] | undefined;
  readonly nowMs: number;
}

/** Answers a query. Beyond its limit, the accounts get equal shares, so a flood hides no other namespace's flows. */
export async function readRecord(db: Database, request: ReadRequest): Promise<FlowRecord> {
  const { query, readable, selectors, nowMs } = request;
  const meta = JSON.parse((await db.selectFrom("meta").select("json").executeTakeFirstOrThrow()).json) as Meta;
  const { limit = DEFAULT_FLOW_LIMIT } = query;
  const sinceMs = Math.max(query.sinceMs ?? 0, nowMs - RETENTION_MS, 1);
  const toMs = Math.min(query.untilMs ?? nowMs, nowMs);
  const fromMs = Math.min(Math.max(sinceMs, meta.startMs ?? meta.createdMs), toMs);
  const candidates = await selectCandidates(db, { ...query, sinceMs }, readable);
  const turns = new Map<string, number>();
  const inTurns = (selectors ? await onlySelected(db, candidates, selectors) : candidates)
    .map((row) => ({ row, turn: addCount(turns, row.account, 1) }))
    .sort((a, b) => a.turn - b.turn);
  const flows: RecordedFlow[] = [];
  const truncated = new Set<string>(candidates.length < MAX_CANDIDATES ? [] : [""]);
  for (const page of chunks(inTurns.map(({ row }) => row))) {
    const rows = page.filter(({ namespace }) => flows.length < limit || !truncated.has(namespace));
    const ids = rows.map(({ id }) => id);
    const loaded = await loadFlows(db, ids, sinceMs);
    for (const { id, namespace } of rows) {
      const flow = loaded.get(id);
      if (flow === undefined || !matchesQuery(flow, query)) continue;
      if (flows.length < limit) flows.push(flow);
      else truncated.add(namespace);
    }
  }
  const namespaces = (query.namespaces ?? (readable && [...readable]))?.filter((name) => readable?.has(name) ?? true);
  const { coverage, gaps } = await readCoverage(db, meta, { namespaces, sinceMs, fromMs, toMs, nowMs });
  const message = `More flows match than the limit of ${limit}; narrow the query`;
  const cuts = Array.from(truncated, (namespace): FlowGap => {
    return { kind: "truncated", node: "", ...(namespace !== "" && { namespace }), fromMs, toMs, message };
  });
  const { nodes } = await db
    .selectFrom("ledgers")
    .select(({ fn }) => fn.countAll().as("nodes"))
    .where("to_ms", ">=", sinceMs - OVERDUE_MS)
    .where("id", "not like", "/%")
    .executeTakeFirstOrThrow();
  const ofNode = gaps.filter(({ node }) => node === "" || node === (query.node ?? node));
  flows.sort((a, b) => b.lastMs - a.lastMs);
  return { fromMs, toMs, nodes: Number(nodes), flows, gaps: [...ofNode, ...cuts], coverage };
}

/** Returns the latest rows that may match. `matchesQuery` has the last word. */
async function selectCandidates(db: Database, query: FlowQuery, readable: ReadRequest["readable"]) {
  const { namespaces, verdict, sinceMs = 0 } = query;
  if (namespaces?.length === 0 || readable?.size === 0) return [];
  let select = db
    .selectFrom("flows")
    .select(["id", "namespace", "account", "source", "destination"])
    .select(sql<boolean>`json LIKE '%"earlier"%'`.as("hasOtherTraits"))
    .where("last_ms", ">=", sinceMs);
  if (readable) select = select.where("namespace", "in", [...readable]);
  if (namespaces)
    select = select.where((where) => where("namespace", "in", namespaces).or("peer_namespace", "in", namespaces));
  if (verdict === "allow" || verdict === "deny") select = select.where("verdict", "=", verdict);
  const field = verdict === "log" ? "loggedBy" : verdict?.startsWith("staged") ? "staged" : undefined;
  for (const text of [query.workload, query.policy, query.node, field]) {
    const word = text?.match(/[\w.-]+/g)?.at(-1);
    if (word !== undefined) select = select.where("json", "like", `%${word}%`);
  }
  return select.orderBy("last_ms", "desc").limit(MAX_CANDIDATES).execute();
}

type Candidate = Awaited<ReturnType<typeof selectCandidates>>[number];

/** Drops the rows in which both ends have a label with a value that the selectors exclude. It parses no flow. */
async function onlySelected(db: Database, rows: readonly Candidate[], selectors: readonly string[]) {
  const restrictions = selectors.map((selector) => parseSelector(selector).restrictions);
  const ids = rows.flatMap(({ source, destination }) => [source ?? "", destination ?? ""]);
  const excluded = new Set<string | null>();
  for (const { id, namespace, json } of await load(db, "traits", ids)) {
    const labels = Object.entries({ ...(JSON.parse(json) as FlowPeer).labels, [NAMESPACE_LABEL]: namespace });
    const conflicts = (each: (typeof restrictions)[number]): boolean =>
      labels.some(([name, value]) => each.get(name)?.mustHaveOneOfValues?.includes(value) === false);
    if (restrictions.every(conflicts)) excluded.add(id);
  }
  return rows.filter((row) => row.hasOtherTraits || !excluded.has(row.source) || !excluded.has(row.destination));
}

async function loadFlows(db: Database, ids: readonly string[], sinceMs: number): Promise<Map<string, RecordedFlow>> {
  const stored = await loadJson<StoredFlow>(db, "flows", ids);
  const peers = [...stored.values()].flatMap(endsOf<StoredPeer>);
  const othersOf = ({ earlier = [], ...peer }: StoredPeer) =>
    earlier.filter(([, lastMs]) => lastMs >= sinceMs).map(([traits]) => ({ ...peer, traits }));
  const others = peers.flatMap(othersOf);
  const expand = await peerExpander(db, [...peers, ...others]);
  const running = new Set<string | null>();
  for (const namespaces of chunks(others.map(({ namespace = "" }) => namespace))) {
    const pods = db.selectFrom("tenures").where("namespace", "in", namespaces).where("until_ms", "=", OPEN);
    for (const { traits } of await pods.select("traits").distinct().execute()) running.add(traits);
  }
  // Another role may return, but a version that no pod has any more is gone for good.
  const restore = (peer: StoredPeer): FlowPeer => {
    const { earlier: _, ...thin } = peer;
    const latest = expand(thin);
    if (peer.earlier === undefined) return latest;
    const roles = new Set([String(stableLabels(latest))]);
    const otherLabels = othersOf(peer).flatMap((other) => {
      const full = expand(other);
      const isNewRole = roles.size < roles.add(String(stableLabels(full))).size;
      return full.labels !== undefined && (isNewRole || running.has(other.traits)) ? [full.labels] : [];
    });
    return otherLabels.length > 0 ? { ...latest, otherLabels } : latest;
  };
  const restored = Array.from(stored, ([id, { open, ...flow }]): [string, RecordedFlow] => {
    const count = Math.max(flow.count, open);
    const ends = { source: restore(flow.source), destination: restore(flow.destination) };
    return [id, { ...flow, ...ends, count, answered: flow.answered * count }];
  });
  return new Map(restored);
}
