/**
 * Measures starts, single events, latency and fan-out: `operations.ts SIZE BUNDLE MIX [--quick]`. Must run as root in
 * new network, mount and PID namespaces. Prints benchmark rows as JSON lines.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { digits, median, quantile } from "@bulrush/testkit/bench";
import { acceptsLightClients, CLIENTS, LightClients, otherNodes, TimedChurn } from "./fan-out.ts";
import { KernelLatency } from "./kernel-latency.ts";
import { writeStatusReports } from "./live-cluster.ts";
import type { MixName } from "./mixes.ts";
import { measureConnections, measurePodAdmission, measurePolicyEdits } from "./packets.ts";
import {
  compare,
  compareWithEarlier,
  MIB,
  printRow,
  startSideBySide,
  type Values,
  waitForKernels,
  waitForPolicyStatus,
} from "./side-by-side.ts";
import { countBytesFrom, cpuMsOf, type Role, type Stack } from "./stack.ts";
import { CHURN_GROUP, churnOrder, paced } from "./testbed.ts";

const size = process.argv[2] as "small" | "large";
const mix = process.argv[4] as MixName;
const quick = process.argv.includes("--quick");
/** Other mixes leave out the measurements that hardly depend on the mix. */
const isUniform = mix === "uniform";

/** A garbage collection in the API server can double its CPU time for one start. */
const STARTS = quick ? 1 : 3;
/** Typha collects garbage once it is in sync, which belongs to its start. */
const AFTER_START_MS = 1500;
const EVENTS_PER_SECOND = 50;
const CHURN_EVENTS = 2 * CHURN_GROUP * (quick ? 2 : 16);
/** V8 compiles and collects in the background for about half a minute after a busy period. */
const SETTLE_SECONDS = quick ? 1 : 30;
/** Includes the refreshes that run every 90 s. */
const WINDOW_SECONDS = quick ? 5 : 100;
/** Gives about 200 latency samples. */
const FAN_OUT_SECONDS = quick ? 5 : 40;
const WARM_UP_SECONDS = quick ? 1 : 5;
const LATENCY_SAMPLES = quick ? 3 : 15;
const STATUS_REPORTS_PER_SECOND = 20;
const STATUS_REPORT_SECONDS = quick ? 2 : 5;
/** Warms up the compiler, and outlasts the address notices of the earlier events, which Typha sends every 10 s. */
const STATUS_WARM_UP_SECONDS = quick ? 2 : 15;
/** Background work, such as a full garbage collection, can cost more than all the reports of one round. */
const STATUS_REPORT_ROUNDS = quick ? 1 : 3;

/** Returns the limit that keeps a ratio from regressing, with an allowance for noise. */
const noWorseThan = (ratio: number): number => digits(1.15 * ratio);

/** The upper bounds on the ratio of Bulrush to Calico. */
const TARGETS: Readonly<Record<typeof size, Readonly<Record<string, number>>>> = {
  small: {
    "snapshot bytes": 1,
    "bytes per full event": 1,
    "CPU per new connection, 10 policies": noWorseThan(0.93),
    "CPU per new connection, 1,000 policies": noWorseThan(0.74),
  },
  large: {
    "snapshot bytes": 0.05,
    "write to kernel, p50, 250 clients": 1,
    "new pod to admitted, 250 clients": 1,
    "agent idle CPU": noWorseThan(0.8),
    "bytes per pod event": noWorseThan(0.74),
    "bytes per full event": noWorseThan(0.044),
    "API server CPU per typha start": noWorseThan(1.65),
    "API server bytes per typha start": noWorseThan(1),
  },
};

/** The upper bounds that apply to the large cluster in every mix. */
const TYPHA_TARGETS: Readonly<Record<string, number>> = {
  "typha start CPU": 1,
  "typha CPU per pod event": 1.5,
  "typha CPU per new client, 250 clients": 1,
  "typha CPU per pod event, 250 clients": 0.45,
};

