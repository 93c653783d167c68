import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import type { Bench } from "./row.ts";

/** Defines a benchmark whose program is `conntrack/NAME.ts`. */
function conntrackBench(name: string, summary: string): Bench {
  return {
    name,
    summary,
    async run({ quick }, print) {
      const main = join(import.meta.dirname, "conntrack", `${name}.ts`);
      const node = ["--conditions=bulrush-source", main, ...(quick ? ["--quick"] : [])];
      for await (const line of execa(process.execPath, node, { stderr: "inherit" }))
        print(JSON.parse(line) as BenchRow);
    },
  };
}

export const revocationBench: Bench = conntrackBench(
  "revocation",
  "time from a change of labels or policy until the 100,000 connections that it denies have stopped",
);

export const podDeletionsBench: Bench = conntrackBench(
  "pod-deletions",
  "CPU time and delays of deleting the flows of 100 remote pods per second, with 100,000 tracked and revocation off",
);
