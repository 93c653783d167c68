import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { buildBundle } from "../../harness/bundle.ts";
import { PID_NAMESPACE } from "../../harness/lab/enter.ts";
import { unshareCommand } from "../in-namespace.ts";
import type { Bench } from "../row.ts";
import { CASES, selectCases } from "./cases.ts";

const MAIN: string = join(import.meta.dirname, "main.ts");

export const growthBench: Bench = {
  name: "growth",
  summary: "CPU time of bulrushctl's commands and of the daemons' start, at a usual size and at ten times that",
  filters: { case: CASES },
  async run(options, print) {
    const { shapes, programs } = selectCases(options.case, options.quick);
    options.progress("Building the bundles");
    const bundle = await buildBundle();
    for (const shape of shapes) {
      options.progress(`Measuring ${shape}`);
      const node = [process.execPath, "--conditions=bulrush-source", MAIN, bundle, shape, ...programs];
      // A shape that fails must not cost the results of the next ones.
      const run = execa({ stderr: "inherit", reject: false });
      const child = run`${unshareCommand()} ${PID_NAMESPACE} --mount-proc ${node}`;
      for await (const line of child) print(JSON.parse(line) as BenchRow);
      if ((await child).failed) process.exitCode = 1;
    }
  },
};
