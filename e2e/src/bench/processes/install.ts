/**
 * Measures a default install whose node has traffic: `install.ts SIZE BUNDLE MIX [--quick]`. All stacks run in the same
 * windows. Must run as root in new network, mount and PID namespaces. Prints benchmark rows as JSON lines.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { digits, median } from "@bulrush/testkit/bench";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { EARLIER } from "../../harness/earlier-release.ts";
import { track } from "../conntrack/track.ts";
import { addReplicas } from "./chart-settings.ts";
import { acceptsLightClients, LightClients, otherNodes } from "./fan-out.ts";
import { SECONDS_PER_POD_EVENT, typhaReplicas } from "./install-shape.ts";
import { writeAtRate, writeReportsAndAnnotations } from "./live-cluster.ts";
import type { MixName } from "./mixes.ts";
import { PodReplacements } from "./pod-replacements.ts";
import {
  compare,
  MIB,
  printRow,
  startSideBySide,
  type Targets,
  type Values,
  waitForKernels,
  waitForPolicyStatus,
} from "./side-by-side.ts";
import type { Role, Stack } from "./stack.ts";
import type { SizeName } from "./workload.ts";

const size = process.argv[2] as SizeName;
const mix = process.argv[4] as MixName;
const quick = process.argv.includes("--quick");

const CONNECTIONS = 20_000;
/** Holds exactly two of the refreshes that run every 90 s, whenever it starts. */
const WINDOW_SECONDS = quick ? 10 : 180;
/** Typha looks for other replicas every 30 s. The events also warm up the compilers, and use up the burst of notices. */
const WARM_UP = { seconds: quick ? 2 : 35, eventsPerSecond: 20 } as const;
/** V8 compiles and collects in the background for about half a minute after a busy period. */
const SETTLE_SECONDS = quick ? 1 : 60;
/** The time for which a deleted pod's address stays unused. */
const REUSE_SECONDS = { late: quick ? 5 : 120, quick: 2 } as const;
const READ_BACK = { rounds: quick ? 1 : 3, seconds: 5 } as const;
const AGENT_METRICS_PORT = 9091;
const CONNTRACK_SYSCTL = "/proc/sys/net/netfilter/nf_conntrack";

/** The upper bounds on the agent's ratios of CPU time, and on its walks. They apply at 15,000 pods. */
const TARGETS =
  size === "large"
    ? { toEarlier: 0.35, toCalico: { uniform: 0.6, tenant: 0.35 }[mix], idleToEarlier: 0.7, walksPerMinute: 7 }
    : undefined;

const parameters = { size, mix, name: "install" };

function report(metric: string, unit: string, values: Values, targets: Targets = {}): void {
  printRow({ case: parameters, metric: `${metric}, default install`, unit, ...compare(values, targets) });
}

