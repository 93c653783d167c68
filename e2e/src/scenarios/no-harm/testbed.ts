import assert from "node:assert/strict";
import { globSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import type { Outage } from "./outages.ts";
import {
  buildImage,
  CLIENT_NODE,
  type Client,
  describeClient,
  FIXTURE,
  GUARDED_PORT,
  type Kind,
  PUBLIC_PORT,
  RESTRICTED_NAMESPACE,
  type Result,
  SERVER_NODE,
  witnessCommand,
} from "./pods.ts";
import { isOpen, type Mode, POLICIES } from "./policies.ts";

/** How many pods each stage starts. */
export interface Size {
  readonly singly: number;
  readonly reused: number;
  readonly burst: number;
}

export type Stage = keyof Size | "special" | "outage";

/** The timings and results of one client. */
export interface Observation {
  readonly client: Client;
  readonly stage: Stage;
  /** Milliseconds from the start of `kubectl create` to the main container's first output. NaN if there was none. */
  readonly startMs: number;
  /** The CPU time in milliseconds that the node's agent used per client until they finished. NaN without an agent. */
  readonly agentCpuMs: number;
  readonly results: readonly Result[];
  /** Those of the client's packets that the server has logged. */
  readonly delivered: readonly string[];
}

const SPECIAL_KINDS: readonly Kind[] = ["post-start", "sidecar", "static", "unmirrored", "one-datagram"];
const OUTAGE_KINDS: readonly Kind[] = ["allowed", "post-start"];
/** Time after which clients count as stuck, from the last one that finished. It exceeds their own timeouts. */
const STUCK_MS = 60_000;
/** Polling files on the node's disk costs little, and is much faster than the kubelet's status updates. */
const FILE_WAIT = { ...CLUSTER_WAIT, intervalMs: 20 };

const isStatic = ({ kind }: Client): boolean => kind === "static" || kind === "unmirrored";
const list = (items: readonly object[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });

/** Reads the standard output of a pod's containers from the node's disk, with the time of each line in epoch ms. */
function readLog({ sandbox }: ClusterNode, pod: string): { timeMs: number; text: string }[] {
  return globSync(join(sandbox.directory, `disk/var/log/pods/*_${pod}[_-]*/*/*.log`))
    .flatMap((file) => [...readFileSync(file, "utf8").matchAll(/^(\S+) stdout F (.*)\n/gm)])
    .map(([, time = "", text = ""]) => ({ timeMs: Date.parse(time), text }));
}

/** Returns the CPU time of all threads of a node's agent in milliseconds, or NaN if the node has no agent. */
async function agentCpuMsOf({ sandbox }: ClusterNode): Promise<number> {
  // The brackets keep the pattern from matching this command.
  const stat = await sandbox.shell(
    `for file in $(grep -ls 'bulrush-agent[.]js' /proc/[0-9]*/cmdline); do cat "$(dirname "$file")/stat" || true; done`,
  );
  // Fields 14 and 15 of proc_pid_stat(5), in ticks of 10 ms.
  const [user, system] = stat.split(") ")[1]?.split(" ").slice(11, 13) ?? [];
  return 10 * (Number(user) + Number(system));
}

/** Runs the clients against one server, on a cluster of two nodes that has a pod network. */
export class NoHarmTestbed {
  readonly #cluster: Cluster;
  readonly #node: ClusterNode;
  readonly #server: readonly string[];
  /** Below the ephemeral ports, so that no other connection has a client's ID as its source port. */
  #nextId = 10_000;
  #mode: Mode = "no-policy";

  private constructor(cluster: Cluster, server: readonly string[]) {
    this.#cluster = cluster;
    this.#node = cluster.node(CLIENT_NODE);
    this.#server = server;
  }

  static async deploy(cluster: Cluster): Promise<NoHarmTestbed> {
    await cluster.importImage(await buildImage());
    await cluster.apply(...FIXTURE);
    await cluster.wait("condition=Ready", "pods", "--all");
    await cluster.waitForDns();
    const addresses = await cluster.kubectl("get", "pod/server", "--output=jsonpath={.status.podIPs[*].ip}");
    return new NoHarmTestbed(cluster, addresses.split(" "));
  }

  /** Replaces the policies with those of `mode`, runs every stage, and removes the clients. */
  async run(mode: Mode, size: Size): Promise<Observation[]> {
    await this.#setMode(mode);
    const idle = this.#allocated();
    // Other pods, such as those of `helm test`, may still be terminating.
    const isIdle = (): boolean => this.#allocated().every((address) => idle.includes(address));
    const released = (): Promise<unknown> => waitFor("the clients' addresses to be released", isIdle, FILE_WAIT);
    const observations: Omit<Observation, "delivered">[] = [];
    const start = async (stage: Stage, kinds: readonly Kind[]): Promise<void> => {
      observations.push(...(await this.#start(stage, kinds)));
    };
    const kindAt = (index: number, period: number): Kind => (index % period === period - 1 ? "denied" : "allowed");

    progress(`${size.singly} pods one by one`);
    for (let index = 0; index < size.singly; index++) await start("singly", [kindAt(index, size.singly)]);
    await released();

    progress(`${size.reused} pods with the same address`);
    const rewind = this.#lastReserved();
    const addresses = new Set<string>();
    for (let index = 0; index < size.reused; index++) {
      for (const [file, address] of rewind) writeFileSync(file, address);
      await start("reused", [kindAt(index, 2)]);
      addresses.add([...this.#lastReserved().values()].join());
      await released();
    }
    assert.equal(addresses.size, 1, `The pods did not reuse one address: ${[...addresses].join(" ")}`);

    progress("Pods with hooks, and static pods");
    await start("special", SPECIAL_KINDS);
    await this.#checkMirrorPods();
    await this.#removeClients();
    await released();

    progress(`${size.burst} pods at once`);
    await start(
      "burst",
      Array.from({ length: size.burst }, (_, index) => kindAt(index, 4)),
    );
    await released();
    await this.#removeClients();
    return this.#withDeliveries(observations);
  }

  /** Removes the policies, and runs clients from start to finish during an outage. */
  async runDuring(outage: Outage): Promise<Observation[]> {
    await this.#setMode("no-policy");
    const clients = this.#describe(OUTAGE_KINDS);
    const createdMs = Date.now();
    const endOutage = await outage(this.#cluster, async () => {
      await this.#create(clients);
      return clients.map(({ name }) => `pod/${name}`);
    });
    await this.#awaitClients("outage", clients);
    const observations = this.#withDeliveries(this.#observe("outage", clients, createdMs, Number.NaN));
    await endOutage();
    await this.#removeClients();
    return observations;
  }

  #withDeliveries(observations: readonly Omit<Observation, "delivered">[]): Observation[] {
    const logged = new Set(readLog(this.#cluster.node(SERVER_NODE), "server").map(({ text }) => text));
    return observations.map((entry) => ({
      ...entry,
      delivered: entry.client.packets.filter((packet) => logged.has(packet)),
    }));
  }

  async #setMode(mode: Mode): Promise<void> {
    const previous = POLICIES[this.#mode];
    if (previous.length > 0) await this.#cluster.controlPlane.run(["kubectl", "delete", "-f", "-"], list(previous));
    this.#mode = mode;
    await this.#expectWitness(GUARDED_PORT, "");
    const next = POLICIES[mode];
    if (next.length > 0) await this.#cluster.apply(...next);
    await this.#expectFailClosed(mode !== "no-policy");
    if (mode === "no-policy") await this.#expectNoGate();
    if (isOpen(mode)) return;
    await this.#expectWitness(GUARDED_PORT, "timeout");
    await this.#expectWitness(PUBLIC_PORT, "");
  }

  /** Waits until the clients' node denies unknown pods, or does not. The witness is known, so it cannot show that. */
  async #expectFailClosed(expected: boolean): Promise<void> {
    await waitFor(
      `${CLIENT_NODE} to ${expected ? "deny" : "allow"} unknown pods`,
      async () => {
        const rules = await this.#node.sandbox.shell("nft --terse list ruleset");
        return rules.includes("Unknown interface") === expected;
      },
      CLUSTER_WAIT,
    );
  }

  /** Waits until new pods no longer pass the CNI gate. An agent that stopped before that would hold them. */
  async #expectNoGate(): Promise<void> {
    await waitFor(
      `${CLIENT_NODE} to remove the CNI gate`,
      async () => assert.doesNotMatch(await this.#node.sandbox.shell("ls /etc/cni/net.d"), /bulrush-gate\.conflist/),
      CLUSTER_WAIT,
    );
  }

  async #expectWitness(port: number, error: string): Promise<void> {
    await waitFor(
      `the witness's connection to port ${port} to end in ${error || "success"}`,
      async () => {
        const output = await this.#cluster.kubectl("exec", "witness", "--", "sh", "-c", witnessCommand(port));
        assert.equal((JSON.parse(output) as Result).error, error);
      },
      CLUSTER_WAIT,
    );
  }

  /** Starts clients together, and returns when they have finished or are stuck. */
  async #start(stage: Stage, kinds: readonly Kind[]): Promise<Omit<Observation, "delivered">[]> {
    const clients = this.#describe(kinds);
    const startCpuMs = await agentCpuMsOf(this.#node);
    const createdMs = Date.now();
    await this.#create(clients);
    await this.#awaitClients(stage, clients);
    const agentCpuMs = ((await agentCpuMsOf(this.#node)) - startCpuMs) / clients.length;
    return this.#observe(stage, clients, createdMs, agentCpuMs);
  }

  #describe(kinds: readonly Kind[]): Client[] {
    return kinds.map((kind) => describeClient(kind, this.#nextId++, this.#server));
  }

  async #create(clients: readonly Client[]): Promise<void> {
    const node = this.#node;
    for (const { name, manifest } of clients.filter(isStatic)) {
      // The kubelet must not see a half-written manifest.
      node.sandbox.write(name, manifest);
      renameSync(join(node.sandbox.directory, name), join(node.staticPodPath, name));
    }
    await this.#cluster.controlPlane.run(
      ["kubectl", "create", "--validate=false", "-f", "-"],
      list(clients.filter((client) => !isStatic(client)).map(({ manifest }) => manifest)),
    );
  }

  async #awaitClients(stage: Stage, clients: readonly Client[]): Promise<void> {
    const node = this.#node;
    for (const { name } of clients) {
      const deadline = performance.now() + STUCK_MS;
      while (!readLog(node, name).some(({ text }) => text === "finished") && performance.now() < deadline)
        await sleep(stage === "burst" ? 250 : FILE_WAIT.intervalMs);
      if (performance.now() >= deadline) break;
    }
  }

  #observe(
    stage: Stage,
    clients: readonly Client[],
    createdMs: number,
    agentCpuMs: number,
  ): Omit<Observation, "delivered">[] {
    return clients.map((client) => {
      const log = readLog(this.#node, client.name);
      const startMs = (log.find(({ text }) => text === "started")?.timeMs ?? Number.NaN) - createdMs;
      const results = log.filter(({ text }) => text.startsWith("{")).map(({ text }) => JSON.parse(text) as Result);
      return { client, stage, startMs, agentCpuMs, results };
    });
  }

  async #checkMirrorPods(): Promise<void> {
    assert.match(await this.#cluster.kubectl("get", "pods", "--output=name"), /^pod\/static-/m);
    assert.equal(await this.#cluster.kubectl("get", "pods", "-n", RESTRICTED_NAMESPACE, "--output=name"), "");
  }

  async #removeClients(): Promise<void> {
    for (const file of globSync(join(this.#node.staticPodPath, "*"))) rmSync(file);
    const selector = "--field-selector=metadata.name!=server,metadata.name!=witness";
    await this.#cluster.kubectl("delete", "pods", selector, "--wait=false");
  }

  #hostLocalFiles(pattern: string): string[] {
    return globSync(join(this.#node.sandbox.directory, "disk/var/lib/cni/networks/*", pattern)).toSorted();
  }

  /** Lists the addresses that host-local has allocated on the clients' node. */
  #allocated(): string[] {
    return this.#hostLocalFiles("{10.,fd00:}*").map((file) => basename(file));
  }

  /** Returns the files in which host-local records where to continue allocating, with their contents. */
  #lastReserved(): Map<string, string> {
    const files = this.#hostLocalFiles("last_reserved_ip.*");
    assert.equal(files.length, 2, "Expected one host-local range per IP family");
    return new Map(files.map((file) => [file, readFileSync(file, "utf8")]));
  }
}
