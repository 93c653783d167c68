/** Connects to the record's database, which is a SQLite file or a PostgreSQL server. */
import { appendFileSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import { memoize } from "@bulrush/base";
import { type Dialect, Kysely, SqliteDialect, type SqliteStatement } from "kysely";
import { postgresDialect } from "./postgres.ts";
import type { Tables } from "./schema.ts";

export interface DatabaseLocation {
  /** A PostgreSQL URL, or "" for SQLite. */
  readonly url: string;
  /** The path of the SQLite file. */
  readonly file: string;
  /** The most bytes that the record may take. See storage-limit.ts for the default. */
  readonly limitBytes?: number | undefined;
}

export type Database = Kysely<Tables>;
type Role = "writer" | "reader";

/** Cached prepared statements. A full cache is cleared. */
const MAX_PREPARED_STATEMENTS = 200;

/** Opens the file, or prepares to connect on first use. Only a writer creates the file. */
export async function openDatabase({ url, file }: DatabaseLocation, role: Role): Promise<Database> {
  const dialect = url === "" ? sqliteDialect(file, role) : await postgresDialect(url, role);
  return new Kysely<Tables>({ dialect });
}

function sqliteDialect(file: string, role: Role): Dialect {
  if (role === "writer") {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    // SQLite would create a file that everyone can read.
    appendFileSync(file, "", { mode: 0o600 });
  }
  const db = new DatabaseSync(file, { timeout: 10_000, readOnly: role === "reader" });
  try {
    // The root file system may be read-only, and then has no place for temporary files.
    db.exec("PRAGMA temp_store = MEMORY");
    // A reader lasts for one query, so a larger cache would only cost it the allocation.
    if (role === "writer") db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -32768");
  } catch (error) {
    db.close();
    throw error;
  }
  const prepare = (text: string): SqliteStatement => {
    const statement = db.prepare(text);
    return {
      reader: statement.columns().length > 0,
      all: (values) => statement.all(...(values as SQLInputValue[])),
      run: (values) => statement.run(...(values as SQLInputValue[])),
      iterate: (values) => statement.iterate(...(values as SQLInputValue[])),
    };
  };
  const database = {
    prepare: memoize(MAX_PREPARED_STATEMENTS, prepare),
    close: () => db.close(),
    get inTransaction() {
      return db.isTransaction;
    },
  };
  return new SqliteDialect({ database });
}
