/** Measurements with real packets to pods of the measured node. Lists of results are in the order of the stacks. */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { podAddress } from "@bulrush/datastore/bench";
import { type Address, parseAddress } from "@bulrush/ip";
import { waitFor } from "@bulrush/testkit";
import { median } from "@bulrush/testkit/bench";
import { FirstArrival } from "../../harness/cluster/first-arrival.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import {
  accept,
  bindAny,
  closeSocket,
  listen,
  openSocket,
  POLLIN,
  pollSockets,
  startConnect,
} from "../../harness/lab/posix.ts";
import { runningPod } from "../../harness/resources.ts";
import { PingPong } from "./ping-pong.ts";
import type { Stack } from "./stack.ts";
import type { BenchTestbed } from "./testbed.ts";
import {
  admit,
  deletionOf,
  ingressPolicy,
  isolatedNamespace,
  NODE_ADDRESSES,
  nodeName,
  stored,
  type Write,
} from "./workload.ts";

const PORT = 8080;
/** The time between two changes. It keeps Felix's rate limit on dataplane updates out of the latency. */
const PAUSE_MS = 250;
/** Outlasts the work that an agent defers after a policy, such as the earlier release's walk of the conntrack table. */
const POLICY_PAUSE_MS = 600;
/** Policies come through another watch than pods, and a pod that overtook its policies would admit everything. */
const POLICY_LEAD_MS = 5000;
const CONNECTIONS_PER_ROUND = 300;
const PACKETS_PER_ROUND = 2000;
const WAIT = { timeoutMs: 120_000, intervalMs: 200 } as const;

interface TestPod {
  readonly namespace: string;
  readonly name: string;
  readonly address: string;
}

/** The workload leaves the last addresses of the measured node unused. */
let nextLocalOffset = NODE_ADDRESSES - 1;
export const localPod = (namespace: string, name: string): TestPod => ({
  namespace,
  name,
  address: podAddress(nextLocalOffset--),
});
export const addressOf = ({ address }: TestPod): Address => must(parseAddress(address), "a pod address");
const select = ({ name }: TestPod) => ({ matchLabels: { pod: name } });

export function podWrite(
  { namespace, name, address }: TestPod,
  node = 0,
  labels: Readonly<Record<string, string>> = {},
): Write {
  const metadata = { namespace, name, labels: { pod: name, ...labels } };
  const { spec, status } = runningPod({ ...metadata, node: nodeName(node), ips: [address] });
  return stored("pods", "v1", "Pod", metadata, { spec, status });
}

/** Returns the time in milliseconds from the start of a change until the probe's first datagram arrives. */
export async function timeToArrival(probe: FirstArrival, change: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  const [arrivalMs] = await Promise.all([probe.waitForDatagram(), change()]);
  return arrivalMs - startMs;
}

/** The medians of a new NetworkPolicy, in milliseconds. */
interface PolicyCosts {
  /** The time from the API call to the first datagram that the policy admits. */
  readonly latencyMs: number[];
  /** The CPU time of the agent's threads, without that of child processes. */
  readonly agentCpuMs: number[];
}

/**
 * Creates policies one by one. The stacks take turns with each sample, so that all meet the same API server, and the
 * others are frozen so that they do not compete for the cores.
 */
export async function measurePolicyEdits(testbed: BenchTestbed, samples: number): Promise<PolicyCosts> {
  const { stacks, kube } = testbed;
  const namespace = "latency";
  const [client, server] = [localPod(namespace, "sender"), localPod(namespace, "receiver")];
  const paths = stacks.map((stack) => {
    const latencies: number[] = [];
    const cpuTimes: number[] = [];
    return { stack, from: stack.addPod(client), to: stack.addPod(server), latencies, cpuTimes };
  });
  await testbed.write([...isolatedNamespace(namespace), podWrite(client), podWrite(server)]);

  testbed.progress("policy latency");
  // The first sample is discarded, because it includes the setup of the pods.
  for (let sample = 0; sample <= samples; sample++)
    for (const { stack, from, to, latencies, cpuTimes } of paths) {
      // Each sample has its own port, because conntrack keeps an admitted flow open.
      const port = PORT + sample;
      const rules = admit({ podSelector: select(client) }, port, "UDP");
      const policy = ingressPolicy(namespace, `${stack.name}-${sample}`, select(server), rules)[1] as KubeObject;
      await sleep(POLICY_PAUSE_MS);
      const others = stacks.filter((other) => other !== stack);
      for (const other of others) other.signal("SIGSTOP");
      using thaw = new DisposableStack();
      for (const other of others) thaw.defer(() => other.signal("SIGCONT"));
      const probe = new FirstArrival(from, to, addressOf(server), port);
      if (sample > 0 && (await probe.isOpen(10))) throw new Error(`${stack.name} admits port ${port} without a policy`);
      const cpuBeforeMs = stack.threadCpuMs("agent");
      const latencyMs = await timeToArrival(probe, () => kube.admin.create(policy));
      probe.close();
      await sleep(POLICY_PAUSE_MS);
      if (sample > 0) {
        latencies.push(latencyMs);
        cpuTimes.push(stack.threadCpuMs("agent") - cpuBeforeMs);
      }
      await kube.admin.delete(policy);
    }
  return {
    latencyMs: paths.map(({ latencies }) => median(latencies)),
    agentCpuMs: paths.map(({ cpuTimes }) => median(cpuTimes)),
  };
}

