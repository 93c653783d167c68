/**
 * Measures an agent and Typha under CPU quotas: `main.ts SIZE BUNDLE [--quick] [--case=NAME] [--quota=QUOTA]`. Must
 * run as root in new network, mount and PID namespaces. Prints benchmark rows as JSON lines.
 */
import assert from "node:assert/strict";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { must } from "@bulrush/base";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { useChartSettings } from "../processes/chart-settings.ts";
import { machineCpuMs } from "../processes/stack.ts";
import { paced, BenchTestbed } from "../processes/testbed.ts";
import { SIZES } from "../processes/workload.ts";
import { PRESSURE_CASES } from "../row.ts";
import { BusyNode, CLUSTER_NAME, PEER } from "./busy-node.ts";
import { cpuRequest, STARVED } from "./quotas.ts";
import { runStorm, STORM_CLIENTS } from "./storm.ts";
import { type Contact, contact, lookUp } from "./traffic.ts";

const SIZE = "hundred";
const LOAD_SECONDS = 20;
const NEW_PODS = 100;
const LOOKUPS_PER_SECOND = 500;
/** A pod that has no network after this time counts as broken. */
const NETWORK_TIMEOUT_MS = 300_000;

type CaseName = (typeof PRESSURE_CASES)[number];
type Result = Omit<BenchRow, "bench" | "case">;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: { quick: { type: "boolean" }, case: { type: "string" }, quota: { type: "string" } },
});
await using testbed = await BenchTestbed.start(SIZE, must(positionals[1], "the bundle"));
await using node = new BusyNode(testbed);
const { agent } = node;
let unthrottledRestartCpuMs: number | undefined;
let unthrottledStormCpuMs: number | undefined;

/** Returns the quotas to measure, in millicores. Any but {@link STARVED} has the targets of the chart's request. */
function chooseQuotas(program: "agent" | "typha"): number[] {
  if (options.quota !== undefined) return [Number.parseInt(options.quota, 10)];
  const request = cpuRequest(program, SIZES[SIZE].nodes);
  return options.quick ? [request] : [request, STARVED];
}

function networkDeadline(): AbortSignal {
  return AbortSignal.any([agent.exited, AbortSignal.timeout(NETWORK_TIMEOUT_MS)]);
}

/** Starts a pod while no agent runs. Returns the time and the agent's CPU time until that pod has a network. */
async function restart(millicores: number): Promise<{ readonly elapsedMs: number; readonly cpuMs: number }> {
  await agent.stop();
  const pod = await node.startPod();
  agent.quota.set(millicores);
  agent.start();
  const { replyMs } = await contact(pod.network, PEER, networkDeadline(), 100);
  const cpuMs = agent.cpuMs();
  assert.ok(replyMs !== undefined, `The new pod has no network after ${NETWORK_TIMEOUT_MS / 1000} s`);
  return { elapsedMs: replyMs, cpuMs };
}

async function measureRestart(millicores: number): Promise<Result[]> {
  if (unthrottledRestartCpuMs === undefined) {
    unthrottledRestartCpuMs = (await restart(Infinity)).cpuMs;
    await node.reset();
  }
  const { elapsedMs, cpuMs } = await restart(millicores);
  const isStarved = millicores === STARVED;
  const comparison = { floor: unthrottledRestartCpuMs, ratio: digits(cpuMs / unthrottledRestartCpuMs) };
  return [
    {
      metric: "time until a new pod has a network",
      value: elapsedMs / 1000,
      unit: "s",
      ...(!isStarved && { limit: 25 }),
    },
    { metric: "agent CPU time", value: cpuMs, unit: "ms", ...comparison, ...(isStarved && { limit: 1.5 }) },
  ];
}

async function measureRollout(millicores: number): Promise<Result[]> {
  agent.quota.set(millicores);
  const cpuBeforeMs = agent.cpuMs();
  const startMs = performance.now();
  let lastStartMs = startMs;
  const runPod = async (): Promise<Contact> => {
    const pod = await node.startPod();
    lastStartMs = performance.now();
    return contact(pod.network, PEER, networkDeadline());
  };
  const deleted = node.deletePods(LOAD_SECONDS);
  const pending: Promise<Contact>[] = [];
  for await (const _ of paced(NEW_PODS, NEW_PODS / LOAD_SECONDS)) pending.push(runPod());
  const contacts = await Promise.all(pending);
  await deleted;
  const lost = contacts.filter(({ isFirstPacketLost }) => isFirstPacketLost).length;
  const times = contacts.flatMap(({ replyMs }) => replyMs ?? []);
  return [
    { metric: `time to start ${NEW_PODS} pods`, value: lastStartMs - startMs, unit: "ms" },
    { metric: "first packets lost", value: lost, unit: "", ...(millicores !== STARVED && { limit: 0 }) },
    { metric: "pods that get no network", value: NEW_PODS - times.length, unit: "", limit: 0 },
    { metric: "time to the first reply, p50", value: median(times), unit: "ms" },
    { metric: "time to the first reply, maximum", value: quantile(times, 1), unit: "ms" },
    { metric: "agent CPU time", value: agent.cpuMs() - cpuBeforeMs, unit: "ms" },
  ];
}