/** The upper bounds on Bulrush's own results. */
const VALUE_TARGETS: Readonly<Record<string, number>> = {
  "typha CPU per status report, 250 clients": 3,
  "updates sent for status reports, 250 clients": 0,
};

/** The upper bounds on the ratio of Bulrush to its earlier release. */
const EARLIER_TARGETS = { smallPacket: 1.1, newConnection: 1.15, policyEdit: 1 } as const;

function report(metric: string, unit: string, values: Values): void {
  const typhaLimit = size === "large" ? TYPHA_TARGETS[metric] : undefined;
  const limit = typhaLimit ?? (isUniform ? TARGETS[size][metric] : undefined);
  const targets = { limit, valueLimit: VALUE_TARGETS[metric] };
  printRow({ case: { size, mix, name: "operations" }, metric, unit, ...compare(values, targets) });
}

function reportAgainstEarlier(name: string, condition: string, unit: string, values: Values, limit: number): void {
  printRow({ case: { size, mix, name: "operations" }, unit, ...compareWithEarlier(name, condition, values, limit) });
}

const phase = (name: string, action: () => Promise<unknown>): Promise<void> =>
  testbed.phase(name, action, (metric) => report(metric, "", [1]));

/** Starts a process of each stack in turn. Reports the median of its CPU time and of the growth of each counter. */
async function measureStart(
  role: Role,
  counters: Record<string, readonly [unit: string, read: (stack: Stack) => number]>,
  starts = STARTS,
): Promise<void> {
  const rows = Object.entries(counters);
  const samples = new Map(testbed.stacksWith(role).map((stack) => [stack, [] as number[][]]));
  for (let round = 1; round <= starts; round++)
    for (const [stack, rounds] of samples) {
      testbed.progress(`starting ${stack.name}'s ${role} (${round} of ${starts})`);
      const before = rows.map(([, [, read]]) => read(stack));
      await stack.start(role);
      if (role === "typha") await sleep(AFTER_START_MS);
      rounds.push([stack.cpuMs(role), ...rows.map(([, [, read]], i) => read(stack) - (before[i] ?? 0))]);
    }
  const column = (index: number): number[] =>
    [...samples.values()].map((rounds) => median(rounds.map((sample) => sample[index] ?? 0)));
  report(`${role} start CPU`, "ms", column(0));
  for (const [i, [metric, [unit]]] of rows.entries()) report(metric, unit, column(i + 1));
}

/** Runs `action` once for all stacks. Returns each role's CPU time in milliseconds, by stack, divided by `count`. */
async function measureCpu(count: number, action: () => Promise<unknown>): Promise<Map<Role, number[]>> {
  // An idle Typha uses only a few clock ticks. The agents need `cpuMs`, which includes Felix's child processes.
  const read = (role: Role): number[] =>
    testbed.stacksWith(role).map((stack) => (role === "typha" ? stack.threadCpuMs(role) : stack.cpuMs(role)));
  const before = roles.map((role) => [role, read(role)] as const);
  await action();
  return new Map(before.map(([role, start]) => [role, read(role).map((ms, i) => (ms - (start[i] ?? 0)) / count)]));
}

/** Returns the CPU time that a stack's Typha uses during `action`. */
async function typhaCpuMs(stack: Stack, action: () => Promise<unknown>): Promise<number> {
  const beforeMs = stack.threadCpuMs("typha");
  await action();
  return stack.threadCpuMs("typha") - beforeMs;
}

function reportMemory(role: Role, metric: string, field?: "VmHWM" | "RssAnon"): void {
  const values = testbed.stacksWith(role).map((stack) => stack.residentBytes(role, field) / MIB);
  report(`${role} ${metric}`, "MiB", values);
}

/**
 * Changes random remote pods at an even pace. A pod event deletes or recreates one, and a full event also rewrites its
 * EndpointSlice and IPAM block. Returns the percentage of the events that changed a set on the measured node.
 */