/**
 * Returns the median time in milliseconds from the write that gives a pod on another node its address to the first
 * datagram from that pod that the stack's node admits.
 */
export async function measurePodAdmission(testbed: BenchTestbed, stack: Stack, samples: number): Promise<number> {
  testbed.progress("admission of new pods");
  const namespace = "admission";
  const server = localPod(namespace, "admitter");
  const to = stack.addPod(server);
  // Each sample has its own address, and the workload leaves the last ones of node 1 unused.
  const clients = Array.from({ length: samples + 1 }, (_, i) => {
    const pod = { namespace, name: `new-${i}`, address: podAddress(2 * NODE_ADDRESSES - 1 - i) };
    return { pod, from: stack.addRemotePod(pod) };
  });
  await testbed.write([
    ...isolatedNamespace(namespace),
    ingressPolicy(namespace, "own", {}, admit({ podSelector: {} }, PORT, "UDP")),
  ]);
  await sleep(POLICY_LEAD_MS);
  await testbed.write([podWrite(server)]);

  const latencies = [];
  for (const [sample, { pod, from }] of clients.entries()) {
    await sleep(PAUSE_MS);
    const probe = new FirstArrival(from, to, addressOf(server), PORT);
    if (sample > 0 && (await probe.isOpen(10)))
      throw new Error(`${stack.name} admits ${pod.address} before a pod has that address`);
    const latencyMs = await timeToArrival(probe, () => testbed.write([podWrite(pod, 1)]));
    // The first sample includes the setup of the server.
    if (sample > 0) latencies.push(latencyMs);
    probe.close();
  }
  await testbed.write([server, ...clients.map(({ pod }) => pod)].map((pod) => deletionOf(podWrite(pod))));
  return median(latencies);
}

interface WidePod {
  /** Writes the pod, and returns the time in milliseconds until it receives the first datagram from the peer. */
  create(): Promise<number>;
  /** Throws unless the pod admits the peer and denies an address that no pod has. */
  verify(): Promise<void>;
  delete(): Promise<void>;
}

/**
 * Prepares a pod on Bulrush's node whose policy admits all namespaces, as those of Argo CD and Flux do. `peer` is a
 * running pod on another node.
 */
export async function prepareWidePod(testbed: BenchTestbed, peer: TestPod): Promise<WidePod> {
  const [stack] = testbed.stacks;
  const namespace = "wide";
  const pod = localPod(namespace, "wide");
  const stranger = { namespace, name: "stranger", address: podAddress(2 * NODE_ADDRESSES - 1) };
  const [to, fromPeer, fromStranger] = [stack.addPod(pod), stack.addRemotePod(peer), stack.addRemotePod(stranger)];
  await testbed.write([
    ...isolatedNamespace(namespace),
    ingressPolicy(namespace, "all", {}, admit({ namespaceSelector: {} }, PORT, "UDP")),
  ]);
  await sleep(POLICY_LEAD_MS);
  // Each probe has a new source port, so no earlier conntrack entry admits it.
  const withProbe = async <T>(from: NetNamespace, use: (probe: FirstArrival) => Promise<T>): Promise<T> => {
    const probe = new FirstArrival(from, to, addressOf(pod), PORT);
    return await use(probe).finally(() => probe.close());
  };
  return {
    create: () => withProbe(fromPeer, (probe) => timeToArrival(probe, () => testbed.write([podWrite(pod)]))),
    delete: () => testbed.write([deletionOf(podWrite(pod))]),
    async verify() {
      if (!(await withProbe(fromPeer, (probe) => probe.isOpen(100))))
        throw new Error(`The wide pod denies the pod ${peer.namespace}/${peer.name}`);
      if (await withProbe(fromStranger, (probe) => probe.isOpen(100)))
        throw new Error(`The wide pod admits ${stranger.address}, which no pod has`);
    },
  };
}

