/**
 * Measures one cluster: `main.ts SIZE BUNDLE MIX [--quick] [--case=typical]`. Must run as root in new network, mount and PID
 * namespaces. Prints benchmark rows as JSON lines.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { type BenchRow, digits, median, quantile } from "@bulrush/testkit/bench";
import { useChartSettings } from "../processes/chart-settings.ts";
import type { ClientsSummary } from "../processes/clients.ts";
import { CLIENTS, LightClients, otherNodes, TimedChurn } from "../processes/fan-out.ts";
import { writeReportsAndAnnotations } from "../processes/live-cluster.ts";
import type { MixName } from "../processes/mixes.ts";
import { prepareWidePod } from "../processes/packets.ts";
import { cpuMsOf, machineCpuMs, type Role } from "../processes/stack.ts";
import { BenchTestbed } from "../processes/testbed.ts";
import { CALICO, deletionOf, type SizeName, SIZES, stored } from "../processes/workload.ts";
import type { Result } from "../row.ts";
import { watchDisconnects } from "./disconnects.ts";
import { namespaceLabels, shortLivedPods, storm, wideReconnects } from "./events.ts";

/** A wide node has a pod that admits all namespaces, so it needs the address of every pod. */
type NodeKind = "typical" | "wide" | "domain names" | "policy only";

const size = process.argv[2] as SizeName;
const mix = process.argv[4] as MixName;
const quick = process.argv.includes("--quick");
const isTypicalOnly = process.argv.includes("--case=typical");

/** The load is the same at every size, so that the results differ only by the size of the cluster. */
const EVENTS_PER_SECOND = 100;
const WARM_UP_SECONDS = quick ? 1 : 5;
/** Each second gives about 10 latency samples. A minute at full scale also spans the periodic work of both processes. */
const CHURN_SECONDS: Readonly<Record<NodeKind, number>> = {
  typical: size === "full" ? 60 : 30,
  wide: size === "full" ? 30 : 20,
  "domain names": 16,
  "policy only": 20,
};

/** The upper bounds at full scale, for both mixes. */
const TARGETS: Readonly<Partial<Record<NodeKind, Readonly<Record<string, number>>>>> = {
  typical: {
    "agent RSS": 200,
    "agent start CPU": 4,
    "snapshot bytes": 600_000,
  },
  wide: { "agent RSS": 380 },
  "policy only": { "agent RSS": 135 },
};

/** The settings of the chart's `agent.policyOnly`. */
const POLICY_ONLY = {
  FELIX_ROUTESYNCDISABLED: "true",
  FELIX_REMOVEEXTERNALROUTES: "false",
  FELIX_IPFORWARDING: "Disabled",
};
/** Created when a rule with domain names first selects a local pod. */
const DNS_TABLE = "calico-dns";

function print(parameters: BenchRow["case"], result: Result): void {
  const counts = { nodes: SIZES[size].nodes, pods: workload.pods.length, policies: workload.policyCount };
  const row: BenchRow = { bench: "scale", case: { size, mix, ...counts, ...parameters }, ...result };
  process.stdout.write(`${JSON.stringify({ ...row, value: digits(row.value) })}\n`);
}

const hasClients = (node: NodeKind): boolean => node === "typical" || node === "wide";

function report(node: NodeKind, metric: string, unit: string, value: number): void {
  const limit = size === "full" ? TARGETS[node]?.[metric] : undefined;
  const parameters = { node, clients: hasClients(node) ? CLIENTS : 1, eventsPerSecond: EVENTS_PER_SECOND };
  print(parameters, { metric, value, unit, ...(limit && { limit }) });
}

const phase = (node: NodeKind, action: () => Promise<unknown>): Promise<void> =>
  testbed.phase(`the ${node} node`, action, (metric) => report(node, metric, "", 1));