async function churn(kind: "no-op" | "pod" | "full"): Promise<number> {
  await using kernel = new KernelLatency(stacks[0].host);
  const pods = Array.from({ length: CHURN_EVENTS }, () => churned.next().value);
  for await (const i of paced(CHURN_EVENTS, EVENTS_PER_SECOND)) {
    const pod = must(pods[i], "a pod");
    const writes = kind === "no-op" ? [workload.touch(pod, i)] : workload.toggle(pod);
    await testbed.write(writes.slice(0, kind === "pod" ? 1 : undefined));
  }
  await waitForKernels(testbed, witness);
  return kernel.percentSeen(pods);
}

async function measureChurn(kind: "no-op" | "pod" | "full"): Promise<void> {
  const before = stacks.map((stack) => stack.syncBytes());
  let percent = 0;
  const cpu = await measureCpu(CHURN_EVENTS, async () => (percent = await churn(kind)));
  for (const [role, values] of cpu) report(`${role} CPU per ${kind} event`, "ms", values);
  if (kind === "no-op") return;
  const bytes = stacks.map((stack, i) => (stack.syncBytes() - (before[i] ?? 0)) / CHURN_EVENTS);
  report(`bytes per ${kind} event`, "B", bytes);
  report(`${kind} events in scope`, "%", [percent]);
}

async function measureIdle(): Promise<void> {
  await sleep(SETTLE_SECONDS * 1000);
  const alone = await measureCpu(WINDOW_SECONDS, () => sleep(WINDOW_SECONDS * 1000));
  for (const [role, values] of alone) {
    report(`${role} idle CPU`, "ms/s", values);
    reportMemory(role, "RSS");
    reportMemory(role, "private memory", "RssAnon");
    reportMemory(role, "peak RSS", "VmHWM");
  }
}

type Measurement = readonly [metric: string, unit: string, value: number];

/** Measures what kubelets' status reports cost a Typha above an idle period of the same length. */
async function measureStatusReports(stack: Stack, clients: LightClients): Promise<Measurement[]> {
  const idle = (): Promise<void> => sleep(STATUS_REPORT_SECONDS * 1000);
  const write = (): Promise<void> => writeStatusReports(testbed, STATUS_REPORT_SECONDS, STATUS_REPORTS_PER_SECOND);
  await writeStatusReports(testbed, STATUS_WARM_UP_SECONDS, STATUS_REPORTS_PER_SECOND);
  await clients.run("wait");
  const addedMs: number[] = [];
  for (let round = 0; round < STATUS_REPORT_ROUNDS; round++) {
    const busyMs = await typhaCpuMs(stack, write);
    const idleMs = await typhaCpuMs(stack, idle);
    addedMs.push(busyMs - idleMs);
  }
  const { updates } = await clients.run("wait");
  const reports = STATUS_REPORT_SECONDS * STATUS_REPORTS_PER_SECOND;
  const cpu: Measurement = ["typha CPU per status report", "ms", median(addedMs) / reports];
  return stack.name === "calico" ? [cpu] : [cpu, ["updates sent for status reports", "", updates]];
}

/**
 * Runs one stack alone with all clients. Measures Typha's CPU time and the latency on the same events, because
 * batching trades one for the other.
 */
