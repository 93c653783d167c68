/**
 * Measures what the flow record costs an agent: `main.ts SIZE BUNDLE [--quick]`. Must run as root in new network, mount
 * and PID namespaces. Prints benchmark rows as JSON lines.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { podAddress } from "@bulrush/datastore/bench";
import type { FlowRecord } from "@bulrush/proto/flows";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { FirstArrival } from "../../harness/cluster/first-arrival.ts";
import { fetchFlows, fetchReadiness } from "../../harness/endpoints.ts";
import { MANAGER_HEALTH_PORT, MANAGER_PORT, managerEnv } from "../../harness/manager.ts";
import { launchManager } from "../../harness/launcher.ts";
import { addressOf, localPod, podWrite, timeToArrival } from "../processes/packets.ts";
import { BenchTestbed } from "../processes/testbed.ts";
import { admit, ingressPolicy, isolatedNamespace, NODE_ADDRESSES, type SizeName } from "../processes/workload.ts";
import type { Load } from "./connect.ts";

const size = process.argv[2] as SizeName;
const quick = process.argv.includes("--quick");

const PER_SECOND = 10_000;
const FLOOD_SECONDS = quick ? 10 : 60;
const LATENCY_SECONDS = quick ? 5 : 20;
const IDLE_ROUNDS = quick ? 1 : 3;
/** V8 returns the pages of the agent's startup within this time. */
const SETTLE_MS = 21_000;
/** How long to wait for the last repeats, which is a little more than `FlowLogsFlushInterval`. */
const UPLOAD_SECONDS = 330;
const PAUSE_MS = 250;
const PODS_PER_SIDE = 10;
const NAMESPACE = "flood";

const bundle = must(process.argv[3], "the bundle");
await using testbed = await BenchTestbed.start(size, bundle);
const [stack] = testbed.stacks;
const local = Array.from({ length: PODS_PER_SIDE }, (_, i) => {
  const pod = localPod(NAMESPACE, `local-${i}`);
  return { ...pod, node: 0, network: stack.addPod(pod) };
});
const remote = Array.from({ length: PODS_PER_SIDE }, (_, i) => {
  const pod = { namespace: NAMESPACE, name: `remote-${i}`, address: podAddress(2 * NODE_ADDRESSES - 1 - i) };
  return { ...pod, node: 1, network: stack.addRemotePod(pod) };
});
/** Each local pod is the client of half the remote pods, and the server of the others. */
const paths = local.flatMap((near, i) =>
  remote.map((far, j) => {
    const [client, server] = (i + j) % 2 === 0 ? [near, far] : [far, near];
    return { from: client.network.path, to: server.network.path, address: server.address };
  }),
);
await testbed.write([
  ...isolatedNamespace(NAMESPACE),
  ingressPolicy(NAMESPACE, "tcp", {}, [{ from: [{ podSelector: {} }], ports: [{ protocol: "TCP" }] }]),
  ...[...local, ...remote].map((pod) => podWrite(pod, pod.node)),
]);
await stack.start("typha");
// The agent looks for the manager beside Typha.
const manager = launchManager({
  bundle,
  logFile: join(tempDirectory(), "manager.log"),
  env: { ...managerEnv({ host: "127.0.0.1", port: stack.syncPort }, stack.tls), MANAGER_STATEDIR: tempDirectory() },
});
await using _ = { [Symbol.asyncDispose]: async () => void (await manager.stop()) };
await waitFor(
  "the manager is ready",
  async () => (await fetchReadiness(MANAGER_HEALTH_PORT)).ready,
  manager.whileRunning,
);

/** Each measurement has its own port, so that it does not see the connections of an earlier one. */
let nextPort = 8000;
const residentMb = (): number => stack.residentBytes("agent") / 1e6;

/** Opens `count` connections in another process, and returns the milliseconds that they took. */
async function connect(count: number, port = nextPort++): Promise<number> {
  const load: Load = { paths, port, count, perSecond: PER_SECOND };
  const script = join(import.meta.dirname, "connect.ts");
  return Number((await execa(process.execPath, [...process.execArgv, script, JSON.stringify(load)])).stdout);
}

const query = (): Promise<FlowRecord> => fetchFlows(MANAGER_PORT, { namespaces: [NAMESPACE] });

/** Sums the recorded connections to a port whose ends both have a name. */
async function readTotals(port: number) {
  const { flows, gaps } = await query();
  const named = flows.filter((flow) => flow.port === port && flow.source.namespace && flow.destination.namespace);
  const total = (field: "count" | "answered"): number => named.reduce((sum, flow) => sum + flow[field], 0);
  return { count: total("count"), answered: total("answered"), gaps };
}

