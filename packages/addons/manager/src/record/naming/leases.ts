/**
 * Flows arrive late, and addresses are reused within seconds, so the cluster's present state cannot name them. A lease
 * is the time for which an object had a name or an address. Where the manager did not watch, it knows only bounds:
 *
 * ```
 *  possible   from_ms ───────────────────────────────────────────────── until_ms
 *  certain              certain_from_ms ─────── certain_until_ms
 * ```
 *
 * Every replica writes the same events, so each write is idempotent.
 */
import type { StringMap } from "@bulrush/model";
import { DAY_MS } from "../storage/buckets.ts";
import type { Database } from "../storage/database.ts";
import { digest } from "../storage/digest.ts";
import { flag, FOREVER_MS, type LabelSetRow, type LeaseRow, type ServiceAddressRow } from "../storage/schema.ts";
import { DO_NOTHING, insertRows, isOneOf, loadRows, saveRows } from "../storage/sql.ts";
import type { DatabaseTransaction } from "../storage/transaction.ts";
import type { ServicePorts } from "./claims.ts";
import type { ClaimEvent } from "./cluster-watch.ts";
import { type CompactPeer, compactPeer } from "./label-sets.ts";
import { UPDATE_DELAY_MS } from "./watch-periods.ts";

/** The longest time for which a pod is taken to have had an address before its status showed it. */
const STATUS_DELAY_MS = 60_000;
/** A pod that was found running is taken to have had its address from this long after its creation. */
const POD_START_MS = 300_000;
/** An outage of this length may hide every run of a daily Job. */
const LONG_OUTAGE_MS = DAY_MS;
/** Versions of a pod's details in one address lease. Beyond this number, the oldest is evicted. */
const MAX_POD_VERSIONS = 4;

/** The fields of a lease that depend on its holder's kind. */
export interface LeaseDetails extends Partial<ServicePorts> {
  /** A pod's labels over time, oldest first. */
  readonly versions?: readonly { readonly sinceMs: number; readonly peer: CompactPeer }[];
  readonly namespaceLabels?: StringMap | undefined;
}

export interface Lease extends Omit<LeaseRow, "details"> {
  details: LeaseDetails;
}

export function parseLease(row: LeaseRow): Lease {
  return { ...row, details: JSON.parse(row.details) as LeaseDetails };
}

export function saveLeases(db: Database, leases: Iterable<Lease>): Promise<void> {
  const rows = Array.from(leases, (lease) => ({ ...lease, details: JSON.stringify(lease.details) }));
  return saveRows(db, "leases", rows);
}

/**
 * Applies events in order, and returns the IDs of their leases.
 *
 * @param watchedMs When a replica last saw every change. A claim that a snapshot finds may have begun since then.
 */
export async function applyEvents(db: Database, events: readonly ClaimEvent[], watchedMs: number): Promise<string[]> {
  const ids = events.map(({ id }) => digest(id));
  const stored = await loadRows(db, "leases", "id", ids);
  const leases = new Map(stored.map((row) => [row.id, parseLease(row)]));
  const changed = new Set<Lease>();
  const labelSets = new Map<string, LabelSetRow>();
  const serviceAddresses: ServiceAddressRow[] = [];
  for (const [i, event] of events.entries()) {
    const id = ids[i] as string;
    const before = JSON.stringify(leases.get(id));
    const lease = leases.get(id) ?? newLease(id, event, watchedMs);
    leases.set(id, lease);
    updateTimes(lease, event, watchedMs);
    const labelSet = updateHolder(lease, event);
    if (JSON.stringify(lease) === before) continue;
    changed.add(lease);
    if (labelSet !== undefined) labelSets.set(labelSet.id, labelSet);
    for (const address of event.service?.addresses ?? []) serviceAddresses.push({ lease_id: id, ...address });
  }
  await saveLeases(db, changed);
  await saveRows(db, "label_sets", labelSets.values());
  await insertRows(db, "service_addresses", serviceAddresses, DO_NOTHING);
  return ids;
}

function newLease(id: string, claim: ClaimEvent, watchedMs: number): Lease {
  const { event, atMs, createdMs } = claim;
  const sawStart = event === "began" || claim.isUnchecked === true;
  // Only Kubernetes has creation times, and its clock may be ahead.
  const earliestMs = createdMs ?? (sawStart ? atMs - UPDATE_DELAY_MS : watchedMs);
  const fromMs = Math.min(atMs, earliestMs);
  const certainFromMs = sawStart
    ? Math.max(fromMs, atMs - STATUS_DELAY_MS)
    : Math.min(atMs, (createdMs ?? atMs) + POD_START_MS);
  return {
    id,
    kind: claim.kind,
    name: claim.name,
    namespace: claim.namespace,
    node: claim.node,
    address: claim.address ?? null,
    uid_hash: claim.pod?.uidHash ?? null,
    is_mirror: 0,
    is_terminating: 0,
    is_unchecked: 0,
    from_ms: fromMs,
    until_ms: FOREVER_MS,
    certain_from_ms: certainFromMs,
    certain_until_ms: FOREVER_MS,
    missed_ms: sawStart ? null : atMs,
    previous_holder_ms: null,
    next_holder_ms: null,
    running_from_ms: null,
    label_set_id: null,
    details: {},
  };
}

