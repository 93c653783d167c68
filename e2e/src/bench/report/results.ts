import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { REPOSITORY } from "../../harness/paths.ts";
import { type SizeName, SIZES } from "../processes/workload.ts";

const RESULTS_DIRECTORY = "docs/performance";

/** The runs of the `processes`, `scale` or `pressure` benchmark. */
export interface Results {
  /** The row that describes the runs. It lists all their dates, versions, commits and kernels. */
  readonly machine: BenchRow;
  /** The rows of each cluster size, from the smallest size to the largest. */
  readonly sizes: readonly SizeResults[];
}

interface SizeResults {
  readonly size: SizeName;
  readonly rows: readonly BenchRow[];
}

/** The conditions in which runs may differ. Each ratio comes from one run, and the page lists every value. */
const VARYING_CONDITIONS: readonly string[] = ["date", "version", "bulrush", "kernel"];

/** Merges the first rows of several runs. Throws if the runs are not comparable. */
function mergeMachines(first: BenchRow, all: readonly BenchRow[]): BenchRow {
  const conditions = Object.keys(first.case).map((name): [string, string] => {
    const values = [...new Set(all.map((row) => row.case[name]))];
    if (values.length > 1 && !VARYING_CONDITIONS.includes(name))
      throw new Error(`The runs in ${first.bench}.jsonl differ in "${name}": ${values.join(", ")}`);
    return [name, values.join(", ")];
  });
  return { ...first, case: Object.fromEntries(conditions) };
}

/**
 * Parses the output of one or more runs of a benchmark, in any order. The last run of a size, mix and case
 * replaces the earlier ones. Ignores other lines, such as those that npm prints.
 */
export function parseResults(bench: string, text: string): Results {
  const invalid = new Error(`${bench}.jsonl is not the output of "npm run bench -- ${bench}"`);
  const clusters = new Map<string, { readonly run: BenchRow; readonly rows: BenchRow[] }>();
  let run: BenchRow | undefined;
  for (const line of text.split("\n").filter((each) => each.startsWith("{"))) {
    const row = JSON.parse(line) as BenchRow;
    const key = `${row.case["size"]}/${row.case["mix"]}/${row.case["name"]}`;
    const cluster = clusters.get(key);
    if (row.metric === "machine") run = row;
    else if (run?.bench !== bench) throw invalid;
    else if (cluster?.run === run) cluster.rows.push(row);
    else clusters.set(key, { run, rows: [row] });
  }
  const runs = [...clusters.values()].map((cluster) => cluster.run);
  if (runs[0] === undefined) throw invalid;
  const machine = mergeMachines(runs[0], runs);
  const nodesOf = (row: BenchRow): number => Number(row.case["nodes"] ?? SIZES[row.case["size"] as SizeName].nodes);
  const all = [...clusters.values()].flatMap((cluster) => cluster.rows).sort((a, b) => nodesOf(a) - nodesOf(b));
  const sizes = [...Map.groupBy(all, (row) => row.case["size"] as SizeName)].map(([size, rows]) => ({ size, rows }));
  return { machine, sizes };
}

/** Reads the results that are stored in the repository. */
export function readResults(bench: string): Results {
  return parseResults(bench, readFileSync(join(REPOSITORY, RESULTS_DIRECTORY, `${bench}.jsonl`), "utf8"));
}

export function rowsOf({ sizes }: Results): BenchRow[] {
  return sizes.flatMap(({ rows }) => rows);
}

export function formatNumber(value: number): string {
  return value.toLocaleString("en-US", value >= 1000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 });
}

/** Formats a value with its unit. It uses the largest multiple of the unit that it reaches. */
export function formatQuantity(value: number, unit: string): string {
  const multiples = { B: ["B", "kB", "MB", "GB"], ms: ["ms", "s"] }[unit] ?? [unit];
  const power = Math.max(
    0,
    multiples.findLastIndex((_, i) => value >= 1000 ** i),
  );
  return `${formatNumber(value / 1000 ** power)} ${multiples[power]}`.trimEnd().replace(" %", "%");
}
