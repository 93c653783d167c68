import { existsSync } from "node:fs";
import { join } from "node:path";
import { type CalcCase, calcCases, type Figure } from "@bulrush/calc/bench";
import { type BenchRow, digits, median } from "@bulrush/testkit/bench";
import { execaSync } from "execa";
import type { Bench } from "./row.ts";
import { REPOSITORY } from "../harness/paths.ts";

const MAIN: string = join(REPOSITORY, "packages/calc/bench/main.ts");

/** Runs a benchmark case in a new process to isolate its heap, pinned to one core if taskset is available. */
function runCase({ name }: CalcCase): readonly Figure[] {
  const node = [process.execPath, "--max-old-space-size=8192", "--conditions=bulrush-source", MAIN, name];
  const command = existsSync("/usr/bin/taskset") ? ["/usr/bin/taskset", "-c", "0", ...node] : node;
  const { stdout } = execaSync`${command}`;
  return JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as readonly Figure[];
}

/** Returns the median of each benchmark metric over all runs. */
function rows({ name, size }: CalcCase, runs: readonly (readonly Figure[])[]): BenchRow[] {
  return (runs[0] ?? []).map(({ metric, unit }, index) => {
    const value = median(runs.map((figures) => figures[index]?.value ?? Number.NaN));
    return { bench: "calc", case: { load: name, ...size }, metric, value: digits(value), unit };
  });
}

export const calcBench: Bench = {
  name: "calc",
  summary: "CPU time and memory to load and update large clusters in the calculation graph",
  async run({ quick, progress }, print) {
    for (const benchCase of calcCases()) {
      if (quick && !benchCase.quick) continue;
      progress(`running ${benchCase.name}`);
      const runs = Array.from({ length: quick ? 1 : benchCase.runs }, () => runCase(benchCase));
      for (const row of rows(benchCase, runs)) print(row);
    }
  },
};
