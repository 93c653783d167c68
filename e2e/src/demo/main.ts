import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "@bulrush/base";
import { buildConsole } from "@bulrush/console";
import { isInsideLab, labProblem, labSignal, prepareLab, runInsideLab } from "../harness/lab/enter.ts";
import { describeFlow } from "../harness/lab/matrix.ts";
import type { ProbedFlow } from "../harness/lab/pod-flows.ts";
import { DEMO_HELP, type DemoArguments, parseDemoArguments } from "./arguments.ts";
import { TYPHA_NAMES } from "./control-plane.ts";
import { DemoCluster } from "./demo-cluster.ts";
import { ADDED_POLICY, killReplica, showFanOut, SIMULATED_NODES, startReplica, watchLoad } from "./fan-out.ts";
import { ManifestWatcher } from "./manifest-watcher.ts";
import { checkDatastoreBinaries } from "./open-store.ts";
import { exportPortsCommand, type Forwards, listenInDemo, listenOnHost, readForwards } from "./port-forward.ts";
import { print } from "./print.ts";
import { copySample, SAMPLE_TRAFFIC, tellStory } from "./story.ts";
import { flowsAsJson, renderTable } from "./table.ts";

/**
 * Runs the demo cluster for `npm start`.
 * ```
 *  start -> fan-out -> observe, suggest, check, apply -> probe and explain flows -> confirm ── --once ──> exit
 *                                                                                     v
 *                            a manifest changed: load, wait for acks, probe again <─ wait ─> kill or start a Typha
 * ```
 */
const HAS_KERNEL = isInsideLab();
const TRAFFIC_INTERVAL_MS = 3000;

async function load(cluster: DemoCluster, omittedName?: string): Promise<void> {
  const { notes, plan, problems } = await cluster.load(omittedName);
  for (const note of notes) print(`  ${note}`);
  for (const problem of problems) print(`  ! ${problem}`);
  for (const { pod, reason } of plan.skipped) print(`  Skipping ${pod}: ${reason}`);
}

/** Prints the connectivity table and a summary. Returns true if there are flows and all of them match `explain`. */
function printResults(flows: readonly ProbedFlow[], options: DemoArguments): boolean {
  if (options.json) process.stdout.write(`${flowsAsJson(flows, HAS_KERNEL)}\n`);
  if (flows.length === 0) {
    print("Nothing to test: the manifests need two pods or workloads, and a containerPort on one of them");
    return false;
  }
  if (!options.json) process.stdout.write(`\n${renderTable(flows, { color: process.stdout.isTTY })}\n\n`);
  const mismatches = flows.filter((flow) => flow.connects !== flow.explained);
  const allowed = flows.filter((flow) => flow.connects).length;
  const counts = `${allowed} allowed, ${flows.length - allowed} denied`;
  print(
    HAS_KERNEL
      ? `${flows.length} flows tested: ${counts}; ${flows.length - mismatches.length} match explain`
      : `${flows.length} flows computed, not probed: ${counts}`,
  );
  for (const flow of mismatches)
    print(
      `  ! ${describeFlow(flow)} ${flow.connects ? "connects" : "does not connect"}, but explain reports: ${flow.reason}`,
    );
  return mismatches.length === 0;
}

function printChanges(before: readonly ProbedFlow[], after: readonly ProbedFlow[]): void {
  const old = new Map(before.map((flow) => [describeFlow(flow), flow.connects]));
  for (const flow of after) {
    const name = describeFlow(flow);
    if (old.get(name) !== undefined && old.get(name) !== flow.connects)
      print(`  ${name} ${flow.connects ? "now connects" : "no longer connects"}`);
  }
}

/** Kills or starts the Typha whose number the user typed, and shows where the clients went. */
async function toggleTypha(cluster: DemoCluster, line: string): Promise<void> {
  const name = TYPHA_NAMES[Number(line) - 1];
  if (name === undefined) return;
  const running = cluster.controlPlane.runningNames;
  if (!running.includes(name)) {
    print(`Starting ${name}`, "bold");
    await startReplica(cluster, name);
  } else if (running.length > 1) {
    print(`Killing ${name}`, "bold");
    await killReplica(cluster, name);
  } else {
    print(`${name} is the last running Typha. Start another one first.`);
  }
}

/** Returns a function that waits for the user's next line. After the input has ended, it waits forever. */
function readLines(): () => Promise<string> {
  const lines = createInterface({ input: process.stdin, terminal: false })[Symbol.asyncIterator]();
  return async () => {
    const { done, value } = await lines.next();
    return done ? new Promise<never>(() => {}) : value;
  };
}

