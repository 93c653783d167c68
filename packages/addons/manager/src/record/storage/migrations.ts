import { docsLink } from "@bulrush/base/docs";
import { sql } from "kysely";
import { Migrator } from "kysely/migration";
import type { Database } from "./database.ts";
import { type RecordStateRow, schemaStatements } from "./schema.ts";
import { isPostgres } from "./sql.ts";

/**
 * Creates or upgrades the tables. Replicas may do so concurrently. Rejects, and changes nothing, if they are too old or
 * a newer release has upgraded them.
 *
 * @param initial The state for a record that does not exist yet.
 */
export async function migrate(db: Database, initial: RecordStateRow): Promise<void> {
  await checkSupported(db);
  const migrations = {
    // Existing databases list this migration, and Kysely refuses a database whose list differs from the program's.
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
  for (const statement of schemaStatements(isPostgres(db))) await sql.raw(statement).execute(db);
  await db.insertInto("record_state").values(initial).execute();
}

/** Rejects if the tables are older than those of release 0.2.0, or if that release has converted only a part of them. */
export async function checkSupported(db: Database): Promise<void> {
  if (!(await isTooOld(db))) return;
  throw new Error(
    "the database's format is older than release 0.2.0. Run a manager of 0.2.0 until it has converted the database, " +
      `or start a new record: see ${docsLink("how-to/storage.md#change-the-storage")}`,
  );
}

async function isTooOld(db: Database): Promise<boolean> {
  // Only the old format has the table `tenures`. An empty database has neither table.
  if (!(await hasTable(db, "record_state"))) return hasTable(db, "tenures");
  const state = await db.selectFrom("record_state").select("is_importing").executeTakeFirst();
  return state?.is_importing === 1;
}

async function hasTable(db: Database, name: string): Promise<boolean> {
  const select = isPostgres(db)
    ? sql`SELECT 1 FROM pg_tables WHERE schemaname = current_schema() AND tablename = ${name}`
    : sql`SELECT 1 FROM sqlite_schema WHERE name = ${name}`;
  const { rows } = await select.execute(db);
  return rows.length > 0;
}
