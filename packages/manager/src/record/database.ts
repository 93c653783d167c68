/** The schema of the flow record, and its connections to SQLite and PostgreSQL. See docs/design/flows.md#storage. */
import { hash } from "node:crypto";
import { appendFileSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { pushAll } from "@bulrush/base";
import { CompiledQuery, type Dialect, Kysely, PostgresDialect, sql, SqliteDialect } from "kysely";
import { Migrator } from "kysely/migration";
import { chunks } from "./chunks.ts";

export const HOUR_MS = 3_600_000;
export const RETENTION_MS = 30 * 24 * HOUR_MS;
/** The end of a period that still lasts. */
export const OPEN = 8.64e15;

/** A PostgreSQL URL, or else the path of a SQLite file. */
export interface Location {
  readonly url: string;
  readonly file: string;
}

/** Columns hold what statements select by, and `json` the rest. Times are Unix milliseconds. */
export interface Tables {
  /** One row. See {@link Meta}. */
  meta: { id: string; json: string };
  /** Who had an address or a name, and when. `namespace` is set if the row counts as running time, from `run_ms`. */
  tenures: {
    id: string;
    claim: string;
    node: string;
    namespace: string | null;
    run_ms: number;
    until_ms: number;
    traits: string | null;
    json: string;
  };
  /** The labels, service account and ports that pods share. */
  traits: { id: string; namespace: string; seen_ms: number; json: string };
  /** The periods that each node has uploaded and lost. */
  ledgers: { id: string; to_ms: number; json: string };
  /** One row per connection. `last_ms` is 0 once late answers have canceled all unanswered attempts. */
  flows: {
    id: string;
    namespace: string;
    peer_namespace: string | null;
    account: string;
    opener: string;
    pool: string | null;
    verdict: string;
    last_ms: number;
    source: string | null;
    destination: string | null;
    json: string;
  };
  /** Acknowledged flows whose names may still change. */
  waiting: { id: string; due_ms: number; size: number; json: string };
  /** The running time of the pods whose tenures have been deleted, by hour. */
  coverage: { id: string; namespace: string; hour_ms: number; running_ms: number; observed_ms: number };
}

export type Database = Kysely<Tables>;

export interface Meta {
  readonly createdMs: number;
  /** When the first upload's period began, or `createdMs` if that is later. */
  startMs?: number;
  /** When a replica first saw the cluster. */
  firstWatchMs?: number;
  /** When the record began that this one replaces, if that was corrupt. */
  readonly lostFromMs?: number;
  /** The number of rows in `flows`. */
  flows: number;
  /** Follows the clock by at most a day per cleanup, so that a clock that is briefly wrong expires little. */
  steadyMs: number;
  /** The disjoint periods in which some replica saw every change of the cluster, in ascending order. */
  watches: [fromMs: number, toMs: number][];
}

/** The first migration. A change of the schema needs another. Both databases return this number type as a number. */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS meta (id text PRIMARY KEY, json text);
  CREATE TABLE IF NOT EXISTS tenures (id text PRIMARY KEY, claim text, node text, namespace text,
    run_ms double precision, until_ms double precision, traits text, json text);
  CREATE INDEX IF NOT EXISTS tenures_claim ON tenures (claim);
  CREATE INDEX IF NOT EXISTS tenures_namespace ON tenures (namespace) WHERE namespace IS NOT NULL;
  CREATE TABLE IF NOT EXISTS traits (id text PRIMARY KEY, namespace text, seen_ms double precision, json text);
  CREATE TABLE IF NOT EXISTS ledgers (id text PRIMARY KEY, to_ms double precision, json text);
  CREATE TABLE IF NOT EXISTS flows (id text PRIMARY KEY, namespace text, peer_namespace text, account text,
    opener text, pool text, verdict text, last_ms double precision, source text, destination text, json text);
  CREATE INDEX IF NOT EXISTS flows_namespace ON flows (namespace);
  CREATE INDEX IF NOT EXISTS flows_peer ON flows (peer_namespace);
  CREATE INDEX IF NOT EXISTS flows_account ON flows (account);
  CREATE INDEX IF NOT EXISTS flows_pool ON flows (pool) WHERE pool IS NOT NULL;
  CREATE TABLE IF NOT EXISTS waiting (id text PRIMARY KEY, due_ms double precision, size integer, json text);
  CREATE TABLE IF NOT EXISTS coverage (id text PRIMARY KEY, namespace text, hour_ms double precision,
    running_ms double precision, observed_ms double precision);
  CREATE INDEX IF NOT EXISTS coverage_namespace ON coverage (namespace)`;

/** Connects on first use. Only a writer creates the file. */
export async function openDatabase({ url, file }: Location, role: "writer" | "reader"): Promise<Database> {
  return new Kysely<Tables>({ dialect: url === "" ? sqliteDialect(file, role) : await postgresDialect(url, role) });
}

function sqliteDialect(file: string, role: "writer" | "reader"): Dialect {
  if (role === "writer") {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    // SQLite would create a file that everyone can read.
    appendFileSync(file, "", { mode: 0o600 });
  }
  const db = new DatabaseSync(file, { timeout: 10_000, readOnly: role === "reader" });
  try {
    // The root file system may be read-only, and then has no place for temporary files.
    db.exec("PRAGMA temp_store = MEMORY; PRAGMA cache_size = -16384");
    if (role === "writer")
      db.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
        PRAGMA wal_autocheckpoint = 8000; PRAGMA journal_size_limit = 67108864`);
  } catch (error) {
    db.close();
    throw error;
  }
  const prepare = (text: string) => {
    const statement = db.prepare(text);
    // Kysely passes the parameters as one array.
    const bind = <Name extends "all" | "run" | "iterate">(name: Name) => {
      return (values: readonly unknown[]) =>
        Reflect.apply(statement[name], statement, values) as ReturnType<StatementSync[Name]>;
    };
    return { reader: statement.columns().length > 0, all: bind("all"), run: bind("run"), iterate: bind("iterate") };
  };
  const database = {
    prepare,
    close: () => db.close(),
    get inTransaction() {
      return db.isTransaction;
    },
  };
  return new SqliteDialect({ database });
}

