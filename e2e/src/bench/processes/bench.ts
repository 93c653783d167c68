import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { buildBundle } from "../../harness/bundle.ts";
import { PID_NAMESPACE } from "../../harness/lab/enter.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { unshareCommand } from "../in-namespace.ts";
import type { Bench } from "../row.ts";

const MAIN: string = join(REPOSITORY, "e2e/src/bench/processes/main.ts");

export const processesBench: Bench = {
  name: "processes",
  summary: "CPU time, memory and bytes of the shipped Typha and agent, beside Calico's if BULRUSH_CALICO_BIN is set",
  async run({ quick, progress }, print) {
    const run = execa({ stderr: "inherit" });
    await run({ cwd: REPOSITORY })`npm run --silent setup:kube`;
    progress("Building the bundles");
    const bundle = await buildBundle();
    for (const size of quick ? ["small"] : ["small", "large"]) {
      const node = [process.execPath, "--conditions=bulrush-source", MAIN, size, bundle, ...(quick ? ["--quick"] : [])];
      for await (const line of run`${unshareCommand()} ${PID_NAMESPACE} --mount-proc ${node}`)
        print(JSON.parse(line) as BenchRow);
    }
  },
};
