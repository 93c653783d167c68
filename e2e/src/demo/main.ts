import { mkdirSync } from "node:fs";
import { join, relative } from "node:path";
import { formatProblem } from "@bulrush/convert";
import { formatAddress } from "@bulrush/ip";
import { buildConsole } from "@bulrush/console";
import { ADMIN_PORT } from "../harness/lab/cluster.ts";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../harness/lab/enter.ts";
import { describeFlow } from "../harness/lab/matrix.ts";
import { LabSession, type RefreshResult, type ProbedFlow } from "../harness/lab/session.ts";
import { DEMO_HELP, type DemoArguments, parseDemoArguments } from "./arguments.ts";
import { consoleUrl, startLabRelay, startHostRelay } from "./console-forward.ts";
import { ManifestSource } from "./manifest-source.ts";
import { openStore, checkDatastoreBinaries } from "./open-store.ts";
import { flowsAsJson, renderTable } from "./table.ts";

/**
 * Runs the demo cluster for `npm start`.
 * ```
 *  start -> create namespaces -> wait for acks -> probe and explain flows -> print table ── --once ──> exit
 *                  ^                                                              │
 *                  └────────────────────── a manifest changed ────────────────────┘
 * ```
 */
const WORK_DIR = "/run/bulrush";

function progress(text: string): void {
  process.stderr.write(`${text}\n`);
}

function printCluster({ plan, manifests, problems }: RefreshResult): void {
  for (const problem of manifests.problems) progress(`  ! ${formatProblem(problem)}`);
  for (const problem of problems) progress(`  ! ${problem}`);
  for (const { pod, reason } of plan.skipped) progress(`  Skipping ${pod}: ${reason}`);
  const hosts = plan.hosts.map((host) => `${host.name} (${host.addresses.map(formatAddress).join(", ")})`);
  progress(`${plan.pods.length} pods on ${hosts.join(" and ")}`);
}

/** Prints the connectivity table and a summary. Returns the number of flows whose result differs from `explain`. */
function printResults(flows: readonly ProbedFlow[], options: DemoArguments): number {
  const mismatches = flows.filter((flow) => flow.connects !== flow.explained);
  if (options.json) process.stdout.write(`${flowsAsJson(flows)}\n`);
  else if (flows.length > 0) process.stdout.write(`\n${renderTable(flows, { color: process.stdout.isTTY })}\n\n`);
  const allowed = flows.filter((flow) => flow.connects).length;
  progress(
    `${flows.length} flows tested: ${allowed} allowed, ${flows.length - allowed} denied; ${flows.length - mismatches.length} match explain`,
  );
  for (const flow of mismatches)
    progress(
      `  ! ${describeFlow(flow)} ${flow.connects ? "connects" : "does not connect"}, but explain reports: ${flow.reason}`,
    );
  return mismatches.length;
}

function printChanges(before: readonly ProbedFlow[], after: readonly ProbedFlow[]): void {
  const old = new Map(before.map((flow) => [describeFlow(flow), flow.connects]));
  for (const flow of after) {
    const name = describeFlow(flow);
    if (old.get(name) !== undefined && old.get(name) !== flow.connects)
      progress(`  ${name} ${flow.connects ? "now connects" : "no longer connects"}: ${flow.reason}`);
  }
}

/** Prints the console URL and an example link that explains a denied flow. */
function printConsoleLinks(url: string, flows: readonly ProbedFlow[]): void {
  progress(`Typha console: ${url}`);
  const denied = flows.find(({ connects }) => !connects);
  if (denied === undefined) return;
  const query = new URLSearchParams({
    from: denied.from.name,
    to: denied.to.name,
    protocol: denied.protocol,
    port: String(denied.port),
  });
  progress(`  why ${describeFlow(denied)} does not connect: ${url}#/explain?${query.toString()}`);
}

async function runDemo(options: DemoArguments, signal: AbortSignal): Promise<number> {
  mkdirSync(WORK_DIR, { recursive: true });
  const source = new ManifestSource(options.path, WORK_DIR);
  const startedMs = performance.now();
  progress(`Reading ${options.isSample ? relative(process.cwd(), options.path) || options.path : options.path}`);
  const url = consoleUrl();
  const consoleDir = join(WORK_DIR, "console");
  if (url !== undefined) {
    await buildConsole(consoleDir);
    startLabRelay(ADMIN_PORT);
  }
  const session = await LabSession.start({
    workDir: WORK_DIR,
    manifestDir: source.directory,
    ...(url !== undefined && { typhaEnv: { TYPHA_CONSOLEDIR: consoleDir } }),
    openStore: () => openStore(options.datastore, source.directory),
  });
  if (options.datastore !== "file") progress(`Started the ${options.datastore} datastore; loading the manifests`);
  try {
    printCluster(await session.refresh());
    progress(`Programmed all nodes in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
    let flows = await session.probeAll();
    const mismatches = printResults(flows, options);
    if (options.once) return mismatches === 0 ? 0 : 1;
    if (url !== undefined) printConsoleLinks(url, flows);
    for (;;) {
      progress(`Edit a file under ${options.path} and save it. Press Ctrl-C to exit.`);
      const savedMs = await source.nextChange(signal);
      const refreshed = await session.refresh();
      printCluster(refreshed);
      progress(`Applied the change on all nodes in ${Math.max(0, Math.round(refreshed.appliedAtMs - savedMs))} ms`);
      const next = await session.probeAll();
      printResults(next, options);
      printChanges(flows, next);
      flows = next;
    }
  } catch (error) {
    if (signal.aborted) return 0;
    throw error;
  } finally {
    await session.stop();
  }
}

const options = parseDemoArguments(process.argv.slice(2));
if (options === "help") {
  process.stdout.write(DEMO_HELP);
} else if ("error" in options) {
  process.stderr.write(`${options.error}\n\n${DEMO_HELP}`);
  process.exitCode = 2;
} else if (checkDatastoreBinaries(options.datastore) !== undefined) {
  process.stderr.write(`${checkDatastoreBinaries(options.datastore)}\n`);
  process.exitCode = 2;
} else if (isInsideLab()) {
  prepareLab();
  try {
    process.exitCode = await runDemo(options, labSignal());
  } catch (error) {
    progress(`The demo failed: ${(error as Error).message}`);
    process.exitCode = 1;
  }
  // Exit explicitly, because sockets left open by a failed startup would keep the process alive.
  process.exit();
} else {
  const stopRelay = options.once ? () => {} : await startHostRelay();
  process.exitCode = await runInsideLab();
  stopRelay();
}