async function measureLookups(millicores: number): Promise<Result[]> {
  agent.quota.set(millicores);
  const cpuBeforeMs = agent.cpuMs();
  const count = LOOKUPS_PER_SECOND * LOAD_SECONDS;
  const lookups = { server: PEER, name: CLUSTER_NAME, count, perSecond: LOOKUPS_PER_SECOND };
  const times = await lookUp(node.dnsClient.network, lookups);
  const timedOutPercent = (100 * (count - times.length)) / count;
  return [
    { metric: "timed out", value: timedOutPercent, unit: "%", limit: millicores === STARVED ? 1 : 0 },
    { metric: "time to the answer, p50", value: median(times), unit: "ms" },
    { metric: "time to the answer, p99", value: quantile(times, 0.99), unit: "ms" },
    { metric: "agent CPU time", value: agent.cpuMs() - cpuBeforeMs, unit: "ms" },
  ];
}

async function measureStorm(millicores: number): Promise<Result[]> {
  unthrottledStormCpuMs ??= (await runStorm(testbed, Infinity)).cpuMs;
  const { elapsedMs, unserved, connections, cpuMs, failedProbes } = await runStorm(testbed, millicores);
  const isStarved = millicores === STARVED;
  const comparison = { floor: unthrottledStormCpuMs, ratio: digits(cpuMs / unthrottledStormCpuMs) };
  return [
    {
      metric: `time to serve ${STORM_CLIENTS} clients`,
      value: elapsedMs / 1000,
      unit: "s",
      ...(!isStarved && { limit: 30 }),
    },
    { metric: "clients not served", value: unserved, unit: "", limit: 0 },
    { metric: "connections", value: connections, unit: "", ...(!isStarved && { limit: 330 }) },
    { metric: "Typha CPU time", value: cpuMs, unit: "ms", ...comparison, ...(isStarved && { limit: 1.5 }) },
    { metric: "failed readiness probes", value: failedProbes, unit: "", limit: 0 },
  ];
}

async function runCase(name: CaseName, millicores: number): Promise<void> {
  const print = (result: Result): void => {
    const parameters = { size: SIZE, name, quota: `${millicores}m` };
    const row: BenchRow = { bench: "pressure", case: parameters, ...result, value: digits(result.value) };
    process.stdout.write(`${JSON.stringify(row)}\n`);
  };
  const measure = { restart: measureRestart, rollout: measureRollout, lookups: measureLookups, storm: measureStorm }[
    name
  ];
  const hasAgent = name !== "storm";
  const run = async (): Promise<void> => {
    if (hasAgent) await node.reset();
    const startMs = performance.now();
    const busyBeforeMs = machineCpuMs();
    for (const result of await measure(millicores)) print(result);
    const busyShare = (machineCpuMs() - busyBeforeMs) / (performance.now() - startMs) / availableParallelism();
    testbed.progress(`the machine was ${Math.round(100 * busyShare)}% busy`);
  };
  await testbed.phase(`${name} at ${millicores}m`, run, (metric) => print({ metric, value: 1, unit: "", limit: 0 }));
  if (hasAgent) print({ metric: "agent exits", value: Number(agent.exited.aborted), unit: "", limit: 0 });
}

const cases = PRESSURE_CASES.filter((name) => options.case === undefined || name === options.case);
// The storm comes first, because the busy node needs a running Typha and loads the machine.
if (cases.includes("storm")) {
  await useChartSettings(testbed);
  for (const millicores of chooseQuotas("typha")) await runCase("storm", millicores);
}
const agentCases = cases.filter((name) => name !== "storm");
if (agentCases.length > 0) await node.start();
for (const millicores of chooseQuotas("agent")) for (const name of agentCases) await runCase(name, millicores);
