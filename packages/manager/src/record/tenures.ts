/** The history of claims in the database. Every replica writes the same changes, so each write is idempotent. */
import { type FlowPeer, lastingLabels, peerKey, workloadIdentity } from "@bulrush/proto/flows";
import type { Holder } from "./claims.ts";
import type { Change } from "./cluster-watch.ts";
import { chunks } from "./chunks.ts";
import { type Database, digest, HOUR_MS, load, loadJson, type Meta, OPEN, save, type Tables } from "./database.ts";

/** The usual longest time from a change until its update arrives. */
const UPDATE_DELAY_MS = 2000;
/** The longest time for which a pod is taken to have had an address before its status showed it. */
const STATUS_DELAY_MS = 60_000;
/** A pod that was found running is taken to have had its address from this long after its creation. */
const POD_START_MS = 300_000;
/** An outage of this length may hide every run of a daily Job. */
const LONG_OUTAGE_MS = 24 * HOUR_MS;
const MAX_VERSIONS = 4;
const MAX_WATCHES = 200;

/** A peer whose lasting labels, service account and ports may be in a row of `traits`. It then has its `identity`. */
export type ThinPeer = FlowPeer & { readonly traits?: string; readonly identity?: string };

/** Returns a hash of a peer's `workloadIdentity`. */
export function identityOf(peer: ThinPeer): string {
  return peer.identity ?? digest(workloadIdentity(peer));
}

/**
 * The time for which a holder had a claim. Where the manager did not watch, the two periods differ:
 *
 * ```
 *  possible   fromMs ─────────────────────────────────────── until_ms
 *  certain              sureFromMs ─────── sureUntilMs
 * ```
 */
export interface Tenure extends Omit<Tables["tenures"], "json"> {
  holder: Holder;
  readonly fromMs: number;
  sureFromMs: number;
  sureUntilMs: number;
  /** When the manager last found that it had missed the start or the end. */
  doubtMs?: number;
  /** The holder's node has stated that another pod had the address until `earlierMs`, or from `laterMs`. */
  earlierMs?: number;
  laterMs?: number;
  /** A pod's labels over time, oldest first. */
  versions: { readonly sinceMs: number; readonly peer: ThinPeer }[];
}

export async function loadTenures(db: Database, column: "id" | "claim", values: Iterable<string>): Promise<Tenure[]> {
  return (await load(db, "tenures", values, column)).map(({ json, ...row }) => Object.assign(JSON.parse(json), row));
}

export function saveTenures(db: Database, tenures: Iterable<Tenure>): Promise<void> {
  const rows = Array.from(tenures, ({ id, claim, node, namespace, run_ms, until_ms, traits, ...rest }) => {
    return { id, claim, node, namespace, run_ms, until_ms, traits, json: JSON.stringify(rest) };
  });
  return save(db, "tenures", rows, ["namespace", "run_ms", "until_ms", "traits", "json"]);
}

/** Returns the last time at which a replica is known to have seen every change. */
function lastWatchedMs({ watches }: Meta): number {
  return Math.max(0, (watches.at(-1)?.[1] ?? 0) - UPDATE_DELAY_MS);
}

/** Records that every change from `fromMs` until now is in the database. */
export function addWatch(meta: Meta, fromMs: number, nowMs: number): void {
  meta.firstWatchMs ??= fromMs;
  const startMs = Math.max(fromMs, meta.createdMs);
  const { earlier = [], joined = [] } = Object.groupBy(meta.watches, ([, toMs]) =>
    toMs < startMs ? "earlier" : "joined",
  );
  meta.watches = [...earlier.slice(-MAX_WATCHES), [Math.min(startMs, joined[0]?.[0] ?? startMs), nowMs]];
}

/** Applies changes in order, and returns the IDs of their rows. */
export async function applyChanges(db: Database, meta: Meta, changes: readonly Change[]): Promise<string[]> {
  const ids = changes.map(({ id }) => digest(id));
  const tenures = new Map((await loadTenures(db, "id", ids)).map((tenure) => [tenure.id, tenure]));
  const changed = new Set<Tenure>();
  const traits = new Map<string, Tables["traits"]>();
  for (const [i, change] of changes.entries()) {
    const { event, atMs, holder, runsIn, createdMs = 0 } = change;
    const id = ids[i] as string;
    const before = JSON.stringify(tenures.get(id));
    const tenure = tenures.get(id) ?? newTenure(id, change, lastWatchedMs(meta));
    tenures.set(id, tenure);
    tenure.holder = holder;
    tenure.until_ms = tenure.sureUntilMs = event === "ended" ? Math.min(atMs, tenure.until_ms) : OPEN;
    if (runsIn !== undefined && tenure.namespace === null) {
      const foundMs = Math.min(atMs, Math.max(createdMs, lastWatchedMs(meta)));
      [tenure.namespace, tenure.run_ms] = [runsIn, event === "found" ? foundMs : atMs];
    }
    const [peer, shared] = change.peer ? splitPeer(change.peer, atMs) : [];
    if (peer && JSON.stringify(peer) !== JSON.stringify(tenure.versions.at(-1)?.peer))
      tenure.versions = [...tenure.versions, { sinceMs: atMs, peer }].slice(-MAX_VERSIONS);
    tenure.traits = shared?.id ?? null;
    if (JSON.stringify(tenure) === before) continue;
    changed.add(tenure);
    if (shared) traits.set(shared.id, shared);
  }
  await saveTenures(db, changed);
  await save(db, "traits", traits.values(), ["seen_ms"]);
  return ids;
}

