import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import { parseAddress } from "@bulrush/ip";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { connectInside, getInside } from "../../harness/cluster/namespace-http.ts";
import { fetchFlows } from "../../harness/endpoints.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { putObject } from "../../harness/lab/kubernetes-store.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { deviceOf } from "../../harness/lab/network.ts";
import { type Probe, Prober } from "../../harness/lab/prober.ts";
import { MANAGER_HEALTH_PORT, MANAGER_PORT } from "../../harness/manager.ts";
import { launchAgent, launchManager } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { type RecordControlPlane, DIRECTORY } from "./control-plane.ts";
import type { Database } from "./databases.ts";
import { Ledger, type LedgerPod, WARM_UP_PORT } from "./ledger.ts";
import type { UploadService } from "./upload-service.ts";

const AGENT_HEALTH_PORT = 9099;

export interface SiteNode {
  readonly name: string;
  readonly address: string;
  /** The first three bytes of the pod CIDR. */
  readonly podPrefix: string;
  readonly network: NetNamespace;
  /** The last byte of the newest pod address. */
  lastPod: number;
  agent?: Program | undefined;
  manager?: { readonly program: Program; readonly api: FaultProxy } | undefined;
}

/** A pod that is scheduled, and has no network yet. */
export interface PendingPod {
  readonly workload: string;
  readonly node: SiteNode;
  readonly object: KubeObject;
}

export interface SitePod extends PendingPod, LedgerPod {
  readonly address: string;
  readonly network: NetNamespace;
  readonly ports: Set<number>;
}

const addressOf = (text: string) => must(parseAddress(text), text);

/**
 * The nodes, agents and pods that report to the managers of one database. The pods have one namespace, which is named
 * after the database. The site plays the scheduler, the kubelets and the CNI plugin.
 */
export class RecordSite {
  readonly database: Database;
  readonly service: UploadService;
  readonly ledger: Ledger;
  readonly nodes: SiteNode[] = [];
  /** The running pod of each workload. */
  readonly pods: Map<string, SitePod> = new Map();
  readonly #plane: RecordControlPlane;
  readonly #number: number;
  readonly #prober = new Prober({ connectTimeoutMs: 30_000 });
  #serial = 0;

  /** @param number Separates the addresses of the sites. */
  constructor(plane: RecordControlPlane, number: number, database: Database, service: UploadService) {
    this.#plane = plane;
    this.#number = number;
    this.database = database;
    this.service = service;
    this.ledger = new Ledger(database.name);
  }

  get namespace(): string {
    return this.database.name;
  }

  pod(workload: string): SitePod {
    return must(this.pods.get(workload), `a pod of ${workload}`);
  }

