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
/** The pause between policies also outlasts revocation's walk for the previous one, which starts up to 250 ms late. */
const POLICY_PAUSE_MS = 600;
/** Policies come through another watch than pods, and a pod that overtook its policies would admit everything. */
const POLICY_LEAD_MS = 5000;
const CONNECTIONS_PER_ROUND = 300;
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

/**
 * Returns the median time in milliseconds from the API call that creates a NetworkPolicy to the first datagram that the
 * policy admits. The stacks take turns with each sample, so that all meet the same API server, and the others are
 * frozen so that they do not compete for the cores.
 */
export async function measurePolicyLatency(testbed: BenchTestbed, samples: number): Promise<number[]> {
  const { stacks, kube } = testbed;
  const namespace = "latency";
  const [client, server] = [localPod(namespace, "sender"), localPod(namespace, "receiver")];
  const paths = stacks.map((stack) => {
    const latencies: number[] = [];
    return { stack, from: stack.addPod(client), to: stack.addPod(server), latencies };
  });
  await testbed.write([...isolatedNamespace(namespace), podWrite(client), podWrite(server)]);

  testbed.progress("policy latency");
  // The first sample is discarded, because it includes the setup of the pods.
  for (let sample = 0; sample <= samples; sample++)
    for (const { stack, from, to, latencies } of paths) {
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
      const latencyMs = await timeToArrival(probe, () => kube.admin.create(policy));
      if (sample > 0) latencies.push(latencyMs);
      probe.close();
      await kube.admin.delete(policy);
    }
  return paths.map(({ latencies }) => median(latencies));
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

/** Listens on a port of `to`. Returns a function that connects `count` times and returns whether all were admitted. */
function openPath(from: NetNamespace, to: NetNamespace, address: Address, port: number): (count: number) => boolean {
  const listener = to.run(() => openSocket(4, "stream"));
  bindAny(listener, 4, port);
  listen(listener, 16);
  return (count) =>
    from.run(() => {
      for (let i = 0; i < count; i++) if (!connectOnce(listener, address, port)) return false;
      return true;
    });
}

/**
 * Returns the CPU time in microseconds of a new TCP connection to a pod, for each number of policies that select the
 * pod. Each policy admits another client pod to another port, and only the last one matches, which is the worst case.
 *
 * One thread runs both ends and the kernel's forwarding without blocking, so the elapsed time is CPU time. The thread's
 * own CPU clock would omit the forwarding on kernels that account for interrupts separately. The median of many short,
 * interleaved rounds excludes those in which the thread was preempted.
 */
export async function measureConnections(
  testbed: BenchTestbed,
  policyCounts: readonly number[],
  rounds: number,
): Promise<ReadonlyMap<number, number[]>> {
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
      const [connect, connectDenied] = [PORT, PORT + 1].map((port) => openPath(from, to, addressOf(server), port));
      return { stack, server, connect: must(connect, "a path"), connectDenied, samples: [] as number[] };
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
  for (const { stack, connect, connectDenied } of paths) {
    await waitFor(`${stack.name} enforces all policies`, () => stack.hasInSet(address) && connect(1), WAIT);
    if (connectDenied?.(1) !== false) throw new Error(`${stack.name} admits a connection that no policy allows`);
  }

  for (let round = 0; round < rounds; round++)
    for (const { stack, connect, samples } of paths) {
      const startMs = performance.now();
      if (!connect(CONNECTIONS_PER_ROUND)) throw new Error(`${stack.name} dropped an allowed connection`);
      samples.push(((performance.now() - startMs) * 1000) / CONNECTIONS_PER_ROUND);
    }
  return new Map(
    servers.map((server) => [
      server.policies,
      paths.filter((path) => path.server === server).map(({ samples }) => median(samples)),
    ]),
  );
}
