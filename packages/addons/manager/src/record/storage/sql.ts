/**
 * The parts of statements that differ between SQLite and PostgreSQL.
 *
 * Lists and rows are passed as one parameter, which the database unpacks. With a parameter for each value, building and
 * parsing a statement would cost more than running it, and both databases limit the number of parameters.
 */
import { type Expression, PostgresAdapter, type RawBuilder, sql } from "kysely";
import { BUCKET_SECONDS } from "./buckets.ts";
import type { Database } from "./database.ts";
import type { Tables } from "./schema.ts";

type Column<Table extends keyof Tables> = keyof Tables[Table] & string;
/** A column's name, a number or an expression. */
type Operand = string | number | Expression<unknown>;

export const DO_NOTHING: RawBuilder<unknown> = sql`ON CONFLICT DO NOTHING`;

export function isPostgres(db: Database): boolean {
  return db.getExecutor().adapter instanceof PostgresAdapter;
}

/** Returns the condition that a column has one of any number of values. */
export function isOneOf(db: Database, column: string, values: Iterable<string | number>): RawBuilder<boolean> {
  const list = [...new Set(values)];
  if (isPostgres(db)) return sql`${sql.ref(column)} = ANY(${list})`;
  return sql`${sql.ref(column)} IN (SELECT value FROM json_each(${JSON.stringify(list)}))`;
}

/** Returns the condition that a row of `flow_counts` belongs to one of these flows. */
export function isCountOf(db: Database, flowIds: Iterable<number>): RawBuilder<boolean> {
  return sql`${isOneOf(db, "bucket_seconds", BUCKET_SECONDS)} AND ${isOneOf(db, "flow_id", flowIds)}`;
}

/** Returns the smallest operand. None may be null. */
export function least(db: Database, ...operands: Operand[]): RawBuilder<number> {
  return sql`${sql.raw(isPostgres(db) ? "least" : "min")}(${sql.join(operands.map(toExpression))})`;
}

/** Returns the largest operand. None may be null. */
export function greatest(db: Database, ...operands: Operand[]): RawBuilder<number> {
  return sql`${sql.raw(isPostgres(db) ? "greatest" : "max")}(${sql.join(operands.map(toExpression))})`;
}

function toExpression(operand: Operand): Expression<unknown> {
  if (typeof operand === "string") return sql.ref(operand);
  return typeof operand === "number" ? sql.val(operand) : operand;
}

/** Returns a SELECT that yields `rows`. There must be at least one, and all must have the same columns of `table`. */
export function selectRows<Table extends keyof Tables>(
  db: Database,
  table: Table,
  rows: readonly Partial<Tables[Table]>[],
): RawBuilder<unknown> {
  const columns = Object.keys(rows[0] ?? {}) as Column<Table>[];
  if (isPostgres(db)) {
    const json = withoutInvalidText(JSON.stringify(rows));
    return sql`SELECT ${sql.raw(columns.join())} FROM json_populate_recordset(NULL::${sql.table(table)}, ${json})`;
  }
  const json = JSON.stringify(rows.map((row) => columns.map((column) => row[column])));
  const values = columns.map((column, i) => `jsonb_extract(value, '$[${i}]') AS ${column}`);
  // Without a WHERE, SQLite would take a following ON CONFLICT for the condition of a join.
  return sql`SELECT ${sql.raw(values.join())} FROM jsonb_each(${json}) WHERE true`;
}

/** Replaces NULs and unpaired surrogates. PostgreSQL refuses them, which would fail every upload of the batch. */
function withoutInvalidText(json: string): string {
  return json.replace(/\\(?:\\|u0000|ud[89a-f]..)/g, (escape) => (escape === "\\\\" ? escape : "\\ufffd"));
}

/** Inserts rows with distinct keys. */
export async function insertRows<Table extends keyof Tables>(
  db: Database,
  table: Table,
  rows: Iterable<Tables[Table]>,
  onConflict: RawBuilder<unknown> = sql``,
): Promise<void> {
  const list = [...rows];
  if (list[0] === undefined) return;
  const columns = sql.raw(Object.keys(list[0]).join());
  await sql`INSERT INTO ${sql.table(table)} (${columns}) ${selectRows(db, table, list)} ${onConflict}`.execute(db);
}

/** Inserts rows with distinct keys, and replaces those that exist. */
export async function saveRows<Table extends keyof Tables>(
  db: Database,
  table: Table,
  rows: Iterable<Tables[Table]>,
  key: readonly string[] = ["id"],
): Promise<void> {
  const list = [...rows];
  const others = Object.keys(list[0] ?? {}).filter((column) => !key.includes(column));
  const assignments = others.map((column) => `${column} = excluded.${column}`);
  await insertRows(db, table, list, sql.raw(`ON CONFLICT (${key.join()}) DO UPDATE SET ${assignments.join()}`));
}

/** Returns the rows in which a column has one of `values`. */
export async function loadRows<Table extends keyof Tables>(
  db: Database,
  table: Table,
  column: Column<Table>,
  values: Iterable<string | number>,
): Promise<Tables[Table][]> {
  const list = [...values];
  if (list.length === 0) return [];
  const select = sql<Tables[Table]>`SELECT * FROM ${sql.table(table)} WHERE ${isOneOf(db, column, list)}`;
  const { rows } = await select.execute(db);
  return rows;
}

/** Deletes the rows in which a column has one of `values`. */
export async function deleteRows<Table extends keyof Tables>(
  db: Database,
  table: Table,
  column: Column<Table>,
  values: Iterable<string | number>,
): Promise<void> {
  const list = [...values];
  if (list.length > 0) await sql`DELETE FROM ${sql.table(table)} WHERE ${isOneOf(db, column, list)}`.execute(db);
}

/** Returns the condition that a column ends with a text. SQLite's LIKE would ignore case. */
export function endsWith(db: Database, column: string, suffix: string): RawBuilder<boolean> {
  if (!isPostgres(db)) return sql`substr(${sql.ref(column)}, ${-suffix.length}) = ${suffix}`;
  const pattern = `%${suffix.replace(/[\\%_]/g, "\\$&")}`;
  return sql`${sql.ref(column)} LIKE ${pattern}`;
}
