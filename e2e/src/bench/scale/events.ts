/** Events whose cost to Typha must not grow with the cluster. Each needs a Typha without other clients. */
import { setTimeout as sleep } from "node:timers/promises";
import { podAddress } from "@bulrush/datastore/bench";
import { digits, median } from "@bulrush/testkit/bench";
import { LightClients, otherNodes } from "../processes/fan-out.ts";
import { podWrite } from "../processes/packets.ts";
import { churnOrder, paced, type BenchTestbed } from "../processes/testbed.ts";
import {
  admit,
  CALICO,
  deletionOf,
  ingressPolicy,
  nameLabel,
  namespaceObjects,
  networkPolicy,
  NODE_ADDRESSES,
  stored,
  type Write,
} from "../processes/workload.ts";
import type { Result } from "../row.ts";
import { watchDisconnects } from "./disconnects.ts";

/** Twenty pods are replaced each second. */
const EVENTS_PER_SECOND = 40;
const RECONNECT_ROUNDS = 7;
/** Typha's warm-up and one major collection inflate about six samples, which must not decide the median. */
const SHORT_LIVED_PODS = 25;
const QUIET_MS = 300;

/** Returns the write of a new pod. The workload leaves this address of each other node's first block unused. */
const newPod = (namespace: string, node: number): Write =>
  podWrite({ namespace, name: `pod-${node}`, address: podAddress(node * NODE_ADDRESSES + 63) }, node);

/** Returns the writes that give each node a pod that admits all namespaces. */
function widePods(nodes: readonly number[]): Write[] {
  const policy = ingressPolicy("open", "all", {}, admit({ namespaceSelector: {} }, 8080));
  return [...namespaceObjects("open"), policy, ...nodes.map((node) => newPod("open", node))];
}

/** Returns a row that may cost twice as much as its control. */
function beside(metric: string, samples: readonly number[], controls: readonly number[]): Result {
  const [value, floor] = [median(samples), median(controls)];
  return { metric, value, unit: "ms", floor: digits(floor), ratio: digits(value / floor), limit: 2 };
}

/** Returns Typha's CPU time in milliseconds from the start of `action` until Typha is nearly idle, or for a minute. */
async function costOf({ stacks: [stack] }: BenchTestbed, action: () => Promise<unknown>): Promise<number> {
  const startMs = stack.threadCpuMs("typha");
  await action();
  for (let waitedMs = 0; waitedMs < 60_000; waitedMs += QUIET_MS) {
    const beforeMs = stack.threadCpuMs("typha");
    await sleep(QUIET_MS);
    if (waitedMs > 0 && stack.threadCpuMs("typha") - beforeMs < QUIET_MS / 10) break;
  }
  return stack.threadCpuMs("typha") - startMs;
}

/** Writes full events of random pods until it is disposed. */
function startChurn(testbed: BenchTestbed): AsyncDisposable {
  const pods = churnOrder(testbed.workload.pods.filter(({ node }) => node !== 0));
  let isStopped = false;
  const write = async (): Promise<void> => {
    for await (const _ of paced(Number.POSITIVE_INFINITY, EVENTS_PER_SECOND)) {
      if (isStopped) return;
      await testbed.write(testbed.workload.toggle(pods.next().value));
    }
  };
  const writing = write();
  return {
    [Symbol.asyncDispose]() {
      isStopped = true;
      return writing;
    },
  };
}

/** Creates and deletes pods that may send DNS queries to all namespaces. The control's rule names the DNS pods. */
export async function* shortLivedPods(testbed: BenchTestbed): AsyncIterable<Result> {
  const nodes = otherNodes(testbed, SHORT_LIVED_PODS);
  await using clients = new LightClients(testbed, testbed.stacks[0], nodes, "normal");
  await clients.run("connect");
  const run = async (namespace: string, peer: object): Promise<number[]> => {
    const egress = [{ to: [{ namespaceSelector: {}, ...peer }], ports: [{ protocol: "UDP", port: 53 }] }];
    const policy = networkPolicy(namespace, "dns", { podSelector: {}, policyTypes: ["Egress"], egress });
    await costOf(testbed, () => testbed.write([...namespaceObjects(namespace), policy]));
    const costs = [];
    for (const pod of nodes.map((node) => newPod(namespace, node))) {
      const creationMs = await costOf(testbed, () => testbed.write([pod]));
      costs.push(creationMs + (await costOf(testbed, () => testbed.write([deletionOf(pod)]))));
    }
    const { bytes } = await clients.run("wait");
    testbed.progress(`${namespace}: ${costs.map(Math.round).join(", ")} ms, ${Math.round(bytes)} bytes per client`);
    return costs;
  };
  const controls = await run("dns-pods", { podSelector: { matchLabels: { "k8s-app": "kube-dns" } } });
  yield beside("typha CPU per short-lived pod with the DNS rule", await run("dns-all", {}), controls);
}

