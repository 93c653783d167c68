/**
 * Measures one cluster size: `main.ts SIZE BUNDLE [--quick]`. Must run as root in new network, mount and PID
 * namespaces. Prints benchmark rows as JSON lines.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { CLIENTS, startLightClients, TimedChurn } from "./fan-out.ts";
import { KernelLatency } from "./kernel-latency.ts";
import { measureConnections, measurePodAdmission, measurePolicyLatency } from "./packets.ts";
import { countBytesFrom, cpuMsOf, type Role, ROLES, type Stack } from "./stack.ts";
import { CHURN_GROUP, churnOrder, paced, Testbed } from "./testbed.ts";

const size = process.argv[2] as "small" | "large";
const quick = process.argv.includes("--quick");

/** A garbage collection in the API server can double its CPU time for one start. Only the large cluster's are published. */
const STARTS = quick || size === "small" ? 1 : 5;
const EVENTS_PER_SECOND = 50;
const CHURN_EVENTS = 2 * CHURN_GROUP * (quick ? 4 : 16);
const IDLE_SECONDS = quick ? 5 : 30;
/** Gives about 200 latency samples. */
const FAN_OUT_SECONDS = quick ? 5 : 40;
const WARM_UP_SECONDS = quick ? 1 : 5;
const LATENCY_SAMPLES = quick ? 3 : 15;

/** Returns the limit that keeps a ratio from regressing, with an allowance for noise. */
const noWorseThan = (ratio: number): number => digits(1.15 * ratio);

/** The upper bounds on the ratio of Bulrush to Calico. */
const TARGETS: Readonly<Record<typeof size, Readonly<Record<string, number>>>> = {
  small: {
    "agent RSS": noWorseThan(1.25),
    "typha RSS": 1.65,
    "CPU per new connection, 10 policies": noWorseThan(0.93),
    "CPU per new connection, 1,000 policies": noWorseThan(0.74),
  },
  large: {
    "agent RSS": 0.8,
    "agent start CPU": 0.6,
    "agent CPU per pod event": 0.3,
    "snapshot bytes": 0.05,
    "typha CPU per pod event, 250 clients": 0.55,
    "typha idle CPU": 2,
    "typha RSS": 0.91,
    "typha start CPU": 2.05,
    "agent CPU per full event": noWorseThan(0.25),
    "agent idle CPU": noWorseThan(0.8),
    "bytes per pod event": noWorseThan(0.74),
    "bytes per full event": noWorseThan(0.044),
    "typha CPU per pod event": noWorseThan(1.59),
    "typha CPU per full event": noWorseThan(1),
    "API server CPU per typha start": noWorseThan(1.65),
    "API server bytes per typha start": noWorseThan(1),
    "policy created to enforced": noWorseThan(0.27),
  },
};

/** Prints one row. `values` has Bulrush's result, and then Calico's if it runs. */
function report(metric: string, unit: string, [value = Number.NaN, reference]: readonly number[]): void {
  const limit = TARGETS[size][metric];
  const comparison = reference !== undefined && {
    reference: digits(reference),
    ...(reference > 0 && { ratio: digits(value / reference) }),
    ...(limit && { limit }),
  };
  const row: BenchRow = { bench: "processes", case: { size }, metric, value: digits(value), unit, ...comparison };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}

/** Starts a process of each stack in turn. Reports the median of its CPU time and of the growth of each counter. */
async function measureStart(
  role: Role,
  counters: Record<string, readonly [unit: string, read: (stack: Stack) => number]>,
): Promise<void> {
  const rows = Object.entries(counters);
  const samples = new Map(stacks.map((stack) => [stack, [] as number[][]]));
  for (let round = 1; round <= STARTS; round++)
    for (const [stack, rounds] of samples) {
      testbed.progress(`starting ${stack.name}'s ${role} (${round} of ${STARTS})`);
      const before = rows.map(([, [, read]]) => read(stack));
      await stack.start(role);
      rounds.push([stack.cpuMs(role), ...rows.map(([, [, read]], i) => read(stack) - (before[i] ?? 0))]);
    }
  const column = (index: number): number[] =>
    [...samples.values()].map((rounds) => median(rounds.map((sample) => sample[index] ?? 0)));
  report(`${role} start CPU`, "ms", column(0));
  for (const [i, [metric, [unit]]] of rows.entries()) report(metric, unit, column(i + 1));
}

/** Runs `action` once for all stacks, and returns each stack's use of CPU time and bytes, divided by `count`. */
async function measure(count: number, action: () => Promise<void>): Promise<Record<Role | "bytes", number[]>> {
  const read = () =>
    stacks.map((stack) => ({ typha: stack.cpuMs("typha"), agent: stack.cpuMs("agent"), bytes: stack.syncBytes() }));
  const before = read();
  await action();
  const after = read();
  const usage = (key: Role | "bytes"): number[] =>
    after.map((sample, i) => (sample[key] - (before[i]?.[key] ?? 0)) / count);
  return { typha: usage("typha"), agent: usage("agent"), bytes: usage("bytes") };
}

/** Deletes and recreates a pod that the measured node admits, and waits until every kernel has followed. */
async function waitForKernels(): Promise<void> {
  for (const isPresent of [false, true]) {
    await testbed.write(workload.toggle(witness).slice(0, 1));
    for (const stack of stacks)
      await waitFor(`${stack.name} has followed the churn`, () => stack.hasInSet(witness.address) === isPresent, {
        timeoutMs: 120_000,
        intervalMs: 200,
      });
  }
}

