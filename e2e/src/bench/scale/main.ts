/**
 * Measures one cluster size: `main.ts SIZE BUNDLE [--quick]`. Must run as root in new network, mount and PID
 * namespaces. Prints benchmark rows as JSON lines.
 */
import { join } from "node:path";
import { seededRandom } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { REPOSITORY } from "../../harness/paths.ts";
import { Program } from "../../harness/program.ts";
import { SERVER_NAME } from "../../harness/tls.ts";
import type { LoadSummary } from "../../load/load-summary.ts";
import { cpuMsOf, machineCpuMs, ROLES } from "../processes/stack.ts";
import { CHURN_GROUP, churnOrder, paced, Testbed } from "../processes/testbed.ts";
import { countsOf, type Pod, type SizeName, SIZES } from "../processes/workload.ts";
import { KernelLatency } from "./kernel-latency.ts";

const size = process.argv[2] as SizeName;
const quick = process.argv.includes("--quick");

/** The load is the same at every size, so that the results differ only by the size of the cluster. */
const CLIENTS = 250;
const EVENTS_PER_SECOND = 100;
/**
 * At full scale, under 1% of the pods are in the node's sets. Choosing these more often gives enough latency samples.
 */
const EVENTS_PER_SAMPLE = 10;
/** Keeps the deletion and the recreation of a pod in order. */
const MAX_WRITES_IN_FLIGHT = CHURN_GROUP;
const WARM_UP_SECONDS = quick ? 2 : 10;
const CHURN_SECONDS = quick ? 5 : size === "full" ? 100 : 50;
const WAIT = { timeoutMs: 300_000, intervalMs: 200 } as const;

/** The upper bounds at full scale. */
const TARGETS: Readonly<Record<string, number>> = { "agent RSS": 250, "typha RSS": 700, "write to kernel, p99": 250 };

function report(metric: string, unit: string, value: number): void {
  const limit = size === "full" ? TARGETS[metric] : undefined;
  const parameters = { size, ...countsOf(SIZES[size]), clients: CLIENTS, eventsPerSecond: EVENTS_PER_SECOND };
  const row: BenchRow = {
    bench: "scale",
    case: parameters,
    metric,
    value: digits(value),
    unit,
    ...(limit && { limit }),
  };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}

/**
 * Connects all clients but the agent. They stand for other machines, so they run in the idle scheduling class and yield
 * the cores at once to the measured processes.
 */
async function startLightClients(): Promise<Program> {
  const count = CLIENTS - 1;
  testbed.progress(`connecting ${count} more clients`);
  const { caFile, certFile, keyFile } = stack.tls.client;
  const args = [
    ["--idle", "0", process.execPath, "--conditions=bulrush-source", join(REPOSITORY, "e2e/src/load/main.ts")],
    [`--server=127.0.0.1:${stack.syncPort}`, `--clients=${count}`, "--dial-rate=50", "--seconds=3600", "--json"],
    [`--ca=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`, `--server-cn=${SERVER_NAME}`],
  ].flat();
  const program = new Program("chrt", { args, logFile: "/run/light-clients.log" });
  await waitFor("all clients are in sync", () => program.logTail(1).includes(`${count} of ${count} in sync`), {
    ...program.whileRunning,
    ...WAIT,
  });
  return program;
}

/**
 * Writes full pod events and waits until the kernel has followed. Calls `everySecond` meanwhile. Returns their rate.
 */
async function churn(seconds: number, everySecond = (): void => {}): Promise<number> {
  const startMs = performance.now();
  const inFlight: Promise<void>[] = [];
  for await (const event of paced(seconds * EVENTS_PER_SECOND, EVENTS_PER_SECOND)) {
    if (event % EVENTS_PER_SECOND === 0) everySecond();
    if (event % (10 * EVENTS_PER_SECOND) === 0) testbed.progress(`churn, ${event / EVENTS_PER_SECOND} of ${seconds} s`);
    // Evenly spaced samples would always meet the dataplane's rate limit in the same phase.
    const isSample = random() < 1 / EVENTS_PER_SAMPLE;
    const pod: Pod = (isSample ? sampled : unsampled).next().value;
    // A second change would cancel one that is still on its way.
    if (latency.pending.includes(pod.address))
      await waitFor(`the kernel has followed ${pod.address}`, () => !latency.pending.includes(pod.address), WAIT);
    const writes = workload.toggle(pod);
    if (isSample) latency.expect(pod.address, writes[0]?.[1] !== undefined);
    // A slow write must not delay the next ones, or the load would drop whenever the machine is busy.
    inFlight.push(testbed.write(writes));
    if (inFlight.length >= MAX_WRITES_IN_FLIGHT) await inFlight.shift();
  }
  await Promise.all(inFlight);
  const rate = (seconds * EVENTS_PER_SECOND * 1000) / (performance.now() - startMs);
  await waitFor("the kernel has followed the churn", () => latency.pending.length === 0, WAIT);
  return rate;
}

await using testbed = await Testbed.start(size, process.argv[3] ?? "");
const { kube, workload } = testbed;
const [stack] = testbed.stacks;
const remote = workload.pods.filter(({ node }) => node !== 0);
const random = seededRandom(1);
// Every local pod admits the first namespace.
const sampled = churnOrder(remote.filter(({ namespace }) => namespace === "team-0"));
const unsampled = churnOrder(remote.filter(({ namespace }) => namespace !== "team-0"));

for (const role of ROLES) {
  testbed.progress(`starting the ${role}`);
  const startMs = performance.now();
  await stack.start(role);
  report(`${role} start time`, "s", (performance.now() - startMs) / 1000);
  report(`${role} start CPU`, "s", stack.cpuMs(role) / 1000);
}
const lightClients = await startLightClients();
await using latency = new KernelLatency(stack.host);

testbed.progress("warming up");
await churn(WARM_UP_SECONDS);
latency.samples.length = 0;

const cpuClocks = Object.entries({
  typha: () => stack.cpuMs("typha"),
  agent: () => stack.cpuMs("agent"),
  "API server and etcd": () => cpuMsOf(kube.apiserver.pid) + cpuMsOf(kube.etcd.daemon.pid),
  machine: machineCpuMs,
}).map(([name, read]) => ({ name, read, beforeMs: read() }));
const resident = { typha: [] as number[], agent: [] as number[] };
const startMs = performance.now();
const rate = await churn(CHURN_SECONDS, () => {
  for (const role of ROLES) resident[role].push(stack.residentBytes(role));
});
const elapsedMs = performance.now() - startMs;

for (const { name, read, beforeMs } of cpuClocks) report(`${name} CPU`, "cores", (read() - beforeMs) / elapsedMs);
for (const role of ROLES) {
  report(`${role} RSS`, "MB", median(resident[role].slice(CHURN_SECONDS / 2)) / 1e6);
  report(`${role} peak RSS`, "MB", stack.residentBytes(role, "VmHWM") / 1e6);
}
report("write to kernel, p50", "ms", quantile(latency.samples, 0.5));
report("write to kernel, p99", "ms", quantile(latency.samples, 0.99));
report("latency samples", "", latency.samples.length);
report("events written", "per s", rate);

if ((await lightClients.stop("SIGINT")) !== 0) throw new Error(`The light clients failed:\n${lightClients.logTail()}`);
const { disconnects } = lightClients.log().at(-1) as unknown as LoadSummary;
report(
  "client disconnects",
  "",
  Object.values(disconnects).reduce((sum, count) => sum + count, 0),
);