/** Repeats a measurement, with pauses, until `work` has settled. */
async function during(work: Promise<unknown>, measure: () => number | Promise<number>): Promise<number[]> {
  const samples: number[] = [];
  const done = work.then(() => true);
  while (!(await Promise.race([done, sleep(PAUSE_MS, false)]))) samples.push(await measure());
  return samples;
}

/** Starts a new agent, and returns its RSS in MB once it has seen a few connections and is idle again. */
async function startAgent(isRecording: boolean): Promise<number> {
  testbed.progress(`starting an agent with recording ${isRecording ? "on" : "off"}`);
  const FELIX_FLOWLOGSLOCALREPORTER = isRecording ? "Enabled" : "Disabled";
  // The default StateDir of the testbed is in memory, which would hide the cost of writing.
  await stack.start("agent", { FELIX_FLOWLOGSLOCALREPORTER, FELIX_STATEDIR: tempDirectory() });
  await connect(PODS_PER_SIDE);
  await sleep(SETTLE_MS);
  return residentMb();
}

/** Returns the milliseconds from the write of a policy to the first datagram that it admits. */
async function timePolicyChange(): Promise<number> {
  const [client, server, port] = [must(local[0], "a client"), must(local[1], "a server"), nextPort++];
  const probe = new FirstArrival(client.network, server.network, addressOf(server), port);
  assert.ok(!(await probe.isOpen(2)), `Port ${port} is open without a policy`);
  const policy = ingressPolicy(NAMESPACE, "udp", {}, admit({ podSelector: {} }, port, "UDP"));
  return timeToArrival(probe, () => testbed.write([policy])).finally(() => probe.close());
}

async function measureFlood(isRecording: boolean) {
  await startAgent(isRecording);
  testbed.progress(`${PER_SECOND} connections per second for ${FLOOD_SECONDS} s`);
  const [port, startCpuMs] = [nextPort++, stack.cpuMs("agent")];
  const flood = connect(PER_SECOND * FLOOD_SECONDS, port);
  const peakMb = Math.max(...(await during(flood, residentMb)));
  const cpuMs = stack.cpuMs("agent") - startCpuMs;
  const seconds = (await flood) / 1000;

  testbed.progress("policy changes during a second flood");
  const second = connect(PER_SECOND * LATENCY_SECONDS);
  const [busyMb, policyMs] = await Promise.all([during(second, residentMb), during(second, timePolicyChange)]);
  // Dividing by the planned time keeps a generator that fell behind from lowering the share.
  return { port, peakMb, busyMb, seconds, cpuPercent: cpuMs / FLOOD_SECONDS / 10, policyMs };
}

function report(metric: string, unit: string, value: number, more: Pick<BenchRow, "floor" | "limit"> = {}): void {
  const parameters = { size, perSecond: PER_SECOND, seconds: FLOOD_SECONDS, pairs: paths.length };
  const exact = Number.isInteger(value) ? value : digits(value);
  const row: BenchRow = { bench: "flows", case: parameters, metric, value: exact, unit, ...more };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}

/** Reports a value with and without recording. `limit` applies to the difference. */
function compare(metric: string, unit: string, value: number, floor: number, limit?: number): void {
  report(metric, unit, value, { floor: digits(floor) });
  if (limit !== undefined) report(`${metric}, increase`, unit, value - floor, { limit });
}

const idle: { on: number[]; off: number[] } = { on: [], off: [] };
for (let round = 0; round < IDLE_ROUNDS; round++) {
  idle.off.push(await startAgent(false));
  idle.on.push(await startAgent(true));
}
const on = await measureFlood(true);
const opened = PER_SECOND * FLOOD_SECONDS;
let recorded = await readTotals(on.port);
for (let waited = 0; recorded.answered < opened && waited < UPLOAD_SECONDS; waited++) {
  await sleep(1000);
  recorded = await readTotals(on.port);
}
const off = await measureFlood(false);

compare("connections opened per second", "", opened / on.seconds, opened / off.seconds);
compare("connections opened", "", opened, opened);
report("connections recorded with both names", "", recorded.count);
compare("agent CPU time", "% of a core", on.cpuPercent, off.cpuPercent, 15);
compare("agent peak RSS", "MB", on.peakMb, off.peakMb, 25);
compare("agent peak RSS with policy changes", "MB", Math.max(...on.busyMb), Math.max(...off.busyMb));
compare("agent RSS when idle", "MB", median(idle.on), median(idle.off), 8);
compare("policy change until enforced, median", "ms", median(on.policyMs), median(off.policyMs));
compare("policy change until enforced, maximum", "ms", Math.max(...on.policyMs), Math.max(...off.policyMs));
assert.ok(
  recorded.count === opened && recorded.answered === opened,
  `The record is inexact: ${JSON.stringify(recorded)}`,
);
