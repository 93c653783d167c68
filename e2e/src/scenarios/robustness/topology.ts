import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { parseAddress } from "@bulrush/ip";
import { openRouteConnection } from "@bulrush/netlink";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { fetchClients, fetchReadiness } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { bindMount, mountTmpfs } from "../../harness/lab/posix.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Env, Program } from "../../harness/program.ts";
import { typhaTlsEnv } from "../../harness/tls.ts";
import { DATASTORE_ADDRESS, type Datastore, type DatastoreLink } from "./datastores.ts";
import { nodeResources, REMOTE } from "./workload.ts";

/** The nodes whose agents use Typha. They find it through its Service, or on etcd, through a name with two addresses. */
export const TYPHA_NODES = ["node-a", "node-b"] as const;
/** The node whose agent reads the datastore. */
export const DIRECT_NODE = "node-c";
const ADDRESSES = ["198.18.255.11", "198.18.255.12"];
const PORT = 5473;
const FORWARDING = "/proc/sys/net/ipv4/ip_forward";
const SERVICE = "calico-typha";

/** A Typha process that can be restarted, with the proxies on both sides of it. */
export class Replica {
  readonly name: string;
  readonly link: DatastoreLink;
  /** The proxy through which the agents connect. */
  readonly front: FaultProxy;
  readonly address: string;
  /** The sync port on 127.0.0.1, behind `front`. */
  readonly port: number;
  isReachable = true;
  isTerminating = false;
  readonly #env: Env;
  readonly #file: string;
  #program: Program | undefined;

  constructor(index: number, link: DatastoreLink, front: FaultProxy, directory: string, env: Env) {
    this.name = `typha-${index}`;
    this.link = link;
    this.front = front;
    this.address = must(ADDRESSES[index], "an address");
    this.port = front.targetPort = 6000 + 10 * index;
    this.#file = join(directory, this.name);
    this.#env = {
      ...env,
      ...link.env,
      TYPHA_REPLICANAME: this.name,
      TYPHA_SERVERHOST: "127.0.0.1",
      TYPHA_SERVERPORT: String(this.port),
      TYPHA_ADMINPORT: String(this.port + 1),
      TYPHA_HEALTHENABLED: "true",
      TYPHA_HEALTHPORT: String(this.port + 2),
      TYPHA_STALEAFTERSECS: "40",
      TYPHA_SERVERPINGINTERVALSECS: "1",
      TYPHA_SERVERPONGTIMEOUTSECS: "20",
      TYPHA_SHUTDOWNTIMEOUTSECS: "10",
      TYPHA_SHUTDOWNCONNECTIONDROPINTERVALMAXSECS: "0.05",
      TYPHA_CONNECTIONREBALANCINGMODE: "peers",
      TYPHA_CONNECTIONREBALANCEBELOWLIMIT: "false",
      TYPHA_PEERS: ADDRESSES.map((address) => `${address}:${PORT}`).join(),
    };
    this.configure("");
  }

  get program(): Program {
    return must(this.#program, this.name);
  }

  /** Replaces the settings file, and asks a running process to reload it. */
  configure(settings: string): void {
    writeFileSync(`${this.#file}.cfg`, `[default]\n${settings}\n`);
    this.#program?.child.kill("SIGHUP");
  }

  start(): void {
    this.isTerminating = false;
    const args = ["--config-file", `${this.#file}.cfg`];
    this.#program = launchTypha({ args, env: this.#env, logFile: `${this.#file}.log` });
  }

  async readiness(): ReturnType<typeof fetchReadiness> {
    return fetchReadiness(this.port + 2).catch(() => ({ ready: false, text: "no response" }));
  }

  /** Returns whether the node's agent has applied this replica's stream. */
  async serves(node: string): Promise<boolean> {
    const clients = await fetchClients(this.port + 1);
    return clients.some(({ hostname, appliedSequence }) => hostname === node && appliedSequence !== null);
  }

  /** Returns how often this replica has refused the node's agent for being ahead. */
  refusals(node: string): number {
    const lines = this.program.logTail(Number.POSITIVE_INFINITY).split("\n");
    return lines.filter((line) => line.includes("not-in-sync") && line.includes(node)).length;
  }
}

/**
 * The processes and the network of a run.
 *
 * ```
 *               ┌─ link ─ typha-0 ─ front ─┐   ┌─ node-a
 *   datastore ──┼─ link ─ typha-1 ─ front ─┴───┴─ node-b
 *               └─ link ───────────────────────── node-c
 * ```
 */
export class Topology {
  readonly cluster: Lab;
  readonly datastore: Datastore;
  readonly nodes: readonly string[];
  readonly replicas: readonly Replica[];
  /** The links of the replicas, and the one that the agents share. */
  readonly links: readonly DatastoreLink[];
  readonly #directory: string;
  #isStopped = false;

  private constructor(fields: Pick<Topology, "cluster" | "datastore" | "nodes" | "replicas" | "links">, path: string) {
    this.cluster = fields.cluster;
    this.datastore = fields.datastore;
    this.nodes = fields.nodes;
    this.replicas = fields.replicas;
    this.links = fields.links;
    this.#directory = path;
  }

