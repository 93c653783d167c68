import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import type { Bench } from "./row.ts";
import { REPOSITORY } from "../harness/paths.ts";

const MAIN: string = join(REPOSITORY, "packages/dataplane/bench/main.ts");

/**
 * Returns the command prefix that runs a program in a new network namespace. Creates a user namespace only if
 * unprivileged, because `nft` needs real root to send large rulesets.
 */
export function unshareCommand(): string[] {
  const asRoot = ["unshare", "--net", "--mount"];
  const [program = "", ...args] = asRoot;
  return spawnSync(program, [...args, "true"]).status === 0 ? asRoot : ["unshare", "-Urnm"];
}

/** Defines a benchmark from packages/dataplane/bench that runs in its own process and network namespace. */
function inNamespace(name: string, summary: string): Bench {
  return {
    name,
    summary,
    async run({ quick }, print) {
      const node = [process.execPath, "--conditions=bulrush-source", MAIN, name];
      const child = execa({ stderr: "inherit" })`${unshareCommand()} ${node} ${quick ? ["--quick"] : []}`;
      for await (const line of child) print(JSON.parse(line) as BenchRow);
    },
  };
}

export const dataplaneBench: Bench = inNamespace(
  "dataplane",
  "nftables rendering, updates, read-back, update latency, and initial programming compared with nft -f",
);

export const churnBench: Bench = inNamespace(
  "churn",
  "CPU time and commit latency at 1,000 changes per second on a node with 10,000 rules",
);

export const largeHostBench: Bench = inNamespace(
  "large-host",
  "initial programming, restart, read-back and memory with 500 endpoints, 50 policies each and 2,000 sets",
);

export const routesBench: Bench = inNamespace("routes", "time to add, diff and delete routes, compared with ip -batch");