function measureEvent(event: string, measure: (testbed: BenchTestbed) => AsyncIterable<Result>): Promise<void> {
  const run = async (): Promise<void> => {
    for await (const result of measure(testbed)) print({ event }, result);
  };
  return testbed.phase(event, run, (metric) => print({ event }, { metric, value: 1, unit: "" }));
}

async function measureStart(node: NodeKind, role: Role): Promise<void> {
  testbed.progress(`starting the ${role}`);
  const bytesBefore = stack.syncBytes();
  const startMs = performance.now();
  await stack.start(role, node === "policy only" ? POLICY_ONLY : {});
  report(node, `${role} start time`, "s", (performance.now() - startMs) / 1000);
  report(node, `${role} start CPU`, "s", stack.cpuMs(role) / 1000);
  report(node, `${role} peak RSS at start`, "MB", stack.residentBytes(role, "VmHWM") / 1e6);
  if (role === "agent") report(node, "snapshot bytes", "B", stack.syncBytes() - bytesBefore);
}

async function measureChurn(node: NodeKind): Promise<void> {
  // A full event would bring back an IPAM block.
  const kind = node === "policy only" ? "pod" : "full";
  const seconds = quick ? 4 : CHURN_SECONDS[node];
  testbed.progress(`warming up (${node})`);
  await churn.run(kind, WARM_UP_SECONDS);

  // Without clients, the other processes say nothing about a cluster.
  const roles: readonly Role[] = hasClients(node) ? stack.roles : ["agent"];
  const cpuClocks = Object.entries({
    ...Object.fromEntries(roles.map((role) => [role, () => stack.cpuMs(role)])),
    "API server and etcd": () => cpuMsOf(kube.apiserver.pid) + cpuMsOf(kube.etcd.daemon.pid),
    machine: machineCpuMs,
  }).map(([name, read]) => ({ name, read, beforeMs: read() }));
  const resident: Record<Role, number[]> = { typha: [], agent: [], manager: [] };
  const startMs = performance.now();
  const churning = churn.run(kind, seconds, () => {
    for (const role of roles) resident[role].push(stack.residentBytes(role));
  });
  const [result] = await Promise.all([churning, writeReportsAndAnnotations(testbed, seconds)]);
  const { eventsPerSecond, latencies, percentInScope } = result;
  const elapsedMs = performance.now() - startMs;

  for (const { name, read, beforeMs } of cpuClocks)
    report(node, `${name} CPU`, "cores", (read() - beforeMs) / elapsedMs);
  for (const role of roles) {
    report(node, `${role} RSS`, "MB", median(resident[role].slice(seconds / 2)) / 1e6);
    report(node, `${role} peak RSS`, "MB", stack.residentBytes(role, "VmHWM") / 1e6);
  }
  report(node, "write to kernel, p50", "ms", quantile(latencies, 0.5));
  report(node, "write to kernel, p99", "ms", quantile(latencies, 0.99));
  report(node, "latency samples", "", latencies.length);
  report(node, "events written", "per s", eventsPerSecond);
  report(node, "events in scope", "%", percentInScope);
}

/** Runs `action`, and reports the disconnects in the summary that it returns, with their causes. */
async function measureDisconnects(
  node: NodeKind,
  prefix: string,
  action: () => Promise<ClientsSummary>,
): Promise<void> {
  const explain = watchDisconnects(stack);
  const summary = await action();
  report(node, `${prefix}client disconnects`, "", summary.disconnects);
  for (const { metric, unit, value } of explain(summary)) report(node, prefix + metric, unit, value);
  if (summary.unsynced > 0) throw new Error(`${summary.unsynced} clients are not in sync`);
}

async function measureWideNode(): Promise<void> {
  const widePod = await prepareWidePod(testbed, witness);
  await using _ = { [Symbol.asyncDispose]: () => widePod.delete() };
  const cpuBeforeMs = stack.cpuMs("agent");
  report("wide", "time to become wide", "s", (await widePod.create()) / 1000);
  report("wide", "agent CPU to become wide", "s", (stack.cpuMs("agent") - cpuBeforeMs) / 1000);
  await widePod.verify();
  await measureChurn("wide");
  await stack.removeTunnel();
  await measureStart("wide", "agent");
  await widePod.verify();
}