async function postgresDialect(connectionString: string, role: "writer" | "reader"): Promise<Dialect> {
  const { Pool } = await import("pg");
  const pool = new Pool({ connectionString, max: 1, connectionTimeoutMillis: 5000, idleTimeoutMillis: 0 });
  // The next statement reports a lost connection. Without listeners, its event would end the thread.
  pool.on("error", () => {}).on("connect", (client) => client.on("error", () => {}));
  // A frozen replica must not keep the writers' lock, nor an abandoned query run on.
  const timeout = role === "writer" ? "idle_in_transaction_session_timeout" : "statement_timeout";
  const setUp = CompiledQuery.raw(`SET ${timeout} = '20s'`);
  return new PostgresDialect({ pool, onCreateConnection: async (each) => void (await each.executeQuery(setUp)) });
}

/** Creates or upgrades the tables. Replicas may do so concurrently. Rejects if a newer release has upgraded them. */
export async function migrate(db: Database): Promise<void> {
  const up = async (target: Kysely<unknown>): Promise<void> => {
    for (const statement of SCHEMA.split(";")) await sql.raw(statement).execute(target);
  };
  const provider = { getMigrations: () => Promise.resolve({ "001": { up } }) };
  const { error } = await new Migrator({ db, provider }).migrateToLatest();
  if (error !== undefined) throw error;
}

/**
 * Runs a transaction that holds the lock of the `meta` row, and saves its changes to `meta`. All writers of all replicas
 * thus take turns, so they can read, merge and write rows without races or deadlocks.
 */
export function write<T>(db: Database, initial: Meta, change: (tx: Database, meta: Meta) => Promise<T>): Promise<T> {
  return db.transaction().execute(async (tx) => {
    const { json } = await tx
      .insertInto("meta")
      .values({ id: "", json: JSON.stringify(initial) })
      .onConflict((conflict) => conflict.column("id").doUpdateSet({ json: sql.ref("meta.json") }))
      .returning("json")
      .executeTakeFirstOrThrow();
    const meta = JSON.parse(json) as Meta;
    const result = await change(tx, meta);
    await tx.updateTable("meta").set("json", JSON.stringify(meta)).execute();
    return result;
  });
}

/** Returns the rows in which a column has one of `values`. */
export async function load<Table extends keyof Tables>(
  db: Database,
  table: Table,
  values: Iterable<string>,
  column: keyof Tables[Table] & string = "id",
): Promise<Tables[Table][]> {
  const rows: unknown[] = [];
  for (const some of chunks(values))
    pushAll(rows, await db.selectFrom<keyof Tables>(table).selectAll().where(sql.ref(column), "in", some).execute());
  return rows as Tables[Table][];
}

/** Returns the parsed `json` of the rows with these IDs. */
export async function loadJson<T>(db: Database, table: "traits" | "ledgers" | "flows", ids: Iterable<string>) {
  const values = new Map<string, T>();
  for (const some of chunks(ids))
    for (const { id, json } of await db.selectFrom(table).select(["id", "json"]).where("id", "in", some).execute())
      values.set(id, JSON.parse(json) as T);
  return values;
}

/** Inserts rows with distinct IDs. In a row that exists, it changes only the columns `updated`. */
export async function save<Table extends keyof Tables>(
  db: Database,
  table: Table,
  rows: Iterable<Tables[Table]>,
  updated: readonly (keyof Tables[Table] & string)[],
): Promise<void> {
  const changes = Object.fromEntries(updated.map((column) => [column, sql.ref(`excluded.${column}`)]));
  for (const some of chunks(rows))
    await db
      .insertInto<keyof Tables>(table)
      .values(some)
      .onConflict((conflict) => conflict.column("id").doUpdateSet(changes))
      .execute();
}

/** Returns a 96-bit hash. */
export function digest(text: string): string {
  return hash("sha256", text, "base64url").slice(0, 16);
}
