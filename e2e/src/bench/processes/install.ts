/**
 * Measures a default install whose node opens connections and replaces pods: `install.ts SIZE BUNDLE MIX [--quick]`. All stacks run in the same
 * windows. Must run as root in new network, mount and PID namespaces. Prints benchmark rows as JSON lines.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { median } from "@bulrush/testkit/bench";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { addReplicas } from "./chart-settings.ts";
import { acceptsLightClients, LightClients, otherNodes } from "./fan-out.ts";
import { processCounts, SECONDS_PER_POD_EVENT, typhaReplicas } from "./install-shape.ts";
import { writeAtRate, writeReportsAndAnnotations } from "./live-cluster.ts";
import { LocalPods } from "./local-pods.ts";
import type { MixName } from "./mixes.ts";
import { PodReplacements } from "./pod-replacements.ts";
import { PodTraffic } from "./pod-traffic.ts";
import {
  compare,
  compareWithEarlier,
  CONNTRACK_SYSCTL,
  MIB,
  printRow,
  startSideBySide,
  type Targets,
  trackConnections,
  TRACKED_CONNECTIONS,
  type Values,
  waitForKernels,
  waitForPolicyStatus,
} from "./side-by-side.ts";
import type { Role, Stack } from "./stack.ts";
import { paced } from "./testbed.ts";
import type { Pod, SizeName } from "./workload.ts";

const size = process.argv[2] as SizeName;
const mix = process.argv[4] as MixName;
const quick = process.argv.includes("--quick");

const TRAFFIC = { perSecond: 300, flows: 300 } as const;
/** Holds exactly two of the refreshes that run every 90 s, whenever it starts. */
const WINDOW_SECONDS = quick ? 10 : 180;
/** Typha looks for other replicas every 30 s. The events also warm up the compilers, and use up the burst of notices. */
const WARM_UP = { seconds: quick ? 2 : 35, eventsPerSecond: 20 } as const;
/** The time for which a deleted pod's address stays unused. */
const REUSE_SECONDS = { window: quick ? 5 : 120, warmUp: 2 } as const;
const READ_BACK = { rounds: quick ? 1 : 3, seconds: 5 } as const;
const AGENT_METRICS_PORT = 9091;

/** The upper bounds on the ratio of the whole install's CPU time. */
const TOTAL_TARGETS: Readonly<Partial<Record<SizeName, number>>> = { small: 1, large: 0.5 };

/** The upper bounds on the agent's ratios to the earlier release. */
const AGENT_TARGETS = { cpu: 0.7, privateMemory: 1.1 } as const;
/** A quick window is too short for this limit. */
const MAX_WALKS_PER_MINUTE = quick ? undefined : 2;

const parameters = { size, mix, name: "install" };

function report(metric: string, unit: string, values: Values, targets: Targets = {}): void {
  printRow({ case: parameters, metric: `${metric}, default install`, unit, ...compare(values, targets) });
}

function reportAgainstEarlier(name: string, unit: string, values: Values, limit: number): void {
  printRow({ case: parameters, unit, ...compareWithEarlier(name, "default install", values, limit) });
}

const phase = (name: string, action: () => Promise<unknown>): Promise<void> =>
  testbed.phase(name, action, (metric) => report(metric, "", [1]));

/** Reads a figure of each stack. The earlier release's Typha and manager serve only its agent, so they are left out. */
function readEach(role: Role, read: (stack: Stack, index: number) => number): Values {
  const isMeasured = (stack: Stack): boolean =>
    stack.name === "earlier" ? role === "agent" : stack.roles.includes(role);
  return stacks.map((stack, index) => (isMeasured(stack) ? read(stack, index) : undefined));
}

/** Returns a function that reads the CPU time of a role's processes since this call, in milliseconds per second. */
function startCpuMeter(role: Role): () => Values {
  const startMs = performance.now();
  const before = readEach(role, (stack) => stack.cpuMs(role));
  return () => {
    const seconds = (performance.now() - startMs) / 1000;
    return readEach(role, (stack, index) => (stack.cpuMs(role) - must(before[index], "a CPU time")) / seconds);
  };
}

async function readAgentCounter(name: string): Promise<number> {
  const { text } = await getInside(current.host, AGENT_METRICS_PORT, "/metrics");
  const match = new RegExp(`^${name} (.+)$`, "m").exec(text);
  return Number(must(match?.[1], `the agent's metric ${name}`));
}

function readConntrackSysctl(name: "count" | "buckets"): number {
  return Number(readFileSync(`${CONNTRACK_SYSCTL}_${name}`, "utf8"));
}

/** Returns the conntrack entries of all the benchmark's namespaces. Throws if a node has lost its connections. */
function countEntries(): number {
  let total = readConntrackSysctl("count");
  for (const { name, host } of stacks) {
    const count = host.run(() => readConntrackSysctl("count"));
    if (count < TRACKED_CONNECTIONS)
      throw new Error(`The ${name} node tracks only ${count} of ${TRACKED_CONNECTIONS} connections`);
    total += count;
  }
  return total;
}

/** Returns pod events in which each address stays unused for about `seconds`. */
async function prepareReplacements(seconds: number): Promise<PodReplacements> {
  const replacements = new PodReplacements(workload);
  const deletionsPerSecond = eventsPerSecond / 2;
  // A transaction cannot write a key twice.
  await testbed.write(new Map(replacements.freeAddresses(Math.ceil(seconds * deletionsPerSecond))));
  return replacements;
}

/** Deletes and starts the node's own pods in turn. */
async function changeLocalPods(events: number, seconds: number): Promise<void> {
  let stopped: Pod | undefined;
  for await (const _ of paced(events, events / seconds)) {
    if (stopped !== undefined) await localPods.start(stopped);
    stopped = stopped === undefined ? await localPods.stop() : undefined;
  }
}