/** A row has one ratio, so a target against the earlier release needs a row of its own. */
function reportAgainstEarlier(name: string, [value, floor]: Values, limit: number | undefined): void {
  if (limit === undefined) return;
  const metric = `${name}, against ${EARLIER.version}, default install`;
  const ratio = digits(must(value, "a result") / must(floor, "the earlier release's result"));
  printRow({ case: parameters, metric, unit: "ms/s", ...compare([value, floor], {}), ratio, limit });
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

/** Fills a node's conntrack table with flows that outlast the run, and that belong to no pod. */
function trackConnections({ host, typhaHost }: Stack): void {
  host.run(() => writeFileSync(`${CONNTRACK_SYSCTL}_udp_timeout`, "86400"));
  track(host, typhaHost, CONNECTIONS);
}

function readConntrackSysctl(name: "count" | "buckets"): number {
  return Number(readFileSync(`${CONNTRACK_SYSCTL}_${name}`, "utf8"));
}

/** Returns the conntrack entries of all the benchmark's namespaces. Throws if a node has lost its connections. */
function countEntries(): number {
  let total = readConntrackSysctl("count");
  for (const { name, host } of stacks) {
    const count = host.run(() => readConntrackSysctl("count"));
    if (count < CONNECTIONS) throw new Error(`The ${name} node tracks only ${count} of ${CONNECTIONS} connections`);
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

/** Runs one window of a live cluster. `suffix` distinguishes its rows. */
async function measureLive(replacements: PodReplacements, suffix: string): Promise<void> {
  const readWalks = (): Promise<number> => readAgentCounter("bulrush_conntrack_scans_total");
  const walksBefore = await readWalks();
  const meters = current.roles.map((role) => ({ role, read: startCpuMeter(role) }));
  await Promise.all([
    writeAtRate(testbed, WINDOW_SECONDS, eventsPerSecond, () => replacements.nextEvent()),
    writeReportsAndAnnotations(testbed, WINDOW_SECONDS),
    sleep(WINDOW_SECONDS * 1000),
  ]);
  const cpu = new Map(meters.map(({ role, read }) => [role, read()]));
  const walks = (await readWalks()) - walksBefore;
  for (const each of clients) await each.run("wait");
  // An agent that has stopped following the cluster would look cheap.
  await waitForKernels(testbed, workload.admittedPod());

  report(`entries in the shared conntrack table${suffix}`, "", [countEntries()]);
  for (const [role, values] of cpu)
    report(`${role} CPU${suffix}`, "ms/s", values, { limit: role === "agent" ? TARGETS?.toCalico : undefined });
  reportAgainstEarlier(`agent CPU${suffix}`, must(cpu.get("agent"), "the agents' CPU"), TARGETS?.toEarlier);
  const walksPerMinute = (60 * walks) / WINDOW_SECONDS;
  report(`agent conntrack walks${suffix}`, "per minute", [walksPerMinute], { valueLimit: TARGETS?.walksPerMinute });
}

function reportMemory(role: Role): void {
  const read = (field: "VmRSS" | "RssAnon"): Values =>
    readEach(role, (stack) => stack.residentBytes(role, field) / MIB);
  report(`${role} RSS`, "MiB", read("VmRSS"));
  report(`${role} private memory`, "MiB", read("RssAnon"));
}

async function measureIdle(): Promise<void> {
  await sleep(SETTLE_SECONDS * 1000);
  const readCpu = startCpuMeter("agent");
  await sleep(WINDOW_SECONDS * 1000);
  const values = readCpu();
  report("agent idle CPU", "ms/s", values);
  reportAgainstEarlier("agent idle CPU", values, TARGETS?.idleToEarlier);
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
const lateReuse = await prepareReplacements(REUSE_SECONDS.late);
const quickReuse = await prepareReplacements(REUSE_SECONDS.quick);

for (const stack of stacks) stack.configure("agent", { FELIX_PROMETHEUSMETRICSENABLED: "true" });
for (const role of current.roles) {
  testbed.progress(`starting each ${role}`);
  await Promise.all(testbed.stacksWith(role).map((stack) => stack.start(role)));
}
for (const stack of stacks) trackConnections(stack);
await waitForPolicyStatus(testbed);

await using load = new AsyncDisposableStack();
load.use(await addReplicas(testbed, typhaReplicas("bulrush", nodes) - 1));
const clients = stacks.filter(acceptsLightClients).map((stack) => {
  // Calico's agent needs its Typha here even if an install of this size has none.
  const share = Math.ceil(nodes / (typhaReplicas(stack.name, nodes) || nodes));
  return load.use(new LightClients(testbed, stack, otherNodes(testbed, share - 1), "idle"));
});
await Promise.all(clients.map((each) => each.run("connect")));

await phase("late reuse", async () => {
  await writeAtRate(testbed, WARM_UP.seconds, WARM_UP.eventsPerSecond, () => quickReuse.nextEvent());
  await measureLive(lateReuse, "");
  for (const role of current.roles) reportMemory(role);
  // `report` would round the number.
  const metric = "buckets in the shared conntrack table, default install";
  printRow({ case: parameters, metric, value: readConntrackSysctl("buckets"), unit: "" });
});
// The other sizes serve only the totals.
if (size === "large" || quick) {
  await phase("quick reuse", () => measureLive(quickReuse, " with quick reuse"));
  if (mix === "uniform") await phase("the idle agent", measureIdle);
  await phase("the read-back", measureReadBack);
}