  /** Creates the network and an empty datastore. Starts no Typha or agent. */
  static async create(workDir: string, open: () => Promise<Datastore>, nodes: readonly string[]): Promise<Topology> {
    let opened: Datastore | undefined;
    const cluster = await Lab.create({
      workDir,
      manifestDir: workDir,
      openStore: async () => (opened = await open()).store,
    });
    const datastore = must(opened, "a datastore");
    const routes = openRouteConnection();
    const device = must(routes.link("lo"), "a loopback device").index;
    for (const address of [DATASTORE_ADDRESS, ...ADDRESSES])
      routes.write({ kind: "replace-address", address: { device, address: `${address}/32` } });
    routes.close();
    writeFileSync(join(workDir, "hosts"), `127.0.0.1 localhost\n${ADDRESSES.map((ip) => `${ip} typha\n`).join("")}`);
    bindMount(join(workDir, "hosts"), "/etc/hosts");
    const replicas: Replica[] = [];
    for (const [index, listenHost] of ADDRESSES.entries()) {
      const front = await FaultProxy.start(undefined, { listenHost, listenPort: PORT });
      replicas.push(new Replica(index, await datastore.link("typha"), front, workDir, typhaTlsEnv(cluster.tls.server)));
    }
    const links = [...replicas.map(({ link }) => link), await datastore.link("agent")];
    const topology = new Topology({ cluster, datastore, nodes, replicas, links }, workDir);
    for (const [name, address] of Object.entries(REMOTE))
      cluster.network.addHost({ name, addresses: [must(parseAddress(address), address)] });
    for (const node of nodes) {
      // A file system of its own lets a fault fill the node's disk.
      mkdirSync(topology.stateDir(node));
      mountTmpfs(topology.stateDir(node));
      execFileSync("mount", ["-o", "remount,size=32m", topology.stateDir(node)]);
    }
    topology.boot([]);
    if (datastore.name === "kubernetes") for (const replica of replicas) void topology.#publishEndpoint(replica);
    return topology;
  }

  stateDir(node: string): string {
    return join(this.#directory, `state-${node}`);
  }

  deleteState(node: string): void {
    for (const name of readdirSync(this.stateDir(node))) rmSync(join(this.stateDir(node), name), { recursive: true });
  }

  /** Creates missing nodes, and gives `rebooted` ones new devices, no ruleset and no routes. Forwarding is off. */
  boot(rebooted: readonly string[]): void {
    const { network } = this.cluster;
    for (const { plan } of network.pods) if (rebooted.includes(plan.host)) network.removePod(plan.name);
    for (const node of rebooted) network.removeHost(node);
    const created = this.nodes.filter((node) => network.host(node) === undefined);
    const resources = nodeResources(this.nodes);
    this.cluster.reconcile(resources, convertResources(resources).updates);
    for (const node of created) network.host(node)?.namespace.run(() => writeFileSync(FORWARDING, "0"));
  }

  startAgent(node: string): void {
    const { env } = must(this.links.at(-1), "the agents' link");
    const hasDiscovery = node !== DIRECT_NODE && this.datastore.name === "kubernetes";
    this.cluster.startAgent(node, {
      FELIX_TYPHAADDR: node === DIRECT_NODE || hasDiscovery ? "" : `typha:${PORT}`,
      ...((node === DIRECT_NODE || hasDiscovery) && env),
      ...(hasDiscovery && { FELIX_TYPHAK8SSERVICENAME: SERVICE }),
      // Shorter than the default, but longer than a replica holds the hello of a client that is ahead.
      FELIX_TYPHAREADTIMEOUT: "15",
      // Status reports would make etcd's revisions unpredictable.
      FELIX_REPORTINGINTERVALSECS: "0",
    });
  }

  get programs(): Program[] {
    return [...this.replicas.map(({ program }) => program), ...this.nodes.map((node) => this.cluster.agent(node))];
  }

  logs(): string {
    const replicas = this.replicas.map(({ name, program }) => `--- ${name}\n${program.logTail()}`);
    return [...replicas, this.cluster.logs()].join("\n");
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.programs.map((program) => program.stop("SIGKILL")));
    for (const { front } of this.replicas) front.close();
    for (const { tcp, proxy } of this.links) {
      tcp.close();
      proxy.stop();
    }
    await this.cluster.stop();
  }

  /** Keeps a replica's EndpointSlice equal to its readiness, as a kubelet and the EndpointSlice controller do. */
  async #publishEndpoint(replica: Replica): Promise<void> {
    let published = "";
    const publish = async (): Promise<boolean> => {
      const serving = (await replica.readiness()).ready && replica.isReachable;
      const conditions = { ready: serving && !replica.isTerminating, serving, terminating: replica.isTerminating };
      // A restore, which restarts the API server, may have changed the slice.
      const state = JSON.stringify([conditions, this.datastore.server.pid]);
      if (state === published || this.#isStopped) return this.#isStopped;
      const slice = {
        apiVersion: "discovery.k8s.io/v1",
        kind: "EndpointSlice",
        metadata: { name: replica.name, namespace: "kube-system", labels: { "kubernetes.io/service-name": SERVICE } },
        addressType: "IPv4",
        ports: [{ name: SERVICE, port: PORT, protocol: "TCP" }],
        endpoints: [{ addresses: [replica.address], conditions }],
      };
      await this.datastore.put(slice);
      published = state;
      return false;
    };
    await waitFor(publish, { timeoutMs: Number.POSITIVE_INFINITY, intervalMs: 200 });
  }
}
