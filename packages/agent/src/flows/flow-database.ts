/** The flow record on disk. Every call blocks, so the agent uses this module only in the flow worker. */
import { appendFileSync, existsSync, mkdirSync, renameSync, rmSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { getOrInsert, maxOf } from "@bulrush/base";
import type { FlowPeer, FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { answerQuery, type Summary, type Unsaved } from "./answer-query.ts";
import { fromCheckedJson, toCheckedJson } from "./checked-json.ts";
import { type Gap, GapList, overLimit } from "./gaps.ts";
import { type Account, inFairOrder, Quota } from "./quota.ts";
import { addTotals, DAY_MS, digest, HOUR_MS, RETENTION_MS, type Totals, UNANSWERED, weightOf } from "./totals.ts";

const FILE = "flows-v1.db";
/** The total weight of the flows. See {@link Quota}. */
const CAPACITY = 40_000;
const MAX_FILE_BYTES = 256 * 1024 * 1024;
/** The space that is left for the agent's saved state: this much, or half of a small file system. */
const RESERVED_BYTES = 128 * 1024 * 1024;
/** An answered flow that has been idle for longer can make way for a like one. Those of a weekly job stay. */
const STALE_MS = 8 * DAY_MS;
const PAGE_BYTES = 4096;
/** SQLITE_ERROR (an unknown schema), SQLITE_CORRUPT, SQLITE_CONSTRAINT and SQLITE_NOTADB. */
const DAMAGE_CODES = [1, 11, 19, 26];

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS coverage (id INTEGER PRIMARY KEY, json TEXT);
  CREATE TABLE IF NOT EXISTS peers (key TEXT PRIMARY KEY, json TEXT);
  CREATE TABLE IF NOT EXISTS flows (
    key TEXT PRIMARY KEY, origin TEXT, namespace TEXT, category TEXT, isAnswered INTEGER, lastMs INTEGER,
    weight INTEGER, destinationNamespace TEXT, source TEXT, destination TEXT, json TEXT);
  -- Covers every scan, so that none reads the JSON.
  CREATE INDEX IF NOT EXISTS summaries ON flows (
    origin, namespace, category, isAnswered, lastMs, weight, destinationNamespace, source, destination, key);`;

/** The period that the file covers. */
interface Coverage {
  readonly fromMs: number;
  readonly toMs: number;
  readonly gaps: readonly Gap[];
  /** When the process that saved last began to record. */
  readonly processFromMs: number;
  /** Follows the clock by at most an hour per save, so that a clock that is briefly wrong expires nothing. */
  readonly steadyMs: number;
}

export interface SaveResult {
  /** The gap since the previous process, on the first save after it. */
  readonly downtime: readonly Gap[];
  /** The number of flows that the limits excluded. */
  readonly dropped: number;
}

/** Adds to the record in one transaction. Throws if the disk is nearly full, or the file unusable. */
export function saveFlows(directory: string, unsaved: Unsaved, capacity: number = CAPACITY): SaveResult {
  const path = join(directory, FILE);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const { bavail, blocks, bsize } = statfsSync(directory);
  const spareBytes = bavail * bsize - Math.min(RESERVED_BYTES, (blocks * bsize) / 2);
  if (spareBytes < PAGE_BYTES) throw new Error("the disk is nearly full");
  // SQLite would create a file that everyone can read.
  appendFileSync(path, "", { mode: 0o600 });
  const maxPages = Math.floor(Math.min(MAX_FILE_BYTES, statSync(path).size + spareBytes) / PAGE_BYTES);
  return withDatabase(path, (db) => {
    db.exec(`PRAGMA max_page_count = ${maxPages}; BEGIN IMMEDIATE; ${SCHEMA}`);
    const result = new Tables(db).save(unsaved, new Quota(capacity));
    db.exec("COMMIT");
    return result;
  });
}

/** Answers a query from the file and `unsaved`. Needs no free space. Throws if the file is unusable. */
export function queryFlows(directory: string, unsaved: Unsaved, query: FlowQuery): FlowRecord {
  const path = join(directory, FILE);
  if (!existsSync(path)) return answerQuery(query, unsaved);
  return withDatabase(path, (db) => {
    db.exec("BEGIN");
    const isEmpty = db.prepare("SELECT 1 FROM sqlite_schema").get() === undefined;
    return isEmpty ? answerQuery(query, unsaved) : new Tables(db).query(query, unsaved);
  });
}

/** If `error` shows that the file is damaged, renames the file, replacing an earlier one, and returns true. */
export function setAsideIfDamaged(directory: string, error: unknown): boolean {
  const { errcode = 0 } = error as { errcode?: number };
  if (!(error instanceof SyntaxError) && !DAMAGE_CODES.includes(errcode & 0xff)) return false;
  const path = join(directory, FILE);
  rmSync(`${path}-journal`, { force: true });
  renameSync(path, `${path}.corrupt`);
  return true;
}

/** Closing the database rolls back a transaction that `use` leaves open. */
function withDatabase<T>(path: string, use: (db: DatabaseSync) => T): T {
  // During a migration, the shadow agent and its successor briefly share the file.
  const db = new DatabaseSync(path, { timeout: 1000 });
  try {
    db.exec("PRAGMA temp_store = MEMORY");
    return use(db);
  } finally {
    db.close();
  }
}

function pairOf({ origin, namespace }: Account): string {
  return `${origin} ${namespace}`;
}

/** The tables, for the duration of one transaction. */
class Tables {
  readonly #db: DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();
  readonly #peers = new Map<string, FlowPeer>();

  constructor(db: DatabaseSync) {
    this.#db = db;
  }

  query(query: FlowQuery, unsaved: Unsaved): FlowRecord {
    const candidates = this.#sql(`
      WITH selected AS (SELECT value FROM json_each(:namespaces))
      SELECT key, origin, namespace, category, lastMs FROM flows
      WHERE lastMs >= :sinceMs AND (:namespaces = 'null' OR origin IN selected OR destinationNamespace IN selected)
    `).all({ sinceMs: query.sinceMs ?? 0, namespaces: JSON.stringify(query.namespaces ?? null) });
    const { fromMs, gaps } = this.#coverageWith(unsaved).coverage;
    const saved = { candidates: candidates as unknown as Summary[], load: (key: string) => this.#load(key) };
    return answerQuery(query, { ...unsaved, fromMs, gaps }, saved);
  }

  save(unsaved: Unsaved, quota: Quota): SaveResult {
    const { coverage, downtime } = this.#coverageWith(unsaved);
    const clocks = [unsaved.nowMs, coverage.steadyMs];
    const isKept = (atMs: number): boolean => clocks.some((nowMs) => Math.abs(atMs - nowMs) <= RETENTION_MS);
    this.#sql(`
      DELETE FROM flows WHERE rowid IN (SELECT rowid FROM flows WHERE min(abs(lastMs - ?), abs(lastMs - ?)) > ?)
    `).run(...clocks, RETENTION_MS);
    const usage = this.#sql(`
      SELECT origin, namespace, category, sum(weight) AS weight FROM flows GROUP BY 1, 2, 3 ORDER BY 4
    `).all() as unknown as (Account & { readonly weight: number })[];
    for (const account of usage) quota.charge(account, account.weight);
    const largest = new Map(usage.map((account) => [pairOf(account), account]));

    const gaps = new GapList(coverage.gaps.filter(({ toMs }) => isKept(toMs)));
    let dropped = 0;
    const drop = ({ namespace, buckets }: Totals): void => {
      dropped++;
      for (const [firstMs, lastMs] of buckets) gaps.add(overLimit(namespace, { firstMs, lastMs }));
    };
    for (const added of inFairOrder(unsaved.totals)) {
      const old = this.#load(added.key);
      let totals = addTotals(old, added);
      const buckets = totals.buckets.filter(([, lastMs]) => isKept(lastMs));
      if (buckets.length === 0) continue;
      const growth = weightOf(totals) - (old === undefined ? 0 : weightOf(old));
      if (growth > 0 && !quota.admit(totals, growth)) {
        if (old === undefined) {
          const evicted = this.#evictFor(added, largest.get(pairOf(added)) ?? added, quota);
          drop(evicted ?? added);
          if (evicted === undefined) continue;
        } else totals = { ...totals, flow: old.flow };
      }
      this.#put({ ...totals, buckets, lastMs: maxOf(buckets.map(([, lastMs]) => lastMs)) });
    }
    this.#db.exec("DELETE FROM peers WHERE key NOT IN (SELECT source FROM flows UNION SELECT destination FROM flows)");
    this.#sql("REPLACE INTO coverage VALUES (1, ?)").run(toCheckedJson({ ...coverage, gaps: gaps.list() }));
    return { downtime, dropped };
  }

  #coverageWith({ nowMs, fromMs, toMs, gaps }: Unsaved): { coverage: Coverage; downtime: Gap[] } {
    const own: Coverage = { fromMs, toMs, gaps: [], processFromMs: fromMs, steadyMs: nowMs };
    const row = this.#sql("SELECT json FROM coverage").get();
    const old = row === undefined ? own : (fromCheckedJson(row["json"]) as Coverage);
    const message = "The agent was not running, or not recording";
    const gap: Gap = { kind: "not-recording", fromMs: Math.min(old.toMs, fromMs), toMs: fromMs, message };
    const downtime = old.processFromMs === fromMs ? [] : [gap];
    const steadyMs = Math.max(old.steadyMs - HOUR_MS, Math.min(nowMs, old.steadyMs + HOUR_MS));
    return { coverage: { ...own, fromMs: old.fromMs, steadyMs, gaps: [...old.gaps, ...downtime, ...gaps] }, downtime };
  }

  /**
   * Gives a new flow the space of another with the same origin and namespace, and returns that one, if there is any.
   *
   * @param largest The largest account of that origin and namespace.
   */
  #evictFor(added: Totals, largest: Account, quota: Quota): Totals | undefined {
    const weight = weightOf(added);
    const oldest = (category: string, isAnswered: 0 | 1, beforeMs = Infinity) =>
      this.#sql(`
        SELECT key FROM flows
        WHERE origin = ? AND namespace = ? AND category = ? AND isAnswered = ? AND lastMs < ? AND weight >= ?
        ORDER BY lastMs LIMIT 1
      `).get(added.origin, added.namespace, category, isAnswered, beforeMs, weight);
    // An old scan must not hide new denials, and a new scan must not evict an answered flow.
    const isScan = added.category === UNANSWERED;
    const isSmaller = 2 * (quota.usedBy(added) + weight) <= quota.usedBy(largest);
    let row = isScan ? oldest(UNANSWERED, 0) : oldest(added.category, 1, added.lastMs - STALE_MS);
    if (isSmaller && !isScan) row ??= oldest(largest.category, largest.category === UNANSWERED ? 0 : 1);
    const evicted = row && this.#load(String(row["key"]));
    if (evicted === undefined) return undefined;
    this.#sql("DELETE FROM flows WHERE key = ?").run(evicted.key);
    quota.charge(evicted, -weightOf(evicted));
    quota.charge(added, weight);
    return evicted;
  }

  #load(key: string): Totals | undefined {
    const row = this.#sql("SELECT source, destination, json FROM flows WHERE key = ?").get(key);
    if (row === undefined) return undefined;
    const totals = fromCheckedJson(row["json"]) as Totals;
    const source = this.#loadPeer(String(row["source"]));
    const destination = this.#loadPeer(String(row["destination"]));
    return { ...totals, flow: { ...totals.flow, source, destination } };
  }

  #put(totals: Totals): void {
    const { source, destination, ...flow } = totals.flow;
    const isAnswered = totals.buckets.some(([, , , answered, , openAnswered]) => answered + openAnswered > 0);
    this.#sql("REPLACE INTO flows VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)").run(
      totals.key,
      totals.origin,
      totals.namespace,
      totals.category,
      Number(isAnswered),
      totals.lastMs,
      weightOf(totals),
      destination.namespace ?? null,
      this.#putPeer(source),
      this.#putPeer(destination),
      toCheckedJson({ ...totals, flow }),
    );
  }

  #loadPeer(key: string): FlowPeer {
    let peer = this.#peers.get(key);
    peer ??= fromCheckedJson(this.#sql("SELECT json FROM peers WHERE key = ?").get(key)?.["json"]) as FlowPeer;
    this.#peers.set(key, peer);
    return peer;
  }

  #putPeer(peer: FlowPeer): string {
    const json = toCheckedJson(peer);
    const key = digest(json);
    this.#sql("INSERT OR IGNORE INTO peers VALUES (?, ?)").run(key, json);
    return key;
  }

  #sql(text: string): StatementSync {
    return getOrInsert(this.#statements, text, () => this.#db.prepare(text));
  }
}
