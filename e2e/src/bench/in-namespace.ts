import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { calcReference } from "@bulrush/calc/bench";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { calibrateObjects } from "./calibrate-objects.ts";
import type { Bench } from "./row.ts";
import { REPOSITORY } from "../harness/paths.ts";

const MAIN: string = join(REPOSITORY, "packages/dataplane/bench/main.ts");

/**
 * A network namespace: as root in the machine's user namespace where that is allowed, since `nft` needs it to send large
 * rulesets; else as nobody in particular.
 */
export function enterNamespace(): string[] {
  const asRoot = ["unshare", "--net", "--mount"];
  const [program = "", ...words] = asRoot;
  return spawnSync(program, [...words, "true"]).status === 0 ? asRoot : ["unshare", "-Urnm"];
}

/** A bench of packages/dataplane/bench in a process and a network namespace of its own. */
function inNamespace(name: string, summary: string): Bench {
  return {
    name,
    summary,
    async run({ quick, progress }, print) {
      const scale = calibrateObjects() / calcReference().calibrationObjectsMs;
      progress(`This machine takes ${scale.toFixed(2)} times as long as the reference's for work on objects`);
      const node = [process.execPath, "--conditions=bulrush-source", MAIN, name, `--scale=${scale}`];
      const child = execa({ stderr: "inherit" })`${enterNamespace()} ${node} ${quick ? ["--quick"] : []}`;
      for await (const line of child) print(JSON.parse(line) as BenchRow);
    },
  };
}

export const dataplaneBench: Bench = inNamespace(
  "dataplane",
  "nf_tables: rendering, changes, read-back, the first program against nft -f, latency of one change",
);

export const churnBench: Bench = inNamespace(
  "churn",
  "a thousand changes a second on a host with 10,000 rules: CPU, and time to the commit",
);

export const largeHostBench: Bench = inNamespace(
  "large-host",
  "500 endpoints under 50 policies each, 2,000 sets: first apply, restart, read-back, memory",
);

export const routesBench: Bench = inNamespace("routes", "routes added, compared and deleted, against ip -batch");