function newTenure(id: string, { claim, node, holder, event, atMs, createdMs }: Change, watchedMs: number): Tenure {
  const sawStart = event === "began" || holder.isUnchecked === true;
  // The API server's clock may be ahead, and other datastores have no creation times.
  const fromMs = Math.min(atMs, createdMs ?? (sawStart ? atMs - UPDATE_DELAY_MS : watchedMs));
  const settledMs = Math.min(atMs, (createdMs ?? atMs) + POD_START_MS);
  const sureFromMs = sawStart ? Math.max(fromMs, atMs - STATUS_DELAY_MS) : settledMs;
  const row = { id, claim, node, namespace: null, run_ms: 0, until_ms: OPEN, traits: null };
  return { ...row, holder, fromMs, sureFromMs, sureUntilMs: OPEN, ...(!sawStart && { doubtMs: atMs }), versions: [] };
}

/** Ends the tenures that a snapshot did not have. They ended at some time after the last watch. */
export async function endMissing(db: Database, meta: Meta, found: ReadonlySet<string>, nowMs: number): Promise<void> {
  const open = await db.selectFrom("tenures").select("id").where("until_ms", "=", OPEN).execute();
  for (const ids of chunks(open.map(({ id }) => id).filter((id) => !found.has(id)))) {
    const end = { until_ms: nowMs, sureUntilMs: lastWatchedMs(meta), doubtMs: nowMs };
    const missing = (await loadTenures(db, "id", ids)).map((tenure) => ({ ...tenure, ...end }));
    await saveTenures(db, missing);
  }
}

/**
 * Call it after a snapshot. During a long outage, pods may have come and gone with their nodes, which leaves no trace.
 * A namespace in which no pod has lasted through the outage gets a run on no node, which counts as unobserved.
 */
export async function addUnseenRuns(db: Database, meta: Meta, nowMs: number): Promise<void> {
  const watchedMs = lastWatchedMs(meta);
  if (watchedMs === 0 || nowMs - watchedMs < LONG_OUTAGE_MS) return;
  const open = db.selectFrom("tenures").where("until_ms", "=", OPEN);
  const pods = await open.select("namespace").distinct().where("run_ms", "<", watchedMs).execute();
  const lasting = new Set(pods.map(({ namespace }) => namespace));
  const claims = (await open.select("claim").where("claim", "like", "namespace %").execute()).map(({ claim }) => claim);
  const runs = (await loadTenures(db, "claim", claims))
    .filter(({ holder, until_ms }) => until_ms === OPEN && !lasting.has(holder.name))
    .map((tenure) => {
      const [namespace, run_ms] = [tenure.holder.name, Math.max(watchedMs, tenure.fromMs)];
      return { ...tenure, id: digest(`${tenure.id} ${watchedMs}`), claim: "", namespace, run_ms, until_ms: nowMs };
    });
  await saveTenures(db, runs);
}

/** Separates what a workload's replicas, revisions and runs share from the rest of a peer. */
function splitPeer(peer: FlowPeer, nowMs: number): [ThinPeer, Tables["traits"]] {
  const { labels: all = {}, serviceAccount, ports, ...rest } = peer;
  const labels = Object.fromEntries(lastingLabels(peer));
  const own = Object.entries(all).filter(([name]) => !Object.hasOwn(labels, name));
  const [id, json] = [digest(peerKey(peer)), JSON.stringify({ labels: peer.labels && labels, serviceAccount, ports })];
  const shared = { id, namespace: peer.namespace ?? "", seen_ms: nowMs, json };
  return [{ ...rest, labels: Object.fromEntries(own), traits: id, identity: identityOf(peer) }, shared];
}

/** Returns a function that restores any of `peers`, with the latest labels of its namespace. */
export async function peerExpander(db: Database, peers: readonly ThinPeer[]): Promise<(peer: ThinPeer) => FlowPeer> {
  const ids = peers.flatMap((peer) => peer.traits ?? []);
  const traits = await loadJson<Pick<FlowPeer, "labels" | "serviceAccount" | "ports">>(db, "traits", ids);
  const claims = peers.flatMap(({ kind, namespace }) => (kind === "workload" ? `namespace ${namespace}` : []));
  const namespaces = (await loadTenures(db, "claim", claims)).sort((a, b) => a.until_ms - b.until_ms);
  const labelsOf = new Map(namespaces.map(({ holder }) => [holder.name, holder.labels]));
  return (thin) => {
    const { traits: id, identity: _, ...peer } = thin;
    if (id === undefined) return peer;
    const { labels: own, ...bare } = peer;
    const [shared, namespaceLabels] = [traits.get(id), labelsOf.get(peer.namespace ?? "")];
    if (shared?.labels === undefined) return bare;
    return { ...bare, ...shared, labels: { ...shared.labels, ...own }, ...(namespaceLabels && { namespaceLabels }) };
  };
}
