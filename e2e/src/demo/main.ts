import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "@bulrush/base";
import { buildConsole } from "@bulrush/console";
import { formatAddress } from "@bulrush/ip";
import { isInsideLab, labProblem, labSignal, prepareLab, runInsideLab } from "../harness/lab/enter.ts";
import { describeFlow } from "../harness/lab/matrix.ts";
import type { ProbedFlow } from "../harness/lab/session.ts";
import { DEMO_HELP, type DemoArguments, parseDemoArguments } from "./arguments.ts";
import { consoleUrl, startDemoRelay, startHostRelay } from "./console-forward.ts";
import { TYPHA_NAMES } from "./control-plane.ts";
import { DemoCluster } from "./demo-cluster.ts";
import { ManifestWatcher } from "./manifest-watcher.ts";
import { checkDatastoreBinaries } from "./open-store.ts";
import { copySample, SAMPLE_TRAFFIC, tellStory } from "./story.ts";
import { flowsAsJson, renderTable } from "./table.ts";

/**
 * Runs the demo cluster for `npm start`.
 * ```
 *  start -> observe, suggest, check, apply -> probe and explain flows -> confirm ── --once ──> exit
 *                                                                          v
 *                 a manifest changed: load, wait for acks, probe again <─ wait ─> stop or start a Typha
 * ```
 */
const HAS_KERNEL = isInsideLab();
const TRAFFIC_INTERVAL_MS = 3000;

function progress(text: string): void {
  process.stderr.write(`${text}\n`);
}

async function load(cluster: DemoCluster): Promise<void> {
  const { notes, plan, problems } = await cluster.load();
  for (const note of notes) progress(`  ${note}`);
  for (const problem of problems) progress(`  ! ${problem}`);
  for (const { pod, reason } of plan.skipped) progress(`  Skipping ${pod}: ${reason}`);
  const hosts = plan.hosts.map((host) => `${host.name} (${host.addresses.map(formatAddress).join(", ")})`);
  if (plan.pods.length > 0) progress(`${plan.pods.length} pods on ${hosts.join(" and ")}`);
}

function printAgents(served: ReadonlyMap<string, readonly string[]>): void {
  const describe = (name: string): string => {
    const hosts = served.get(name);
    return hosts === undefined ? `${name} is stopped` : `${name} serves ${hosts.join(", ") || "no agent"}`;
  };
  progress(TYPHA_NAMES.map(describe).join("; "));
}

/** Prints the connectivity table and a summary. Returns true if there are flows and all of them match `explain`. */
function printResults(flows: readonly ProbedFlow[], options: DemoArguments): boolean {
  if (options.json) process.stdout.write(`${flowsAsJson(flows, HAS_KERNEL)}\n`);
  if (flows.length === 0) {
    progress("Nothing to test: the manifests need two pods or workloads, and a containerPort on one of them");
    return false;
  }
  if (!options.json) process.stdout.write(`\n${renderTable(flows, { color: process.stdout.isTTY })}\n\n`);
  const mismatches = flows.filter((flow) => flow.connects !== flow.explained);
  const allowed = flows.filter((flow) => flow.connects).length;
  const counts = `${allowed} allowed, ${flows.length - allowed} denied`;
  progress(
    HAS_KERNEL
      ? `${flows.length} flows tested: ${counts}; ${flows.length - mismatches.length} match explain`
      : `${flows.length} flows computed, not probed: ${counts}`,
  );
  for (const flow of mismatches)
    progress(
      `  ! ${describeFlow(flow)} ${flow.connects ? "connects" : "does not connect"}, but explain reports: ${flow.reason}`,
    );
  return mismatches.length === 0;
}

function printChanges(before: readonly ProbedFlow[], after: readonly ProbedFlow[]): void {
  const old = new Map(before.map((flow) => [describeFlow(flow), flow.connects]));
  for (const flow of after) {
    const name = describeFlow(flow);
    if (old.get(name) !== undefined && old.get(name) !== flow.connects)
      progress(`  ${name} ${flow.connects ? "now connects" : "no longer connects"}: ${flow.reason}`);
  }
}

/** Stops or starts the Typha whose number the user typed, and reports where the agents went. */
async function toggleTypha(cluster: DemoCluster, line: string): Promise<void> {
  const name = TYPHA_NAMES[Number(line) - 1];
  if (name === undefined) return;
  const result = await cluster.controlPlane.toggle(name);
  if (result === "last") return progress(`${name} is the last running Typha. Start the other one first.`);
  progress(`${result === "started" ? "Started" : "Stopped"} ${name}`);
  printAgents(await cluster.waitForSync());
}

/** Keeps the sample's pods talking, so that the console shows live traffic. */
async function sendTrafficUntil(event: Promise<unknown>, cluster: DemoCluster): Promise<void> {
  const isOver = event.then(() => true);
  while (!(await Promise.race([isOver, sleep(TRAFFIC_INTERVAL_MS, false)]))) await cluster.flows(SAMPLE_TRAFFIC);
}