function printOtherViews(forwards: Forwards): void {
  const url = `http://localhost:${forwards.manager.hostPort}/`;
  print(`\nConsole: ${url}#/fleet shows the replicas, and ${url}#/map${HAS_KERNEL ? "" : "?unused=1"} the traffic.`);
  print("In a second terminal, run node_modules/.bin/bulrushctl status. Also try limits and flows -A.");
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
  nextLine: () => Promise<string>,
  options: DemoArguments,
  signal: AbortSignal,
): Promise<never> {
  let line = nextLine();
  let change = watcher.nextChange(signal);
  let flows = first;
  for (;;) {
    print(`\nEdit ${options.path} and save, or type 1, 2 or 3 and Enter to kill or start that Typha. Ctrl-C exits.`);
    const next = Promise.race([line, change]);
    if (options.hasStory) await sendTrafficUntil(next, cluster);
    const event = await next;
    if (typeof event === "string") {
      await toggleTypha(cluster, event);
      line = nextLine();
      continue;
    }
    const syntaxErrors = await cluster.findSyntaxErrors();
    if (syntaxErrors.length > 0) {
      // Loading the rest would delete the objects of the broken file.
      for (const error of syntaxErrors) print(`  ! ${error}`);
      print("The change was not applied.");
      change = watcher.nextChange(signal);
      continue;
    }
    await load(cluster);
    await cluster.waitForSync();
    const elapsedMs = Math.max(0, Math.round(Date.now() - event));
    print(`Applied the change on all nodes in ${elapsedMs} ms`);
    const probed = await cluster.flows();
    printResults(probed, options);
    printChanges(flows, probed);
    flows = probed;
    change = watcher.nextChange(signal);
  }
}

async function runDemo(options: DemoArguments, workDir: string, signal: AbortSignal): Promise<number> {
  const { datastore, hasStory, path } = options;
  let watcher = new ManifestWatcher(path);
  const source = hasStory ? "a copy of e2e/demo" : path;
  print(`Starting three Typhas, the manager and the agents, with ${source} in the ${datastore} datastore...`);
  const forwards = readForwards();
  const consoleDir = join(workDir, "console");
  if (forwards !== undefined) await buildConsole(consoleDir);
  const cluster = await DemoCluster.start({
    path,
    workDir,
    datastore,
    managerEnv: forwards === undefined ? {} : { MANAGER_CONSOLEDIR: consoleDir },
    hasKernel: HAS_KERNEL,
    simulatedNodes: hasStory ? SIMULATED_NODES : 0,
  });
  const run = async (): Promise<number> => {
    const { controlPlane } = cluster;
    if (forwards !== undefined) {
      const command = exportPortsCommand(forwards);
      if (command !== undefined) print(`A default port is in use. To point bulrushctl to the demo, run:\n  ${command}`);
      await listenInDemo(forwards.manager, () => ({ host: "127.0.0.1", port: controlPlane.manager.ports.admin }));
      await listenInDemo(forwards.typha, () => controlPlane.adminAddress());
    }
    await load(cluster, hasStory ? ADDED_POLICY : undefined);
    await cluster.waitForSync();
    await controlPlane.manager.waitUntilReady();
    if (hasStory) await showFanOut(cluster);
    else await watchLoad(cluster, "settled");

    const nextLine = options.once ? undefined : readLines();
    if (hasStory && nextLine !== undefined && process.stdin.isTTY) {
      // The second part would scroll the first off the screen.
      print("\nPress Enter to draft and enforce policies from observed traffic. Ctrl-C exits.");
      await sendTrafficUntil(nextLine(), cluster);
    }
    const test = async (): Promise<{ flows: ProbedFlow[]; isPassed: boolean }> => {
      // Edits count from here on. The draft has already been applied.
      if (hasStory) watcher = new ManifestWatcher(path);
      const flows = await cluster.flows();
      return { flows, isPassed: printResults(flows, options) };
    };
    const { flows, isPassed } = await (hasStory ? tellStory(cluster, path, test) : test());
    if (nextLine === undefined) return isPassed ? 0 : 1;
    if (forwards !== undefined) printOtherViews(forwards);
    return interact(cluster, watcher, flows, nextLine, options, signal);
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
    print(`The demo failed: ${messageOf(error)}`);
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
    print(`${options.error}\n\n${DEMO_HELP}`);
    return 2;
  }
  if (HAS_KERNEL) return runHere(options);
  const namespaceProblem = labProblem();
  const usageProblem =
    namespaceProblem !== undefined && options.datastore !== "file"
      ? `--datastore ${options.datastore} requires namespaces, which are not available (${namespaceProblem})`
      : checkDatastoreBinaries(options.datastore);
  if (usageProblem !== undefined) {
    print(usageProblem);
    return 2;
  }
  const stopRelay = options.once ? () => {} : await listenOnHost();
  try {
    if (namespaceProblem === undefined) return await runInsideLab();
    print(`Namespaces are not available (${namespaceProblem}).`);
    print("The Typhas and the manager will run, but no real agent or pod. The verdicts are computed, not probed.");
    return await runHere(options);
  } finally {
    stopRelay();
  }
}

process.exitCode = await main(process.argv.slice(2));
// Exit explicitly, because standard input and the sockets of a failed startup would keep the process alive.
process.stdout.write("", () => process.exit());