function updateTimes(lease: Lease, { event, atMs, createdMs = 0, isRunning }: ClaimEvent, watchedMs: number): void {
  lease.until_ms = event === "ended" ? Math.min(atMs, lease.until_ms) : FOREVER_MS;
  lease.certain_until_ms = lease.until_ms;
  if (!isRunning || lease.running_from_ms !== null) return;
  const earliestMs = Math.min(atMs, Math.max(createdMs, watchedMs));
  lease.running_from_ms = event === "found" ? earliestMs : atMs;
}

/** Copies the object's present state to its lease. Returns a pod's label set, which must be stored with it. */
function updateHolder(lease: Lease, claim: ClaimEvent): LabelSetRow | undefined {
  const { pod, service, namespaceLabels, atMs } = claim;
  if (pod === undefined) {
    lease.details = service ? { ports: service.ports, nodePorts: service.nodePorts } : { namespaceLabels };
    return undefined;
  }
  const { peer, labelSet } = compactPeer(pod.peer, atMs);
  const { versions = [] } = lease.details;
  if (JSON.stringify(peer) !== JSON.stringify(versions.at(-1)?.peer))
    lease.details = { versions: [...versions, { sinceMs: atMs, peer }].slice(-MAX_POD_VERSIONS) };
  lease.is_mirror = flag(pod.isMirror);
  lease.is_terminating = flag(pod.isTerminating);
  lease.is_unchecked = flag(claim.isUnchecked);
  lease.label_set_id = labelSet.id;
  return labelSet;
}

/** Ends the leases that a snapshot did not find. They ended at some time after `watchedMs`. */
export async function endMissingLeases(
  { db, nowMs }: DatabaseTransaction,
  foundIds: ReadonlySet<string>,
  watchedMs: number,
): Promise<void> {
  const open = await db.selectFrom("leases").select("id").where("until_ms", "=", FOREVER_MS).execute();
  const missingIds = open.map(({ id }) => id).filter((id) => !foundIds.has(id));
  await db
    .updateTable("leases")
    .set({ until_ms: nowMs, certain_until_ms: watchedMs, missed_ms: nowMs })
    .where(isOneOf(db, "id", missingIds))
    .execute();
}

/**
 * Call it after a snapshot. During a long outage, pods may have come and gone with their nodes, which leaves no trace.
 * Each namespace in which no pod has lasted through the outage therefore gets an `unseen` lease for that time. It
 * counts as running time that no node observed.
 */
export async function addUnseenLeases({ db, nowMs }: DatabaseTransaction, watchedMs: number): Promise<void> {
  if (watchedMs === 0 || nowMs - watchedMs < LONG_OUTAGE_MS) return;
  const open = db.selectFrom("leases").where("until_ms", "=", FOREVER_MS);
  const withLastingPods = open.select("namespace").distinct().where("running_from_ms", "<", watchedMs);
  const namespaces = await open
    .selectAll()
    .where("kind", "=", "namespace")
    .where("name", "not in", withLastingPods)
    .execute();
  const unseen = namespaces.map(
    (namespace): LeaseRow => ({
      ...namespace,
      id: digest(`${namespace.id} ${watchedMs}`),
      kind: "unseen",
      running_from_ms: Math.max(watchedMs, namespace.from_ms),
      until_ms: nowMs,
      details: "{}",
    }),
  );
  await saveRows(db, "leases", unseen);
}

/** Returns the label sets of the pods that run in these namespaces now. */
export function loadRunningLabelSets(
  db: Database,
  namespaces: readonly string[],
): Promise<Pick<LabelSetRow, "id" | "namespace" | "workload">[]> {
  if (namespaces.length === 0) return Promise.resolve([]);
  const ids = db
    .selectFrom("leases")
    .select("label_set_id")
    .where(isOneOf(db, "leases.namespace", namespaces))
    .where("running_from_ms", "is not", null)
    .where("until_ms", "=", FOREVER_MS);
  return db
    .selectFrom("label_sets")
    .select(["id", "namespace", "workload"])
    .where("id", "in", ids)
    .orderBy("seen_ms", "desc")
    .execute();
}
