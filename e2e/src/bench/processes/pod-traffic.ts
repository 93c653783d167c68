/** Short TCP connections from the pods of the measured nodes to a pod of another node. */
import { openSync, writeFileSync } from "node:fs";
import { must } from "@bulrush/base";
import { podAddress } from "@bulrush/datastore/bench";
import { waitFor } from "@bulrush/testkit";
import { median } from "@bulrush/testkit/bench";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { bindAny, listen, openSocket, setNetwork } from "../../harness/lab/posix.ts";
import type { AttachedPod, LocalPods } from "./local-pods.ts";
import { addressOf, connectOnce, podWrite } from "./packets.ts";
import { CONNTRACK_SYSCTL } from "./side-by-side.ts";
import type { Stack } from "./stack.ts";
import { type BenchTestbed, paced } from "./testbed.ts";
import { namespaceObjects, NODE_ADDRESSES } from "./workload.ts";

/** The workload leaves this address of node 1 unused. */
const SERVER = { namespace: "servers", name: "server", address: podAddress(2 * NODE_ADDRESSES - 30) } as const;
/** The egress policies of the tenant mix allow this label in every namespace. */
const SERVER_LABELS = { app: "dns" } as const;
const FIRST_PORT = 7000;
const CONNECTIONS_PER_BATCH = 10;

/** One connection to open on every node. */
interface Connection {
  readonly client: AttachedPod;
  readonly port: number;
}

export interface Load {
  readonly seconds: number;
  readonly perSecond: number;
  /** The number of distinct pairs of a client pod and a server port. */
  readonly flows: number;
}

export class PodTraffic {
  readonly #testbed: BenchTestbed;
  readonly #pods: LocalPods;
  readonly #servers: ReadonlyMap<Stack, NetNamespace>;
  /** The listening sockets of each stack's server, from `FIRST_PORT` on. */
  readonly #listeners: ReadonlyMap<Stack, number[]>;
  readonly #ownNamespace = openSync("/proc/thread-self/ns/net", "r");
  readonly #address = addressOf(SERVER);

  constructor(testbed: BenchTestbed, pods: LocalPods) {
    this.#testbed = testbed;
    this.#pods = pods;
    this.#servers = new Map(testbed.stacks.map((stack) => [stack, stack.addRemotePod(SERVER)]));
    this.#listeners = new Map(testbed.stacks.map((stack) => [stack, []]));
  }

  /** Creates the server's pod, and waits until every local pod reaches it. The agents must be running. */
  async start(): Promise<void> {
    await this.#testbed.write([...namespaceObjects(SERVER.namespace), podWrite(SERVER, 1, SERVER_LABELS)]);
    // Bulrush's subscription makes the kernel build conntrack events in every namespace, but a node with Calico has none.
    const calico = this.#testbed.stacks.find(({ name }) => name === "calico");
    calico?.host.run(() => writeFileSync(`${CONNTRACK_SYSCTL}_events`, "0"));
    this.#listen(1);
    const connections = this.#pods.running.map((client) => ({ client, port: 0 }));
    for (const stack of this.#testbed.stacks)
      await waitFor(`${stack.name}'s pods reach the server`, () => this.#connect(stack, connections), {
        timeoutMs: 120_000,
        intervalMs: 500,
      });
  }

  /**
   * Opens connections on every node. Returns each stack's microseconds per connection in the sender and the kernel, as
   * `measureConnections` times them. Throws if a node drops one.
   */
  async run({ seconds, perSecond, flows }: Load): Promise<number[]> {
    const { stacks } = this.#testbed;
    const clients = this.#pods.running.length;
    const ports = Math.ceil(flows / clients);
    const samples = stacks.map((): number[] => []);
    this.#listen(ports);
    const batches = (seconds * perSecond) / CONNECTIONS_PER_BATCH;
    for await (const batch of paced(batches, perSecond / CONNECTIONS_PER_BATCH)) {
      const nowMs = performance.now();
      const active = this.#pods.running.filter(({ activeFromMs }) => activeFromMs <= nowMs);
      const connections = Array.from({ length: CONNECTIONS_PER_BATCH }, (_, i): Connection => {
        const flow = (batch * CONNECTIONS_PER_BATCH + i) % flows;
        return { client: must(active[(flow % clients) % active.length], "a pod"), port: Math.floor(flow / clients) };
      });
      for (const turn of stacks.keys()) {
        // The first node of a batch finds the processor's caches cold, so the nodes take turns.
        const index = (batch + turn) % stacks.length;
        const stack = must(stacks[index], "a stack");
        const startMs = performance.now();
        if (!this.#connect(stack, connections)) throw new Error(`${stack.name} dropped an allowed connection`);
        samples[index]?.push(((performance.now() - startMs) * 1000) / CONNECTIONS_PER_BATCH);
      }
    }
    return samples.map(median);
  }

  #listen(ports: number): void {
    for (const [stack, listeners] of this.#listeners)
      while (listeners.length < ports) {
        const listener = must(this.#servers.get(stack), "a server").run(() => openSocket(4, "stream"));
        bindAny(listener, 4, FIRST_PORT + listeners.length);
        listen(listener, 16);
        listeners.push(listener);
      }
  }

  /** Returns false if a connection is not accepted. */
  #connect(stack: Stack, connections: readonly Connection[]): boolean {
    const listeners = must(this.#listeners.get(stack), "the listeners");
    try {
      return connections.every(({ client, port }) => {
        // `NetNamespace.run` would add three system calls to each measured connection.
        setNetwork(must(client.namespaces.get(stack), "a namespace").fd);
        return connectOnce(must(listeners[port], "a listener"), this.#address, FIRST_PORT + port);
      });
    } finally {
      setNetwork(this.#ownNamespace);
    }
  }
}