/** After it is ready, the manager still writes every pod to its database, which would take a core from the churn. */
async function waitUntilSettled(): Promise<void> {
  testbed.progress("waiting for the manager to settle");
  const isIdle = async (): Promise<boolean> => {
    const beforeMs = stack.cpuMs("manager");
    await sleep(2000);
    return stack.cpuMs("manager") - beforeMs < 200;
  };
  await waitFor("the manager is idle", isIdle, { timeoutMs: 300_000 });
}

/** Measures the running agent while a rule with a domain name selects one of its pods. */
async function measureDomainNames(): Promise<void> {
  const { namespace, app } = must(
    workload.pods.find(({ node }) => node === 0),
    "a local pod",
  );
  const rule = { action: "Allow", protocol: "TCP", destination: { domains: ["example.com"], ports: [443] } };
  const spec = { tier: "default", selector: `app == '${app}'`, types: ["Egress"], egress: [rule] };
  const policy = stored(
    "crd.projectcalico.org/networkpolicies",
    CALICO,
    "NetworkPolicy",
    { namespace, name: "by-name" },
    { spec },
  );
  await testbed.write([policy]);
  await waitFor("the agent observes DNS replies", () => stack.hasTable(DNS_TABLE), {
    timeoutMs: 120_000,
    intervalMs: 1000,
  });
  await measureChurn("domain names");
  await testbed.write([deletionOf(policy)]);
}

await using testbed = await BenchTestbed.start(size, process.argv[3] ?? "", { mix });
const { kube, workload } = testbed;
const [stack] = testbed.stacks;
const remote = workload.pods.filter(({ node }) => node !== 0);
/** Sends to the wide pod, so the churn must not delete it. */
const witness = must(
  remote.findLast(({ namespace }) => namespace !== workload.admittedNamespace),
  "a remote pod",
);
const churned = remote.filter((pod) => pod !== witness);
const churn = new TimedChurn(testbed, stack, churned, EVENTS_PER_SECOND);

await useChartSettings(testbed);
// Writing the status of 10,000 new policies would take minutes.
stack.configure("manager", { MANAGER_POLICYSTATUS: "off" });

for (const role of stack.roles) await measureStart("typical", role);
await waitUntilSettled();
stack.setPriority("manager", 10);
{
  await using clients = new LightClients(testbed, stack, otherNodes(testbed, CLIENTS - 1), "low");
  await phase("typical", async () => {
    await measureDisconnects("typical", "while connecting: ", () => clients.attempt("connect"));
    await measureDisconnects("typical", "", async () => {
      await measureChurn("typical");
      return clients.attempt("wait");
    });
  });
  if (!isTypicalOnly)
    await phase("wide", () =>
      measureDisconnects("wide", "", async () => {
        await measureWideNode();
        return clients.attempt("wait");
      }),
    );
}
await stack.stop(["agent"]);

if (!isTypicalOnly && size !== "full" && mix === "uniform") {
  // A new Typha has nothing cached for wide nodes.
  for (const role of ["typha", "manager"] as const) await stack.start(role);
  await waitUntilSettled();
  await measureEvent("short-lived pods", shortLivedPods);
  await measureEvent("namespace labels", namespaceLabels);
  await measureEvent("wide reconnects", wideReconnects);
}
if (!isTypicalOnly && (size === "full" || quick)) {
  await measureEvent("the storm", storm);
  // Each kind of node gets a new agent, which has no memory left over from the previous kind.
  await phase("domain names", async () => {
    await testbed.waitForApiServer();
    await stack.start("agent");
    await measureDomainNames();
  });
  await phase("policy only", async () => {
    await stack.removeTunnel();
    await testbed.write(workload.withoutIpam());
    await testbed.waitForApiServer();
    await measureStart("policy only", "agent");
    await measureChurn("policy only");
  });
}