async function measureFanOut(stack: Stack): Promise<Measurement[]> {
  for (const each of stacks) await each.stop();
  for (const role of stack.roles) await stack.start(role);
  const others = otherNodes(testbed, CLIENTS - 1);
  await using clients = new LightClients(testbed, stack, others, "idle");
  const connectMs = await typhaCpuMs(stack, () => clients.run("connect"));
  const bytesBefore = stack.syncBytes();
  const timed = new TimedChurn(testbed, stack, remote, EVENTS_PER_SECOND);
  await timed.run("pod", WARM_UP_SECONDS);
  const beforeMs = stack.cpuMs("typha");
  const { latencies, percentInScope } = await timed.run("pod", FAN_OUT_SECONDS);
  const cpuMs = (stack.cpuMs("typha") - beforeMs) / (FAN_OUT_SECONDS * EVENTS_PER_SECOND);
  const residentMiB = stack.residentBytes("typha") / MIB;
  const admissionMs = await measurePodAdmission(testbed, stack, LATENCY_SAMPLES);
  const { disconnects, bytes } = await clients.run("wait");
  // Calico's clients decode nothing, so only their bytes show that they got Felix's stream. Felix's include headers.
  const agentBytes = stack.syncBytes() - bytesBefore;
  const received = `received ${Math.round(bytes)} bytes each, and the agent ${agentBytes}`;
  if (stack.name === "calico" && bytes < agentBytes / 2)
    throw new Error(`The light clients were not served: they ${received}`);
  testbed.progress(`the light clients ${received}`);
  return [
    ["typha CPU per new client", "ms", connectMs / others.length],
    ["typha CPU per pod event", "ms", cpuMs],
    ["write to kernel, p50", "ms", quantile(latencies, 0.5)],
    ["write to kernel, p99", "ms", quantile(latencies, 0.99)],
    ["new pod to admitted", "ms", admissionMs],
    ["typha RSS", "MiB", residentMiB],
    ["pod events in scope", "%", percentInScope],
    ["client disconnects", "", disconnects],
    ...(isUniform ? await measureStatusReports(stack, clients) : []),
  ];
}

await using testbed = await startSideBySide(size, process.argv[3] ?? "", mix);
const { kube, workload, stacks } = testbed;
const remote = workload.pods.filter(({ node }) => node !== 0);
const witness = workload.admittedPod();
const changeable = remote.filter((pod) => pod !== witness);
const churned = churnOrder(changeable);

const [{ roles }] = stacks;

await measureStart("typha", {
  "API server CPU per typha start": ["ms", () => cpuMsOf(kube.apiserver.pid)],
  "API server bytes per typha start": ["B", countBytesFrom(kube.port)],
});
await measureStart("agent", { "snapshot bytes": ["B", (stack) => stack.syncBytes()] }, isUniform ? STARTS : 1);
await measureStart("manager", {}, 1);
await phase("the warm-up", () => Promise.all([churn("full"), waitForPolicyStatus(testbed)]));

const kinds = isUniform ? (["no-op", "pod", "full"] as const) : (["pod"] as const);
for (const kind of kinds) await phase(`${kind} events`, () => measureChurn(kind));
if (isUniform) await phase("idle processes", measureIdle);

// These measurements add pods and policies, so they come last.

await phase("policy latency", async () => {
  const { agentCpuMs, latencyMs } = await measurePolicyEdits(testbed, LATENCY_SAMPLES);
  report("policy created to enforced", "ms", latencyMs);
  reportAgainstEarlier("policy created to enforced", "one at a time", "ms", latencyMs, EARLIER_TARGETS.policyEdit);
  reportAgainstEarlier("agent CPU per new policy", "one at a time", "ms", agentCpuMs, EARLIER_TARGETS.policyEdit);
});
if (size === "small")
  await phase("new connections", async () => {
    // The manager would write the status of 1,000 policies meanwhile.
    for (const stack of stacks) await stack.stop(["manager"]);
    const costs = await measureConnections(testbed, [10, 200, 1000], quick ? 5 : 45);
    for (const [count, { newConnection, smallPacket }] of costs) {
      const policies = `${count.toLocaleString("en-US")} policies`;
      report(`CPU per new connection, ${policies}`, "µs", newConnection);
      reportAgainstEarlier("CPU per new connection", policies, "µs", newConnection, EARLIER_TARGETS.newConnection);
      reportAgainstEarlier("CPU per small packet", policies, "µs", smallPacket, EARLIER_TARGETS.smallPacket);
    }
  });
if (size === "large" || quick)
  await phase("fan-out", async () => {
    const results: Measurement[][] = [];
    for (const stack of stacks) results.push(acceptsLightClients(stack) ? await measureFanOut(stack) : []);
    for (const [metric, unit] of must(results[0], "Bulrush's results")) {
      const values = results.map((measurements) => measurements.find(([name]) => name === metric)?.[2]);
      report(`${metric}, ${CLIENTS} clients`, unit, values);
    }
  });