/** Handles manifest edits and typed commands, one at a time, until `signal` aborts. */
async function interact(
  cluster: DemoCluster,
  watcher: ManifestWatcher,
  first: readonly ProbedFlow[],
  options: DemoArguments,
  signal: AbortSignal,
): Promise<never> {
  const lines = createInterface({ input: process.stdin, terminal: false })[Symbol.asyncIterator]();
  // Without a terminal, the input ends at once and only edits remain.
  const nextLine = (): Promise<string> =>
    lines.next().then(({ done, value }) => (done ? new Promise<never>(() => {}) : value));
  let line = nextLine();
  let change = watcher.nextChange(signal);
  let flows = first;
  for (;;) {
    progress(`Edit ${options.path} and save, or type 1 or 2 and Enter to stop or start that Typha. Ctrl-C exits.`);
    const next = Promise.race([line, change]);
    if (options.hasStory && HAS_KERNEL) await sendTrafficUntil(next, cluster);
    const event = await next;
    if (typeof event === "string") {
      await toggleTypha(cluster, event);
      line = nextLine();
      continue;
    }
    await load(cluster);
    await cluster.waitForSync();
    const elapsedMs = Math.max(0, Math.round(Date.now() - event));
    progress(`Applied the change on ${HAS_KERNEL ? "all nodes" : "the Typhas"} in ${elapsedMs} ms`);
    const probed = await cluster.flows();
    printResults(probed, options);
    printChanges(flows, probed);
    flows = probed;
    change = watcher.nextChange(signal);
  }
}

async function runDemo(options: DemoArguments, workDir: string, signal: AbortSignal): Promise<number> {
  const { datastore, path } = options;
  let watcher = new ManifestWatcher(path);
  const startedMs = performance.now();
  progress(`Reading ${path}${options.hasStory ? ", a copy of e2e/demo without the shop's policies" : ""}`);
  const url = consoleUrl();
  const consoleDir = join(workDir, "console");
  if (url !== undefined) await buildConsole(consoleDir);
  const managerEnv = url === undefined ? {} : { MANAGER_CONSOLEDIR: consoleDir };
  const cluster = await DemoCluster.start({ path, workDir, datastore, managerEnv, hasKernel: HAS_KERNEL });
  const run = async (): Promise<number> => {
    const { manager } = cluster.controlPlane;
    await startDemoRelay({ host: "127.0.0.1", port: manager.ports.admin });
    if (datastore !== "file") progress(`Started the ${datastore} datastore; loading the manifests`);
    await load(cluster);
    printAgents(await cluster.waitForSync());
    if (HAS_KERNEL) progress(`Programmed all nodes in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
    await manager.waitUntilReady();
    const test = async () => {
      // Edits count from here on. The draft has already been applied.
      if (options.hasStory) watcher = new ManifestWatcher(path);
      const flows = await cluster.flows();
      return { flows, isPassed: printResults(flows, options) };
    };
    const { flows, isPassed } = await (options.hasStory ? tellStory(cluster, path, test) : test());
    if (options.once) return isPassed ? 0 : 1;
    if (url !== undefined) progress(`Console: ${url}\n  the traffic map: ${url}#/map${HAS_KERNEL ? "" : "?unused=1"}`);
    return interact(cluster, watcher, flows, options, signal);
  };
  try {
    return await Promise.race([run(), once(signal, "abort").then(() => (options.once ? 1 : 0))]);
  } catch (error) {
    if (signal.aborted) return options.once ? 1 : 0;
    throw error;
  } finally {
    await cluster.stop();
  }
}

/** Runs the demo in this process, which is either in the lab or on a machine without namespaces. */
async function runHere(options: DemoArguments): Promise<number> {
  if (HAS_KERNEL) prepareLab();
  const workDir = mkdtempSync(join(HAS_KERNEL ? "/run" : tmpdir(), "bulrush-demo-"));
  // Unlike the lab's /run, the temporary directory is visible to the user's editor.
  const copy = options.hasStory ? mkdtempSync(join(tmpdir(), "bulrush-demo-")) : undefined;
  const controller = new AbortController();
  for (const name of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(name, () => controller.abort());
  try {
    if (copy !== undefined) copySample(options.path, copy);
    return await runDemo(
      { ...options, path: copy ?? options.path },
      workDir,
      HAS_KERNEL ? labSignal() : controller.signal,
    );
  } catch (error) {
    progress(`The demo failed: ${messageOf(error)}`);
    return 1;
  } finally {
    for (const directory of [workDir, copy]) if (directory) rmSync(directory, { recursive: true, force: true });
  }
}

async function main(args: readonly string[]): Promise<number> {
  const options = parseDemoArguments(args);
  if (options === "help") {
    process.stdout.write(DEMO_HELP);
    return 0;
  }
  if ("error" in options) {
    progress(`${options.error}\n\n${DEMO_HELP}`);
    return 2;
  }
  if (HAS_KERNEL) return runHere(options);
  const namespaceProblem = labProblem();
  const usageProblem =
    namespaceProblem !== undefined && options.datastore !== "file"
      ? `--datastore ${options.datastore} requires namespaces, which are not available (${namespaceProblem})`
      : checkDatastoreBinaries(options.datastore);
  if (usageProblem !== undefined) {
    progress(usageProblem);
    return 2;
  }
  const stopRelay = options.once ? () => {} : await startHostRelay();
  try {
    if (namespaceProblem === undefined) return await runInsideLab();
    progress(`Namespaces are not available (${namespaceProblem}).`);
    progress(
      "Only the Typhas and the manager will run. Without agents and pods, the verdicts are computed, not probed.",
    );
    return await runHere(options);
  } finally {
    stopRelay();
  }
}

process.exitCode = await main(process.argv.slice(2));
// Exit explicitly, because standard input and the sockets of a failed startup would keep the process alive.
process.stdout.write("", () => process.exit());
