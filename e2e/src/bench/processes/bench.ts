import { existsSync } from "node:fs";
import { availableParallelism, cpus, release, totalmem } from "node:os";
import { join } from "node:path";
import { programVersion } from "@bulrush/base/version";
import type { BenchRow } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { buildBundle } from "../../harness/bundle.ts";
import { DEBIAN_PLUGINS } from "../../harness/cni-plugins.ts";
import { skipWithoutCpuQuota } from "../../harness/cpu-quota.ts";
import { EARLIER, earlierBundle } from "../../harness/earlier-release.ts";
import { buildKubeBinaries } from "../../harness/kube/binaries.ts";
import { PID_NAMESPACE } from "../../harness/lab/enter.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { preparePostgres } from "../../harness/postgres-server.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import { unshareCommand } from "../in-namespace.ts";
import { type Bench, type BenchOptions, DATABASES, PRESSURE_CASES } from "../row.ts";
import type { MixName } from "./mixes.ts";
import type { SizeName } from "./workload.ts";

/** Returns a run's first row. Its `case` records when, where and on which version and commits the run took place. */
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
    version: programVersion(),
    bulrush: commit.stdout || "unknown",
    ...(bench === "processes" && { earlier: EARLIER.version }),
    // Calico's binaries do not know their commit unless the linker sets it.
    ...(hasCalico && { calico: process.env["BULRUSH_CALICO_COMMIT"] ?? "unknown" }),
  };
  return { bench, case: conditions, metric: "machine", value: availableParallelism(), unit: "cores" };
}

/** One run of `BENCH/SCRIPT.ts` on a new cluster. */
interface Run {
  readonly script: string;
  readonly size: string;
  readonly mix: string;
}

/** Builds the bundles, and starts each run in new namespaces. */
async function runAll(
  name: string,
  runs: readonly Run[],
  options: BenchOptions,
  print: (row: BenchRow) => void,
): Promise<void> {
  const run = execa({ stderr: "inherit" });
  await buildKubeBinaries();
  options.progress("Building the bundles");
  const bundle = await buildBundle();
  print(await machineRow(name, options));
  const flags = options.quick ? ["--quick"] : [];
  for (const filter of ["database", "case", "quota"] as const)
    if (options[filter] !== undefined) flags.push(`--${filter}=${options[filter]}`);
  for (const { script, size, mix } of runs) {
    const main = join(import.meta.dirname, "..", name, `${script}.ts`);
    const node = [process.execPath, "--conditions=bulrush-source", main, size, bundle, mix, ...flags];
    // A cluster that fails must not cost the results of the next ones.
    const child = run({ reject: false })`${unshareCommand()} ${PID_NAMESPACE} --mount-proc ${node}`;
    for await (const line of child) print(JSON.parse(line) as BenchRow);
    if ((await child).failed) process.exitCode = 1;
  }
}

/** Defines a benchmark that runs `NAME/main.ts` for each size and mix. */
function onTestbed(name: string, sizes: readonly SizeName[], mixes: readonly MixName[], summary: string): Bench {
  return {
    name,
    summary,
    filters: { size: sizes, mix: mixes },
    run(options, print) {
      const { quick, size: onlySize, mix: onlyMix } = options;
      const defaultSizes = quick ? ["small"] : sizes;
      const runs = (onlySize === undefined ? defaultSizes : [onlySize]).flatMap((size) =>
        (onlyMix === undefined ? mixes : [onlyMix]).map((mix) => ({ script: "main", size, mix })),
      );
      return runAll(name, runs, options, print);
    },
  };
}

const PROCESSES_RUNS: readonly Run[] = [
  { script: "install", size: "small", mix: "uniform" },
  { script: "install", size: "large", mix: "uniform" },
  { script: "install", size: "large", mix: "tenant" },
  { script: "install", size: "thousand", mix: "uniform" },
  { script: "node", size: "small", mix: "uniform" },
  { script: "node", size: "large", mix: "uniform" },
  { script: "node", size: "large", mix: "tenant" },
  { script: "operations", size: "small", mix: "uniform" },
  { script: "operations", size: "large", mix: "uniform" },
  { script: "operations", size: "large", mix: "tenant" },
];

export const processesBench: Bench = {
  name: "processes",
  summary:
    "CPU time, memory, bytes and latency of the shipped Typha, agent and manager, beside the earlier release's, and Calico's if BULRUSH_CALICO_BIN is set",
  filters: {
    size: ["small", "large", "thousand"],
    mix: ["uniform", "tenant"],
    case: ["install", "node", "operations"],
  },
  async run(options, print) {
    const onlySize = options.size ?? (options.quick ? "small" : undefined);
    const matches = (value: string, filter: string | undefined): boolean => filter === undefined || value === filter;
    const runs = PROCESSES_RUNS.filter(
      ({ script, size, mix }) => matches(script, options.case) && matches(size, onlySize) && matches(mix, options.mix),
    );
    if (runs.length === 0) {
      const choices = PROCESSES_RUNS.map(({ script, size, mix }) => `  --case ${script} --size ${size} --mix ${mix}`);
      throw new Error(`No run of processes matches these options. Choose from:\n${choices.join("\n")}`);
    }
    // The benchmark's network namespace cannot download its dependencies.
    await earlierBundle();
    await runAll("processes", runs, options, print);
  },
};

const scaleRuns = onTestbed(
  "scale",
  ["tenth", "full"],
  ["uniform", "tenant"],
  "memory, CPU and latency of the shipped Typha and agent with up to 5,000 nodes and 150,000 pods",
);

export const scaleBench: Bench = { ...scaleRuns, filters: { ...scaleRuns.filters, case: ["typical"] } };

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