  /** Adds a node with a new name, address and pod CIDR, and without an agent. */
  async addNode(): Promise<SiteNode> {
    const serial = ++this.#serial;
    const [name, address] = [`${this.namespace}-${serial}`, `192.168.${this.#number}.${serial}`];
    const podPrefix = `10.${64 + this.#number}.${serial}`;
    const { namespace: network } = this.#plane.network.addHost({ name, addresses: [addressOf(address)] });
    await putObject(this.#plane.admin, {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      spec: { podCIDR: `${podPrefix}.0/24` },
      status: { addresses: [{ type: "InternalIP", address }] },
    });
    const node = { name, address, podPrefix, network, lastPod: 1 };
    this.nodes.push(node);
    return node;
  }

  /** Shuts down a node that has no pods and no manager, and deletes it with its disk. */
  async removeNode(node: SiteNode): Promise<void> {
    await this.stopAgent(node);
    this.nodes.splice(this.nodes.indexOf(node), 1);
    this.#plane.network.removeHost(node.name);
    rmSync(join(DIRECTORY, node.name), { recursive: true });
    await this.#plane.admin.delete({ apiVersion: "v1", kind: "Node", metadata: { name: node.name } });
  }

  async startAgent(node: SiteNode): Promise<void> {
    node.agent = launchAgent({
      namespace: node.network,
      logFile: join(DIRECTORY, `agent-${node.name}.log`),
      env: {
        ...(await this.#plane.agentEnv(node.name)),
        FELIX_MANAGERADDR: this.service.address,
        FELIX_HEALTHENABLED: "true",
        FELIX_STATEDIR: join(DIRECTORY, node.name),
        FELIX_ADMINSOCKETPATH: "none",
        FELIX_ENDPOINTSTATUSPATHPREFIX: "none",
        FELIX_MTUFILE: "none",
      },
    });
    await waitUntilReady(node, node.agent, AGENT_HEALTH_PORT);
  }

  async stopAgent(node: SiteNode): Promise<void> {
    const agent = must(node.agent, `an agent on ${node.name}`);
    assert.equal(await agent.stop(), 0, agent.logTail());
    node.agent = undefined;
  }

  async startManager(node: SiteNode): Promise<void> {
    const program = launchManager({
      namespace: node.network,
      logFile: join(DIRECTORY, `manager-${node.name}.log`),
      env: { ...(await this.#plane.managerEnv(node.name)), ...this.database.attach(node.name) },
    });
    const api = await FaultProxy.start(MANAGER_PORT, { dial: (port) => connectInside(node.network, port) });
    node.manager = { program, api };
    await waitUntilReady(node, program, MANAGER_HEALTH_PORT);
    this.service.endpoints.add(node.address);
  }

  async stopManager(node: SiteNode, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const { program, api } = must(node.manager, `a manager on ${node.name}`);
    program.assertRunning();
    this.service.endpoints.delete(node.address);
    node.manager = undefined;
    api.close();
    assert.equal(await program.stop(signal), signal === "SIGTERM" ? 0 : undefined, program.logTail());
  }

  /** Creates the pod of a Deployment's next revision, with a new name and template hash. */
  async schedule(workload: string, node: SiteNode): Promise<PendingPod> {
    // Kubernetes writes hashes and suffixes without vowels and without the digits 0, 1 and 3.
    const unique = String(++this.#serial).replaceAll(/\d/g, (digit) => "bcdfghjklm".charAt(Number(digit)));
    const hash = unique.padStart(10, "7");
    const replicaSet = `${workload}-${hash}`;
    const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: replicaSet, uid: hash, controller: true };
    const object = await this.#plane.admin.create({
      apiVersion: "v1",
      kind: "Pod",
      metadata: {
        namespace: this.namespace,
        generateName: `${replicaSet}-`,
        labels: { app: workload, "pod-template-hash": hash },
        ownerReferences: [owner],
      },
      spec: { nodeName: node.name, containers: [{ name: "main", image: "registry.invalid/none" }] },
    });
    return { workload, node, object };
  }

  /** Gives a pod its network, by default with a new address, and waits until it is reachable. */
  async run(pending: PendingPod, address = `${pending.node.podPrefix}.${++pending.node.lastPod}`): Promise<SitePod> {
    const { workload, node, object } = pending;
    const name = object.metadata.name ?? "";
    const { namespace: network } = this.#plane.network.addPod({
      name: `${this.namespace}/${name}`,
      host: node.name,
      interfaceName: deviceOf({ namespace: this.namespace, name }),
      addresses: [addressOf(address)],
      ports: [],
    });
    const pod = { ...pending, address, network, ports: new Set<number>(), startMs: Date.now() };
    this.ledger.pods.push(pod);
    this.pods.set(workload, pod);
    const status = { phase: "Running", podIP: address, podIPs: [{ ip: address }] };
    await this.#plane.admin.patch(object, { status }, "status");
    // The agent adds the route after the policy. Until then, the node sends the probe back to the router.
    const probe = { ...this.#probe(node.network, pod, WARM_UP_PORT), expect: false };
    await waitFor(`${name} is reachable`, async () => (await this.#prober.run([probe]))[0] === true, {
      intervalMs: 50,
    });
    return pod;
  }

  async delete(pod: SitePod): Promise<void> {
    if (this.pods.get(pod.workload) === pod) this.pods.delete(pod.workload);
    this.#prober.remove(pod.network);
    this.#plane.network.removePod(`${this.namespace}/${pod.object.metadata.name}`);
    pod.endMs = Date.now();
    await this.#plane.admin.delete(pod.object);
  }

  /** Opens and closes `count` TCP connections, and enters them in the ledger. */
  async connect(from: SitePod, to: SitePod, port: number, count: number): Promise<void> {
    const results = await this.#prober.run(Array.from({ length: count }, () => this.#probe(from.network, to, port)));
    assert.ok(results.every(Boolean), `${from.workload} cannot connect to ${to.workload}`);
    this.ledger.add({ from, to, port, count });
  }

  /** Returns the answer of every running replica. */
  query(query: FlowQuery = { namespaces: [this.namespace] }): Promise<FlowRecord[]> {
    return Promise.all(this.#apis().map(({ port }) => fetchFlows(port, query)));
  }

  /** Returns the record as `bulrushctl` prints it. */
  async flows(): Promise<FlowRecord> {
    const { url } = must(this.#apis()[0], "a running manager");
    const { code, out, err } = await runCli(["flows", "-n", this.namespace, "-o", "json", "--admin", url]);
    assert.equal(code, 0, err);
    return JSON.parse(out) as FlowRecord;
  }

  logs(): string {
    const tails = this.nodes.flatMap(({ name, agent, manager }) => [
      `--- agent on ${name}\n${agent?.logTail(4) ?? "stopped"}`,
      `--- manager on ${name}\n${manager?.program.logTail(4) ?? "stopped"}`,
    ]);
    return tails.join("\n");
  }

  #apis(): FaultProxy[] {
    return this.nodes.flatMap(({ manager }) => manager?.api ?? []);
  }

  #probe(from: NetNamespace, to: SitePod, port: number): Probe {
    if (!to.ports.has(port)) this.#prober.serve(to.network, "TCP", port);
    to.ports.add(port);
    return { from, to: addressOf(to.address), protocol: "TCP", port };
  }
}

async function waitUntilReady({ network }: SiteNode, program: Program, port: number): Promise<void> {
  const isReady = async (): Promise<boolean> => (await getInside(network, port, "/readiness")).status === 200;
  await waitFor(`port ${port} reports readiness`, isReady, { ...program.whileRunning, intervalMs: 200 });
}