/** Opens, accepts and resets one TCP connection from the current network namespace. Returns false if it is denied. */
export function connectOnce(listener: number, address: Address, port: number): boolean {
  const client = openSocket(4, "stream");
  startConnect(client, address, port);
  // The kernel normally completes a handshake over veth pairs within connect().
  let server = accept(listener);
  if (server === undefined) {
    pollSockets([{ fd: listener, events: POLLIN }], 200);
    server = accept(listener);
  }
  closeSocket(client, { reset: true });
  if (server !== undefined) closeSocket(server);
  return server !== undefined;
}

interface Path {
  /** Connects `count` times, and returns whether all connections were admitted. */
  connect(count: number): boolean;
  /** Opens a connection that stays open. */
  hold(): PingPong;
}

/** Listens on a port of `to`. */
function openPath(from: NetNamespace, to: NetNamespace, address: Address, port: number): Path {
  const listener = to.run(() => openSocket(4, "stream"));
  bindAny(listener, 4, port);
  listen(listener, 16);
  return {
    connect: (count) =>
      from.run(() => {
        for (let i = 0; i < count; i++) if (!connectOnce(listener, address, port)) return false;
        return true;
      }),
    hold: () => new PingPong(from, listener, address, port),
  };
}

/** CPU times in microseconds. */
interface TrafficCosts {
  readonly newConnection: number[];
  readonly smallPacket: number[];
}

/**
 * Returns the CPU time of a new TCP connection to a pod, and of a small packet of an open one, for each number of
 * policies that select the pod. Each policy admits another client pod to another port, and only the last one matches,
 * which is the worst case.
 *
 * One thread runs both ends and the kernel's forwarding without blocking, so the elapsed time is CPU time. The thread's
 * own CPU clock would omit the forwarding on kernels that account for interrupts separately. The median of many short,
 * interleaved rounds excludes those in which the thread was preempted.
 */
export async function measureConnections(
  testbed: BenchTestbed,
  policyCounts: readonly number[],
  rounds: number,
): Promise<ReadonlyMap<number, TrafficCosts>> {
  const namespace = "connections";
  const client = localPod(namespace, "client");
  const remote = Array.from({ length: Math.max(...policyCounts) - 1 }, (_, i) => ({
    namespace,
    name: `client-${i}`,
    // These addresses are above those of the workload. Gaps keep them from merging into ranges.
    address: podAddress(15 * 2 ** 16 + 2 * i),
  }));
  const servers = policyCounts.map((policies) => ({ ...localPod(namespace, `server-${policies}`), policies }));
  const paths = testbed.stacks.flatMap((stack) => {
    const from = stack.addPod(client);
    return servers.map((server) => {
      const to = stack.addPod(server);
      const allowed = openPath(from, to, addressOf(server), PORT);
      const denied = openPath(from, to, addressOf(server), PORT + 1);
      const samples: TrafficCosts = { newConnection: [], smallPacket: [] };
      return { stack, server, allowed, denied, samples };
    });
  });
  await testbed.write([
    ...isolatedNamespace(namespace),
    ...remote.map((pod) => podWrite(pod, 1)),
    ...[client, ...servers].map((pod) => podWrite(pod)),
    // Policies apply in the order of their names.
    ...servers.flatMap((server) =>
      [...remote.slice(0, server.policies - 1), client].map((peer, i) => {
        const rules = admit({ podSelector: select(peer) }, PORT + server.policies - 1 - i);
        return ingressPolicy(namespace, `${server.name}-${String(i).padStart(5, "0")}`, select(server), rules);
      }),
    ),
  ]);
  const { address } = must(remote.at(-1), "a remote client");
  for (const { stack, allowed, denied } of paths) {
    await waitFor(`${stack.name} enforces all policies`, () => stack.hasInSet(address) && allowed.connect(1), WAIT);
    if (denied.connect(1)) throw new Error(`${stack.name} admits a connection that no policy allows`);
  }

  for (let round = 0; round < rounds; round++)
    for (const { stack, allowed, samples } of paths) {
      const startMs = performance.now();
      if (!allowed.connect(CONNECTIONS_PER_ROUND)) throw new Error(`${stack.name} dropped an allowed connection`);
      samples.newConnection.push(microsecondsEach(startMs, CONNECTIONS_PER_ROUND));
    }
  for (let round = 0; round < rounds; round++)
    for (const { allowed, samples } of paths) {
      using connection = allowed.hold();
      const startMs = performance.now();
      connection.exchange(PACKETS_PER_ROUND);
      samples.smallPacket.push(microsecondsEach(startMs, PACKETS_PER_ROUND));
    }
  return new Map(
    servers.map((server) => {
      const medians = (cost: keyof TrafficCosts): number[] =>
        paths.filter((path) => path.server === server).map(({ samples }) => median(samples[cost]));
      return [server.policies, { newConnection: medians("newConnection"), smallPacket: medians("smallPacket") }];
    }),
  );
}

function microsecondsEach(startMs: number, count: number): number {
  return ((performance.now() - startMs) * 1000) / count;
}