/** Reconnects 40 wide nodes at once under churn, while another stays connected. The control has no churn. */
export async function* wideReconnects(testbed: BenchTestbed): AsyncIterable<Result> {
  const [stack] = testbed.stacks;
  const all = otherNodes(testbed, 41);
  const nodes = all.slice(1);
  await testbed.write(widePods(all));
  await testbed.waitForApiServer();
  await using resident = new LightClients(testbed, stack, all.slice(0, 1), "normal");
  await using clients = new LightClients(testbed, stack, nodes, "normal");
  for (const each of [resident, clients]) await each.run("connect");
  const run = async (): Promise<number[]> => {
    const costs = [];
    const endMs = performance.now() + 60_000;
    while (costs.length < RECONNECT_ROUNDS && performance.now() < endMs) {
      await sleep(1000);
      const beforeMs = stack.threadCpuMs("typha");
      const { bytes } = await clients.run("reconnect");
      costs.push((stack.threadCpuMs("typha") - beforeMs) / nodes.length);
      testbed.progress(`${costs.at(-1)?.toFixed(1)} ms and ${Math.round(bytes)} bytes per client`);
    }
    return costs;
  };
  const controls = await run();
  await using _ = startChurn(testbed);
  yield beside("typha CPU per reconnect of a wide node under churn", await run(), controls);
}

/** Gives 30 namespaces at once the label that a global policy selects, which adds their pods to every node's peers. */
export async function* namespaceLabels(testbed: BenchTestbed): AsyncIterable<Result> {
  const [stack] = testbed.stacks;
  const egress = [{ action: "Allow", destination: { namespaceSelector: "has(shared)" } }];
  const spec = { tier: "default", order: 2000, selector: "all()", types: ["Egress"], egress };
  const directory = "crd.projectcalico.org/globalnetworkpolicies";
  const policy = stored(directory, CALICO, "GlobalNetworkPolicy", { name: "shared" }, { spec });
  // Every node already has the pods of the first namespace.
  const names = Array.from({ length: Math.min(30, testbed.workload.size.namespaces - 1) }, (_, i) => `team-${i + 1}`);
  const labeled = names.map((name) =>
    stored("namespaces", "v1", "Namespace", { name, labels: { ...nameLabel(name), shared: "yes" } }),
  );
  await testbed.write([policy]);
  await using clients = new LightClients(testbed, stack, otherNodes(testbed, 500), "idle");
  await costOf(testbed, () => clients.run("connect"));
  await clients.run("wait");

  let [isDone, stallMs] = [false, 0];
  const probe = async (): Promise<void> => {
    for (; !isDone; await sleep(20)) {
      const startMs = performance.now();
      await (await fetch(`http://localhost:${stack.typhaHealthPort}/liveness`)).text();
      stallMs = Math.max(stallMs, performance.now() - startMs);
    }
  };
  const change = costOf(testbed, () => testbed.write(labeled)).finally(() => (isDone = true));
  const [cpuMs] = await Promise.all([change, probe()]);
  const { bytes } = await clients.run("wait");
  await testbed.write([deletionOf(policy)]);
  yield { metric: "typha CPU to label 30 namespaces", value: cpuMs, unit: "ms", limit: 500 };
  yield { metric: "longest wait for a liveness response meanwhile", value: stallMs, unit: "ms", limit: 250 };
  yield { metric: "data sent to each client meanwhile", value: bytes, unit: "B" };
}

/** Connects 1,000 nodes at once under churn, a fifth of them wide. They then all reconnect, with their positions. */
export async function* storm(testbed: BenchTestbed): AsyncIterable<Result> {
  const [stack] = testbed.stacks;
  const nodes = otherNodes(testbed, 1000);
  await testbed.write(widePods(nodes.filter((node) => node % 5 === 1)));
  await costOf(testbed, () => testbed.waitForApiServer());
  await using clients = new LightClients(testbed, stack, nodes, "normal");
  // In a cluster, neither would share its cores with the API server, whose garbage collection takes both for many seconds.
  using priorities = new DisposableStack();
  priorities.defer(() => stack.setPriority("typha", 0));
  stack.setPriority("typha", -10);
  clients.setPriority(-10);
  await using _ = startChurn(testbed);
  for (const command of ["connect", "reconnect"] as const) {
    await sleep(2000);
    const beforeMs = stack.cpuMs("typha");
    const explain = watchDisconnects(stack);
    const summary = await clients.attempt(command);
    const { seconds, unsynced, disconnects, bytes } = summary;
    const name = `storm, ${command}:`;
    yield { metric: `${name} time until all nodes are in sync`, value: seconds, unit: "s", limit: 60 };
    if (unsynced > 0) yield { metric: `${name} nodes not in sync by then`, value: unsynced, unit: "", limit: 0 };
    yield { metric: `${name} timeouts and other disconnects`, value: disconnects, unit: "", limit: 0 };
    yield { metric: `${name} Typha CPU`, value: stack.cpuMs("typha") - beforeMs, unit: "ms" };
    yield { metric: `${name} data sent per node`, value: bytes, unit: "B" };
    for (const result of explain(summary)) yield { ...result, metric: `${name} ${result.metric}` };
  }
  yield { metric: "storm: Typha peak RSS", value: stack.residentBytes("typha", "VmHWM") / 1e6, unit: "MB" };
}
