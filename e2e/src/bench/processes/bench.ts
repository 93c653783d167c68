import { existsSync } from "node:fs";
import { availableParallelism, cpus, release, totalmem } from "node:os";
import { join } from "node:path";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { buildBundle } from "../../harness/bundle.ts";
import { DEBIAN_PLUGINS } from "../../harness/cni-plugins.ts";
import { skipWithoutCpuQuota } from "../../harness/cpu-quota.ts";
import { earlierBundle } from "../../harness/earlier-release.ts";
import { PID_NAMESPACE } from "../../harness/lab/enter.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { preparePostgres } from "../../harness/postgres-server.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import { unshareCommand } from "../in-namespace.ts";
import { type Bench, type BenchOptions, DATABASES, PRESSURE_CASES } from "../row.ts";
import type { MixName } from "./mixes.ts";
import type { SizeName } from "./workload.ts";

/** Returns a run's first row. Its `case` records when, where and on which commits the run took place. */
async function machineRow(bench: string, { quick }: BenchOptions): Promise<BenchRow> {
  const commit = await execa({ cwd: REPOSITORY, reject: false })`git rev-parse --short HEAD`;
  const hasCalico = bench === "processes" && Boolean(process.env["BULRUSH_CALICO_BIN"]);
  const conditions = {
    date: new Date().toISOString().slice(0, 10),
    form: quick ? "quick" : "full",
    cpu: cpus()[0]?.model ?? "unknown",
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.versions.node,
    bulrush: commit.stdout || "unknown",
    // Calico's binaries do not know their commit unless the linker sets it.
    ...(hasCalico && { calico: process.env["BULRUSH_CALICO_COMMIT"] ?? "unknown" }),
  };
  return { bench, case: conditions, metric: "machine", value: availableParallelism(), unit: "cores" };
}

/** Defines a benchmark that runs `NAME/main.ts` on the bundles, in new namespaces for each size and mix. */
function onTestbed(name: string, sizes: readonly SizeName[], mixes: readonly MixName[], summary: string): Bench {
  return {
    name,
    summary,
    filters: { size: sizes, mix: mixes },
    async run(options, print) {
      const { quick, progress, size: onlySize, mix: onlyMix } = options;
      const run = execa({ stderr: "inherit" });
      await run({ cwd: REPOSITORY })`npm run --silent setup:kube`;
      progress("Building the bundles");
      const bundle = await buildBundle();
      print(await machineRow(name, options));
      const main = join(import.meta.dirname, "..", name, "main.ts");
      const defaultSizes = quick ? ["small"] : sizes;
      const clusters = (onlySize === undefined ? defaultSizes : [onlySize]).flatMap((size) =>
        (onlyMix === undefined ? mixes : [onlyMix]).map((mix) => [size, bundle, mix]),
      );
      const flags = quick ? ["--quick"] : [];
      for (const filter of ["database", "case", "quota"] as const)
        if (options[filter] !== undefined) flags.push(`--${filter}=${options[filter]}`);
      for (const cluster of clusters) {
        const node = [process.execPath, "--conditions=bulrush-source", main, ...cluster, ...flags];
        // A cluster that fails must not cost the results of the next ones.
        const child = run({ reject: false })`${unshareCommand()} ${PID_NAMESPACE} --mount-proc ${node}`;
        for await (const line of child) print(JSON.parse(line) as BenchRow);
        if ((await child).failed) process.exitCode = 1;
      }
    },
  };
}

export const processesBench: Bench = onTestbed(
  "processes",
  ["small", "large", "thousand"],
  ["uniform"],
  "CPU time, memory, bytes and latency of the shipped Typha, agent and manager, beside Calico's if BULRUSH_CALICO_BIN is set",
);

export const scaleBench: Bench = onTestbed(
  "scale",
  ["tenth", "full"],
  ["uniform", "tenant"],
  "memory, CPU and latency of the shipped Typha and agent with up to 5,000 nodes and 150,000 pods",
);

export const webhookBench: Bench = onTestbed(
  "webhook",
  ["large"],
  ["uniform"],
  "response time of the shipped Typha's validating webhook with 15,000 pods, under pod churn",
);

export const flowsBench: Bench = onTestbed(
  "flows",
  ["small"],
  ["uniform"],
  "accuracy, CPU time and memory of the shipped agent's flow record at 10,000 new connections per second",
);

const managerRuns = onTestbed(
  "manager",
  ["tenth", "full"],
  ["uniform"],
  "CPU time, memory, latency and disk use of the shipped manager with 500 and 5,000 nodes, on SQLite and PostgreSQL",
);

export const managerBench: Bench = {
  ...managerRuns,
  filters: { size: ["tenth", "full"], database: DATABASES },
  async run(options, print) {
    if (options.database !== "sqlite") await preparePostgres();
    // The benchmark's network namespace cannot download its dependencies.
    if (!options.quick) await earlierBundle();
    await managerRuns.run(options, print);
  },
};

const pressureRuns = onTestbed(
  "pressure",
  ["hundred"],
  ["uniform"],
  "restart, pod starts and DNS lookups with the shipped agent under a CPU quota on a busy node, and a reconnect storm with Typha under one; needs root",
);

export const pressureBench: Bench = {
  ...pressureRuns,
  filters: { case: PRESSURE_CASES, quota: Array.from({ length: 19 }, (_, step) => `${50 + 25 * step}m`) },
  async run(options, print) {
    const problem = skipWithoutCpuQuota();
    if (problem !== false) throw new Error(problem);
    if (!existsSync(DEBIAN_PLUGINS)) throw new Error("Cannot attach pods. Install containernetworking-plugins.");
    // The benchmark's network namespace cannot download it.
    await corednsBinary();
    await pressureRuns.run(options, print);
  },
};
