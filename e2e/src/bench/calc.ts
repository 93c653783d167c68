import { existsSync } from "node:fs";
import { join } from "node:path";
import { type CalcCase, calcCases, calcReference, type Figure } from "@bulrush/calc/bench";
import { type BenchRow, digits, median } from "@bulrush/testkit/bench";
import { execaSync } from "execa";
import { calibrateObjects } from "./calibrate-objects.ts";
import type { Bench } from "./row.ts";
import { REPOSITORY } from "../harness/paths.ts";

const MAIN: string = join(REPOSITORY, "packages/calc/bench/main.ts");

/** One run in a process of its own, on one core where that can be had: a true heap, and nobody beside it. */
function runCase({ name }: CalcCase): readonly Figure[] {
  const node = [process.execPath, "--max-old-space-size=8192", "--conditions=bulrush-source", MAIN, name];
  const command = existsSync("/usr/bin/taskset") ? ["/usr/bin/taskset", "-c", "0", ...node] : node;
  const { stdout } = execaSync`${command}`;
  return JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as readonly Figure[];
}

/** The figures of all runs of a case, each metric as one row. `scale`: how much slower this machine is. */
function rows({ name, size }: CalcCase, runs: readonly (readonly Figure[])[], scale: number): BenchRow[] {
  return (runs[0] ?? []).map(({ metric, unit, reference, limit }, at) => {
    const value = median(runs.map((figures) => figures[at]?.value ?? Number.NaN));
    const scaled = reference === undefined ? undefined : reference * (unit === "MB" ? 1 : scale);
    return {
      bench: "calc",
      case: { load: name, ...size },
      metric,
      value: digits(value),
      unit,
      ...(scaled !== undefined && { reference: digits(scaled), ratio: digits(value / scaled) }),
      ...(limit !== undefined && { limit }),
    };
  });
}

export const calcBench: Bench = {
  name: "calc",
  summary: "whole clusters loaded into the calculation graph and changed there, outputs checked: CPU and memory",
  async run({ quick, progress }, print) {
    const { calibrationObjectsMs } = calcReference();
    let before = calibrateObjects() / calibrationObjectsMs;
    progress(`This machine takes ${before.toFixed(2)} times as long as the reference's for work on objects`);
    for (const one of calcCases()) {
      if (quick && !one.quick) continue;
      progress(`running ${one.name}`);
      const runs = Array.from({ length: quick ? 1 : one.runs }, () => runCase(one));
      // What else runs on a machine changes: the long form asks again around each case.
      const after = quick ? before : calibrateObjects() / calibrationObjectsMs;
      for (const row of rows(one, runs, (before + after) / 2)) print(row);
      before = after;
    }
  },
};
