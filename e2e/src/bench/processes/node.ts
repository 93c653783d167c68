/**
 * Measures what connections and local pods cost an agent beside another network plugin: `node.ts SIZE BUNDLE MIX
 * [--quick]`. Must run as root in new network, mount and PID namespaces. Prints benchmark rows as JSON lines.
 */
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { cniResultsOf, LocalPods } from "./local-pods.ts";
import type { MixName } from "./mixes.ts";
import { type Load, PodTraffic } from "./pod-traffic.ts";
import {
  compare,
  compareWithEarlier,
  MIB,
  printRow,
  startSideBySide,
  trackConnections,
  type Values,
  waitForPolicyStatus,
} from "./side-by-side.ts";
import { paced } from "./testbed.ts";
import { nodeWithPodCidr, type SizeName } from "./workload.ts";

const size = process.argv[2] as SizeName;
const mix = process.argv[4] as MixName;
const quick = process.argv.includes("--quick");

const REPEATS: Load = { seconds: quick ? 5 : 60, perSecond: 1000, flows: 300 };
const WARM_UP: Load = { ...REPEATS, seconds: quick ? 2 : 15 };
const NEW_FLOW_SECONDS = quick ? 3 : 20;
const SINGLE_PODS = quick ? 1 : 5;
const ROLLOUT_PODS = quick ? 4 : 20;
/** Covers the work that an agent defers after a pod's last event. */
const AFTERMATH_MS = 6000;

/** The upper bounds on the ratios. `connection` and `pods` are against the earlier release. */
const TARGETS = { repeats: 0.5, kernel: 1.2, connection: 1.15, pods: 0.65 } as const;

const parameters = { size, mix, name: "node" };

function report(metric: string, unit: string, values: Values, limit?: number): void {
  printRow({ case: parameters, metric: `${metric}, working node`, unit, ...compare(values, { limit }) });
}

const phase = (name: string, action: () => Promise<unknown>): Promise<void> =>
  testbed.phase(name, action, (metric) => report(metric, "", [1]));

/** Returns each agent's CPU time during `action` in milliseconds, divided by `count`. */
async function agentCpuMs(count: number, action: () => Promise<unknown>): Promise<Values> {
  const before = stacks.map((stack) => stack.cpuMs("agent"));
  await action();
  return stacks.map((stack, i) => (stack.cpuMs("agent") - (before[i] ?? 0)) / count);
}

async function measureRepeats(): Promise<void> {
  await traffic.run(WARM_UP);
  let microseconds: Values = [];
  const cpu = await agentCpuMs(REPEATS.seconds, async () => (microseconds = await traffic.run(REPEATS)));
  report("agent CPU at 1,000 connections per second over 300 flows", "ms/s", cpu, TARGETS.repeats);
  const name = "CPU per connection in the sender and the kernel";
  report(name, "µs", microseconds, TARGETS.kernel);
  printRow({
    case: parameters,
    unit: "µs",
    ...compareWithEarlier(name, "working node", microseconds, TARGETS.connection),
  });
}

async function measureNewFlows(): Promise<void> {
  const { perSecond } = REPEATS;
  const load = { seconds: NEW_FLOW_SECONDS, perSecond, flows: NEW_FLOW_SECONDS * perSecond };
  const cpu = await agentCpuMs(load.seconds, () => traffic.run(load));
  report("agent CPU at 1,000 new flows per second", "ms/s", cpu);
}

async function replaceSingly(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await pods.replace();
    await sleep(AFTERMATH_MS);
  }
}

async function rollOut(): Promise<void> {
  const replacements: Promise<void>[] = [];
  for await (const _ of paced(ROLLOUT_PODS, 1)) replacements.push(pods.replace());
  await Promise.all(replacements);
  await sleep(AFTERMATH_MS);
}

async function measurePods(): Promise<void> {
  for (const stack of stacks) trackConnections(stack);
  await replaceSingly(1);
  const single = await agentCpuMs(SINGLE_PODS, () => replaceSingly(SINGLE_PODS));
  const rollout = await agentCpuMs(ROLLOUT_PODS, rollOut);
  // An agent that has stopped following its pods would look cheap.
  await traffic.run({ ...REPEATS, seconds: 1 });
  for (const [name, values] of [
    ["agent CPU per replaced pod", single],
    ["agent CPU per pod in a rollout", rollout],
  ] as const) {
    report(name, "ms", values);
    printRow({ case: parameters, unit: "ms", ...compareWithEarlier(name, "working node", values, TARGETS.pods) });
  }
  const privateMiB = stacks.map((stack) => stack.residentBytes("agent", "RssAnon") / MIB);
  report("agent private memory afterward", "MiB", privateMiB);
}

await using testbed = await startSideBySide(size, process.argv[3] ?? "", mix);
const { workload, stacks } = testbed;
const nodes = Array.from({ length: workload.size.nodes }, (_, node) => nodeWithPodCidr(node));
await testbed.write([...workload.withoutIpam(), ...nodes]);
for (const stack of stacks) {
  stack.host.run(() => writeFileSync("/proc/sys/net/ipv4/ip_forward", "1"));
  stack.ip([`route add default via ${stack.typhaHost}`]);
  if (stack.name !== "calico") stack.configure("agent", { FELIX_CNIRESULTDIR: cniResultsOf(stack) });
}
const pods = new LocalPods(testbed, "plugin");
const traffic = new PodTraffic(testbed, pods);
await testbed.startAll();
await traffic.start();
await waitForPolicyStatus(testbed);

await phase("repeated connections", measureRepeats);
await phase("local pods", measurePods);
// This comes last, because the agents upload the new flows afterward.
await phase("new flows", measureNewFlows);
