import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import type { Bench } from "../row.ts";

const MAIN: string = join(import.meta.dirname, "main.ts");

export const revocationBench: Bench = {
  name: "revocation",
  summary:
    "time from a change of labels or policy until the connections that it denies have ended, with 100,000 tracked",
  async run({ quick }, print) {
    const node = ["--conditions=bulrush-source", MAIN, ...(quick ? ["--quick"] : [])];
    for await (const line of execa(process.execPath, node, { stderr: "inherit" })) print(JSON.parse(line) as BenchRow);
  },
};
