import { sql } from "kysely";
import { Migrator } from "kysely/migration";
import type { Database } from "./database.ts";
import { type RecordStateRow, schemaStatements } from "./schema.ts";
import { isPostgres } from "./sql.ts";

/** The tables of release 0.1. They get the prefix `legacy_`, and import-legacy.ts then moves their rows. */
export const LEGACY_TABLES = ["meta", "traits", "tenures", "ledgers", "coverage", "waiting", "flows"] as const;

/**
 * Creates or upgrades the tables. Replicas may do so concurrently. Rejects if a newer release has upgraded them.
 *
 * @param initial The state for a record that does not exist yet.
 */
export async function migrate(db: Database, initial: RecordStateRow): Promise<void> {
  const migrations = {
    // Release 0.1 created its tables under this name. A new database does not need them.
    "001": { up: () => Promise.resolve() },
    "002": {
      // Kysely runs a migration in a transaction only on PostgreSQL.
      up: (target: Database) =>
        target.isTransaction
          ? createTables(target, initial)
          : target.transaction().execute((tx) => createTables(tx, initial)),
    },
  };
  const provider = { getMigrations: () => Promise.resolve(migrations) };
  const { error } = await new Migrator({ db, provider }).migrateToLatest();
  if (error !== undefined) throw error;
}

async function createTables(db: Database, initial: RecordStateRow): Promise<void> {
  // On SQLite, the process can die after this migration and before Kysely has noted it.
  if (await hasTable(db, "record_state")) return;
  const isUpgrade = await hasTable(db, "tenures");
  if (isUpgrade)
    for (const table of LEGACY_TABLES) await db.schema.alterTable(table).renameTo(`legacy_${table}`).execute();
  for (const statement of schemaStatements(isPostgres(db))) await sql.raw(statement).execute(db);
  await db
    .insertInto("record_state")
    .values({ ...initial, is_importing: isUpgrade ? 1 : 0 })
    .execute();
}

async function hasTable(db: Database, name: string): Promise<boolean> {
  const select = isPostgres(db)
    ? sql`SELECT 1 FROM pg_tables WHERE schemaname = current_schema() AND tablename = ${name}`
    : sql`SELECT 1 FROM sqlite_schema WHERE name = ${name}`;
  const { rows } = await select.execute(db);
  return rows.length > 0;
}