async function warmUp(): Promise<void> {
  const { seconds } = WARM_UP;
  await Promise.all([
    writeAtRate(testbed, seconds, WARM_UP.eventsPerSecond, () => warmUpEvents.nextEvent()),
    traffic.run({ ...TRAFFIC, seconds }),
    localPods.replace(),
  ]);
}

/** Returns the CPU time of all processes of each project's install. */
function totalCpu(cpu: ReadonlyMap<Role, Values>): Values {
  return stacks.map(({ name }, index) => {
    if (name === "earlier") return undefined;
    const counts = processCounts(name, nodes);
    return [...cpu].reduce((sum, [role, values]) => sum + counts[role] * (values[index] ?? 0), 0);
  });
}

/** Runs one window of a live cluster. */
async function measureLive(): Promise<void> {
  const readWalks = (): Promise<number> => readAgentCounter("bulrush_conntrack_scans_total");
  const walksBefore = await readWalks();
  const localEvents = Math.max(2, Math.round((localPods.running.length * WINDOW_SECONDS) / SECONDS_PER_POD_EVENT));
  const meters = current.roles.map((role) => ({ role, read: startCpuMeter(role) }));
  await Promise.all([
    writeAtRate(testbed, WINDOW_SECONDS, eventsPerSecond, () => windowEvents.nextEvent()),
    writeReportsAndAnnotations(testbed, WINDOW_SECONDS),
    changeLocalPods(localEvents, WINDOW_SECONDS),
    traffic.run({ ...TRAFFIC, seconds: WINDOW_SECONDS }),
  ]);
  const cpu = new Map(meters.map(({ role, read }) => [role, read()]));
  const walks = (await readWalks()) - walksBefore;
  for (const each of clients) await each.run("wait");
  // An agent that has stopped following the cluster would look cheap.
  await waitForKernels(testbed, workload.admittedPod());

  report("entries in the shared conntrack table", "", [countEntries()]);
  for (const [role, values] of cpu) report(`${role} CPU`, "ms/s", values);
  report("CPU of the whole install", "ms/s", totalCpu(cpu), { limit: TOTAL_TARGETS[size] });
  report("agent conntrack walks", "per minute", [(60 * walks) / WINDOW_SECONDS], { valueLimit: MAX_WALKS_PER_MINUTE });
  reportAgainstEarlier("agent CPU", "ms/s", must(cpu.get("agent"), "the agents' CPU time"), AGENT_TARGETS.cpu);
}

function reportMemory(role: Role): void {
  const read = (field: "VmRSS" | "RssAnon"): Values =>
    readEach(role, (stack) => stack.residentBytes(role, field) / MIB);
  report(`${role} RSS`, "MiB", read("VmRSS"));
  report(`${role} private memory`, "MiB", read("RssAnon"));
  if (role === "agent")
    reportAgainstEarlier("agent private memory", "MiB", read("RssAnon"), AGENT_TARGETS.privateMemory);
}

/**
 * The periodic read-back of nftables is too rare to fall in a window, so a change that leaves nothing to repair
 * triggers one. The result includes a few seconds of idling.
 */
async function measureReadBack(): Promise<void> {
  const countReads = (): Promise<number> => readAgentCounter("felix_nft_list_calls");
  const samples: number[] = [];
  for (let round = 0; round < READ_BACK.rounds; round++) {
    const readsBefore = await countReads();
    const beforeMs = current.threadCpuMs("agent");
    current.touchRules();
    await sleep(READ_BACK.seconds * 1000);
    samples.push(current.threadCpuMs("agent") - beforeMs);
    if ((await countReads()) === readsBefore) throw new Error("The agent did not read its rules back after a change");
  }
  report("agent CPU per nftables read-back", "ms", [median(samples)]);
}

await using testbed = await startSideBySide(size, process.argv[3] ?? "", mix);
const { workload, stacks } = testbed;
const [current] = stacks;
const { nodes } = workload.size;
// At its ordinary rate, the small cluster would have no event in a quick window.
const eventsPerSecond = quick ? 4 : workload.pods.length / SECONDS_PER_POD_EVENT;
const windowEvents = await prepareReplacements(REUSE_SECONDS.window);
const warmUpEvents = await prepareReplacements(REUSE_SECONDS.warmUp);
const localPods = new LocalPods(testbed, "own");
const traffic = new PodTraffic(testbed, localPods);

for (const stack of stacks) stack.configure("agent", { FELIX_PROMETHEUSMETRICSENABLED: "true" });
await testbed.startAll();
for (const stack of stacks) trackConnections(stack);
await traffic.start();
await waitForPolicyStatus(testbed);

await using load = new AsyncDisposableStack();
load.use(await addReplicas(testbed, typhaReplicas("bulrush", nodes) - 1));
const clients = stacks.filter(acceptsLightClients).map((stack) => {
  // Calico's agent needs its Typha here even if an install of this size has none.
  const share = Math.ceil(nodes / (typhaReplicas(stack.name, nodes) || nodes));
  return load.use(new LightClients(testbed, stack, otherNodes(testbed, share - 1), "idle"));
});
await Promise.all(clients.map((each) => each.run("connect")));

await phase("the live cluster", async () => {
  await warmUp();
  await measureLive();
  for (const role of current.roles) reportMemory(role);
  // `report` would round the number.
  const metric = "buckets in the shared conntrack table, default install";
  printRow({ case: parameters, metric, value: readConntrackSysctl("buckets"), unit: "" });
});
if (mix === "uniform" && (size === "large" || quick)) await phase("the read-back", measureReadBack);