/**
 * Deletes and recreates random remote pods at an even pace. A full event also rewrites the EndpointSlice and the IPAM
 * block. Returns the percentage of the events that changed a set on the measured node.
 */
async function churn(kind: "pod" | "full"): Promise<number> {
  testbed.progress(`${kind} events`);
  await using kernel = new KernelLatency(stacks[0].host);
  const pods = Array.from({ length: CHURN_EVENTS }, () => churned.next().value);
  for await (const i of paced(CHURN_EVENTS, EVENTS_PER_SECOND))
    await testbed.write(workload.toggle(must(pods[i], "a pod")).slice(0, kind === "pod" ? 1 : undefined));
  await waitForKernels();
  return kernel.percentSeen(pods);
}

type Measurement = readonly [metric: string, unit: string, value: number];

/**
 * Runs one stack alone with all clients. Measures Typha's CPU time and the latency on the same events, because
 * batching trades one for the other.
 */
async function measureFanOut(stack: Stack): Promise<Measurement[]> {
  for (const each of stacks) await each.stop();
  for (const role of ROLES) await stack.start(role);
  const stopLightClients = await startLightClients(testbed, stack);
  const bytesBefore = stack.syncBytes();
  const timed = new TimedChurn(testbed, stack, remote, EVENTS_PER_SECOND);
  await timed.run("pod", WARM_UP_SECONDS);
  const beforeMs = stack.cpuMs("typha");
  const { latencies, percentInScope } = await timed.run("pod", FAN_OUT_SECONDS);
  const cpuMs = (stack.cpuMs("typha") - beforeMs) / (FAN_OUT_SECONDS * EVENTS_PER_SECOND);
  const residentMiB = stack.residentBytes("typha") / 2 ** 20;
  const admissionMs = await measurePodAdmission(testbed, stack, LATENCY_SAMPLES);
  const { disconnects, bytes } = await stopLightClients();
  // Calico's clients decode nothing, so only their bytes show that they got Felix's stream. Felix's include headers.
  const agentBytes = stack.syncBytes() - bytesBefore;
  const received = `received ${Math.round(bytes)} bytes each, and the agent ${agentBytes}`;
  if (stack.name === "calico" && bytes < agentBytes / 2)
    throw new Error(`The light clients were not served: they ${received}`);
  testbed.progress(`the light clients ${received}`);
  return [
    ["typha CPU per pod event", "ms", cpuMs],
    ["write to kernel, p50", "ms", quantile(latencies, 0.5)],
    ["write to kernel, p99", "ms", quantile(latencies, 0.99)],
    ["new pod to admitted", "ms", admissionMs],
    ["typha RSS", "MiB", residentMiB],
    ["pod events in scope", "%", percentInScope],
    ["client disconnects", "", disconnects],
  ];
}

await using testbed = await Testbed.start(size, process.argv[3] ?? "", { calico: process.env["BULRUSH_CALICO_BIN"] });
const { kube, workload, stacks } = testbed;
const remote = workload.pods.filter(({ node }) => node !== 0);
const witness = must(
  remote.find(({ namespace }) => namespace === workload.admittedNamespace),
  "a remote pod that the node admits",
);
const churned = churnOrder(remote.filter((pod) => pod !== witness));

const apiBytes = countBytesFrom(kube.port);
await measureStart("typha", {
  "API server CPU per typha start": ["ms", () => cpuMsOf(kube.apiserver.pid)],
  "API server bytes per typha start": ["B", apiBytes],
});
await measureStart("agent", { "snapshot bytes": ["B", (stack) => stack.syncBytes()] });
testbed.progress("warming up");
await churn("full");
for (const kind of ["pod", "full"] as const) {
  const { typha, agent, bytes } = await measure(CHURN_EVENTS, async () =>
    report(`${kind} events in scope`, "%", [await churn(kind)]),
  );
  report(`typha CPU per ${kind} event`, "ms", typha);
  report(`agent CPU per ${kind} event`, "ms", agent);
  report(`bytes per ${kind} event`, "B", bytes);
}
testbed.progress("idle");
// An idle Typha uses only a few clock ticks. The agents need `cpuMs`, which includes Felix's child processes.
const typhaBeforeMs = stacks.map((stack) => stack.threadCpuMs("typha"));
const idle = await measure(IDLE_SECONDS, () => sleep(IDLE_SECONDS * 1000));
idle.typha = stacks.map((stack, i) => (stack.threadCpuMs("typha") - (typhaBeforeMs[i] ?? 0)) / IDLE_SECONDS);
for (const role of ROLES) {
  report(`${role} idle CPU`, "ms/s", idle[role]);
  report(
    `${role} RSS`,
    "MiB",
    stacks.map((stack) => stack.residentBytes(role) / 2 ** 20),
  );
}

// These measurements add pods and policies, so they come last.
report("policy created to enforced", "ms", await measurePolicyLatency(testbed, LATENCY_SAMPLES));
if (size === "small")
  for (const [policies, values] of await measureConnections(testbed, [10, 1000], quick ? 5 : 45))
    report(`CPU per new connection, ${policies.toLocaleString("en-US")} policies`, "µs", values);

if (size === "large" || quick) {
  const results: Measurement[] = [];
  for (const stack of stacks) results.push(...(await measureFanOut(stack)));
  for (const [metric, rows] of Map.groupBy(results, ([name]) => name))
    report(
      `${metric}, ${CLIENTS} clients`,
      rows[0]?.[1] ?? "",
      rows.map(([, , value]) => value),
    );
}
