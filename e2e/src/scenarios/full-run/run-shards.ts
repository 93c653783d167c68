/** Runs shards one after the other, and saves each result in a file of its own, so that results can be resumed and merged. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_INCONCLUSIVE, EXIT_SKIPPED } from "../scenario.ts";
import type { Shard } from "./shards.ts";

const MAX_MINUTES = 30;
const OUTCOME_BY_EXIT_CODE = new Map<number | undefined, Outcome>([
  [0, "passed"],
  [EXIT_SKIPPED, "skipped"],
  [EXIT_INCONCLUSIVE, "inconclusive"],
]);

type Outcome = "passed" | "failed" | "skipped" | "inconclusive";

interface ShardResult {
  readonly outcome: Outcome;
  readonly minutes: number;
  readonly source: string;
  readonly seed: number;
}

export interface FullRun {
  /** Holds the results. */
  readonly directory: string;
  /** Identifies the content of the checkout. */
  readonly source: string;
  readonly seed: number;
}

type Execute = (shard: Shard) => Promise<{ readonly exitCode?: number; readonly durationMs: number }>;

/** Runs the shards that have not yet passed with this source and seed. Continues after a failure. */
export async function runShards(shards: readonly Shard[], run: FullRun, execute: Execute): Promise<void> {
  mkdirSync(run.directory, { recursive: true });
  for (const shard of shards) {
    if (statusOf(readResult(shard, run), run) === "passed") continue;
    const path = pathOf(shard, run);
    rmSync(path, { force: true });
    const { exitCode, durationMs } = await execute(shard);
    const outcome = OUTCOME_BY_EXIT_CODE.get(exitCode) ?? "failed";
    const result: ShardResult = { outcome, minutes: durationMs / 60_000, source: run.source, seed: run.seed };
    writeFileSync(`${path}.new`, JSON.stringify(result));
    renameSync(`${path}.new`, path);
  }
}

/**
 * Returns a Markdown table of the saved results, and the exit code: 0 only if every shard passed, 1 if one failed, and
 * else that of an inconclusive or skipped scenario.
 */
export function summarize(shards: readonly Shard[], run: FullRun): { table: string; exitCode: number } {
  const statuses: string[] = [];
  const rows = [formatRow("Shard", "Result", "Minutes", "Source"), formatRow("---", "---", "---", "---")];
  for (const shard of shards) {
    const result = readResult(shard, run);
    const status = statusOf(result, run);
    const excess = result !== undefined && result.minutes > MAX_MINUTES ? " (divide it)" : "";
    statuses.push(status);
    rows.push(formatRow(shard.name, status, `${result?.minutes.toFixed(1) ?? ""}${excess}`, result?.source ?? ""));
  }
  const byStatus = Map.groupBy(statuses, (status) => status);
  const totals = Array.from(byStatus, ([status, { length }]) => `${length} ${status}`);
  return { table: `${rows.join("\n")}\n\n${totals.join(", ")}\n`, exitCode: exitCodeOf(statuses) };
}

function exitCodeOf(statuses: readonly string[]): number {
  const unpassed = statuses.filter((status) => status !== "passed");
  if (unpassed.length === 0) return 0;
  if (unpassed.includes("failed")) return 1;
  return unpassed.every((status) => status === "skipped") ? EXIT_SKIPPED : EXIT_INCONCLUSIVE;
}

function statusOf(result: ShardResult | undefined, { source, seed }: FullRun): string {
  if (result === undefined) return "not run";
  return result.source === source && result.seed === seed ? result.outcome : `${result.outcome} earlier`;
}

function formatRow(name: string, status: string, minutes: string, source: string): string {
  return `| ${name.padEnd(28)} | ${status.padEnd(14)} | ${minutes.padStart(7)} | ${source.padEnd(8)} |`;
}

function readResult(shard: Shard, run: FullRun): ShardResult | undefined {
  const path = pathOf(shard, run);
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as ShardResult) : undefined;
}

function pathOf({ name }: Shard, { directory }: FullRun): string {
  return join(directory, `${name.replace("/", "-")}.json`);
}
