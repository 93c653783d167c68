import assert from "node:assert/strict";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { formatAddress, parseAddress } from "@bulrush/ip";
import type { Resource, Update } from "@bulrush/model";
import { openRouteConnection } from "@bulrush/netlink";
import { type ServerAddress, type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { type FaultProxy, waitFor } from "@bulrush/testkit";
import type { KubeAdmin } from "../kube/kube-admin.ts";
import { writeKubeconfig } from "../kube/kube-files.ts";
import { ShippedRole } from "../kube/shipped-role.ts";
import { SYNC_PORT } from "../lab/layout.ts";
import { reconcilePods } from "../lab/reconcile-pods.ts";
import { KubernetesStore, putObject } from "../lab/kubernetes-store.ts";
import { LabNetwork } from "../lab/network.ts";
import { type LabPlan, planLab } from "../lab/plan.ts";
import { Prober } from "../lab/prober.ts";
import { type AgentLaunch, LAUNCHERS } from "../launcher.ts";
import type { Env } from "../program.ts";
import { clientTlsParameters } from "../tls.ts";
import { type ClusterTls, issueClusterTls } from "./cluster-tls.ts";
import { type ClusterNode, type NodeProcess, stopGracefully, notReadyReason } from "./node-process.ts";
import { TyphaView } from "./typha-view.ts";

/**
 * The API server's address. It is on the loopback device of the network namespace that routes between the test hosts.
 */
const API_ADDRESS = "10.96.0.1";
const TIMEOUT_MS = 300_000;
const RELIST_INTERVAL_MS = 10_000;
const DIRECTORY = "/run/bulrush-cluster";
const KUBECONFIG = join(DIRECTORY, "kubeconfig");
const SERVICE = { name: "calico-typha", namespace: "kube-system" } as const;
const SERVICE_PORTS = [{ name: "calico-typha", port: SYNC_PORT, protocol: "TCP" }] as const;
const HEALTH_PORTS = { "bulrush-typha": 9098, "bulrush-agent": 9099 } as const;

/**
 * Runs Typhas and agents as plain processes on simulated hosts, against a real API server. The Helm chart, images and
 * probes are covered by the real-cluster scenario instead.
 *
 * ```
 *   kube-apiserver + etcd <── the test writes Nodes, pods, policies and Typha's EndpointSlice
 *      ^ watch      ^ discovery
 *    Typha <─mTLS─ agent ──> kernel of its host
 *      ^── TyphaView: which sequence has each agent applied?
 * ```
 */
export class ClusterFixture {
  readonly network: LabNetwork;
  readonly prober: Prober = new Prober();
  readonly store: KubernetesStore;
  /** The certificate files that all running Typhas and agents read. */
  readonly tls: ClusterTls;
  readonly #nodes: readonly ClusterNode[];
  readonly #typhas = new Map<NodeProcess, TyphaView>();
  /** Running agents, keyed by node name. */
  readonly #agents = new Map<string, NodeProcess>();
  #plan: LabPlan = { hosts: [], pods: [], skipped: [] };
  #serial = 0;

  private constructor(network: LabNetwork, store: KubernetesStore, tls: ClusterTls, nodes: readonly string[]) {
    this.network = network;
    this.store = store;
    this.tls = tls;
    this.#nodes = nodes.map((name, i) => {
      const address = must(parseAddress(`192.0.2.${i + 1}`), "an address");
      const { namespace } = network.addHost({ name, addresses: [address] });
      return { name, address: formatAddress(address), network: namespace };
    });
  }

  /**
   * Starts the API server and creates the named nodes, without Typhas or agents. Must run in the test's private Linux
   * namespaces.
   */
  static async create(nodes: readonly string[]): Promise<ClusterFixture> {
    const network = new LabNetwork();
    const routes = openRouteConnection();
    const device = must(routes.link("lo"), "a loopback device").index;
    routes.write({ kind: "replace-address", address: { device, address: `${API_ADDRESS}/32` } });
    routes.close();
    const store = await KubernetesStore.start({ extraArgs: ["--bind-address=0.0.0.0"] });
    const fixture = new ClusterFixture(network, store, issueClusterTls(join(DIRECTORY, "tls")), nodes);
    const { admin, files, port } = store.server;
    const { token } = await ShippedRole.install(admin);
    writeKubeconfig(KUBECONFIG, `https://${API_ADDRESS}:${port}`, files.caPem, token);
    await admin.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: SERVICE.namespace } });
    await admin.apply({ apiVersion: "v1", kind: "Service", metadata: SERVICE, spec: { ports: SERVICE_PORTS } });
    await fixture.write([]);
    return fixture;
  }

  get admin(): KubeAdmin {
    return this.store.server.admin;
  }

  get plan(): LabPlan {
    return this.#plan;
  }

  get typhas(): readonly NodeProcess[] {
    return [...this.#typhas.keys()];
  }

  get agents(): readonly NodeProcess[] {
    return [...this.#agents.values()];
  }

  /** Returns a Kubernetes Node resource for each host. */
  nodeResources(): Resource[] {
    return this.#nodes.map(({ name, address }) => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name, labels: { "kubernetes.io/os": "linux", "kubernetes.io/hostname": name } },
      status: { addresses: [{ type: "InternalIP", address }] },
    }));
  }

  /** Starts the Typhas and one agent per node with additional environment variables, and waits until all are ready. */
  async start(typhas: number, env: Env = {}): Promise<void> {
    await this.#addTyphas(typhas, env);
    for (const node of this.#nodes) this.#startAgent(node, env);
    await this.#waitUntilReady(this.agents);
  }

  /** Replaces the Typhas one at a time, draining each after its replacement is ready. Needs a node without Typha. */
  async rollTyphas(env: Env = {}): Promise<void> {
    const previous = new Map(this.#typhas);
    for (const [old, view] of previous) {
      await this.#addTyphas(1, env);
      this.#typhas.delete(old);
      await this.#publishEndpoints();
      await stopGracefully(old).finally(() => view.close());
    }
  }

  /** Replaces the agents one at a time. */
  async rollAgents(env: Env = {}): Promise<void> {
    for (const old of this.agents) {
      await stopGracefully(old);
      await this.#waitUntilReady([this.#startAgent(old.node, env)]);
    }
  }

  /**
   * Writes the resources to the API server, creates the pods' interfaces, and waits until every Typha serves the
   * resources and every agent has applied them.
   */
  async sync(resources: readonly Resource[]): Promise<void> {
    await this.write(resources);
    await this.waitForSync();
  }

  /** Writes the resources and creates the pods' interfaces, without waiting for Typhas or agents. */
  async write(resources: readonly Resource[]): Promise<void> {
    const { updates, problems } = await this.store.sync([...this.nodeResources(), ...resources]);
    if (problems.length > 0) throw new Error(problems.join("\n"));
    this.#plan = planLab([...this.nodeResources(), ...resources], updates);
    reconcilePods(this, this.#plan);
  }

  /** Returns the sync addresses of the running Typhas. */
  servers(): readonly ServerAddress[] {
    return this.typhas.map(({ node }) => ({ host: node.address, port: SYNC_PORT }));
  }

  /** Starts an additional client with an agent's certificate. The caller stops it. */
  startClient(hostname: string): SyncClient {
    const tls = must(tlsFromParameters(clientTlsParameters(this.tls.client)), "TLS");
    return startTestClient({ servers: this.servers(), tls, hostname });
  }

  /** Forwards a local port to a Typha's admin API, like `kubectl port-forward`. The caller closes the proxy. */
  forward(typha: NodeProcess): Promise<FaultProxy> {
    return must(this.#typhas.get(typha), "a Typha").forward();
  }

  /** Sends a GET request to a Typha's admin API and returns the parsed JSON response. */
  async queryTypha(typha: NodeProcess, path: string): Promise<unknown> {
    return must(this.#typhas.get(typha), "a Typha").query(path);
  }

  /** Converts the API server's current resources to the KVs that Typha should serve. */
  async #updates(): Promise<readonly Update[]> {
    return convertResources(await this.store.list()).updates;
  }

  /**
   * Waits until every Typha serves the API server's contents and every agent has applied them. Each retry lists the
   * contents again, because Typha's own EndpointSlice can change during the wait.
   */
  async waitForSync(): Promise<void> {
    let reached: readonly { readonly view: TyphaView; readonly sequence: number }[] = [];
    await this.until("every Typha is in sync with the API server", async () => {
      const updates = await this.#updates();
      const views = [...this.#typhas.values()];
      const checks = views.map(async (view) => ({
        view,
        sequence: await view.waitForState(updates, RELIST_INTERVAL_MS),
      }));
      // Let all checks finish, even if one fails, so that they do not overlap with the next retry.
      await Promise.allSettled(checks);
      reached = await Promise.all(checks);
      return undefined;
    });
    await this.until("every agent has applied the current state", async () => {
      const applied = new Set<string>();
      for (const { view, sequence } of reached)
        for (const host of await view.hostsThatApplied(sequence)) applied.add(host);
      const lagging = [...this.#agents.keys()].filter((name) => !applied.has(name));
      return lagging.length === 0 ? undefined : lagging.join(", ");
    });
  }

  /** Creates a pod's network, like a CNI plugin, and starts its listeners. The agent programs the route to the pod. */
  addPod(plan: LabPlan["pods"][number]): void {
    const { namespace } = this.network.addPod(plan);
    for (const { protocol, port } of plan.ports) this.prober.serve(namespace, protocol, port);
  }

  /** Polls until `check` returns undefined instead of a reason. Fails at once if a Typha or an agent has exited. */
  async until(description: string, check: () => string | undefined | Promise<string | undefined>): Promise<void> {
    const assertAllRunning = (): void => {
      for (const { program } of [...this.typhas, ...this.agents]) program.assertRunning();
    };
    assertAllRunning();
    const options = {
      timeoutMs: TIMEOUT_MS,
      intervalMs: 50,
      onRetry: assertAllRunning,
      diagnostics: () => this.logs(),
    };
    await waitFor(description, async () => assert.ifError(await check()), options);
  }

  logs(): string {
    return [...this.typhas, ...this.agents].map(({ name, program }) => `--- ${name}\n${program.logTail(8)}`).join("\n");
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#typhas.values()].map((view) => view.close()));
    await Promise.all([...this.agents, ...this.typhas].map(({ program }) => program.stop("SIGKILL")));
    this.prober.close();
    this.network.close();
    await this.store.stop();
  }

  async #addTyphas(count: number, env: Env): Promise<void> {
    for (let i = 0; i < count; i++) {
      const free = this.#nodes.find((node) => !this.typhas.some((typha) => typha.node === node));
      const typha = this.#spawn("bulrush-typha", must(free, "a node without Typha"), {
        tls: this.tls.server,
        env: { TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes", ...env },
      });
      this.#typhas.set(typha, new TyphaView(typha, this.tls.client));
    }
    await this.#waitUntilReady(this.typhas);
    await this.#publishEndpoints();
  }

  #startAgent(node: ClusterNode, env: Env): NodeProcess {
    const directory = join(DIRECTORY, node.name);
    const agent = this.#spawn("bulrush-agent", node, {
      hostname: node.name,
      tls: this.tls.client,
      stateDir: join(directory, "state"),
      adminSocket: join(directory, "agent.sock"),
      env: {
        FELIX_TYPHAK8SNAMESPACE: SERVICE.namespace,
        FELIX_TYPHAK8SSERVICENAME: SERVICE.name,
        FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT",
        FELIX_ENDPOINTSTATUSPATHPREFIX: directory,
        FELIX_MTUFILE: join(directory, "mtu"),
        ...env,
      },
    });
    this.#agents.set(node.name, agent);
    return agent;
  }

  #spawn(command: keyof typeof HEALTH_PORTS, node: ClusterNode, settings: Omit<AgentLaunch, "logFile">): NodeProcess {
    const name = `${command}-${++this.#serial}`;
    const logFile = join(DIRECTORY, `${name}.log`);
    const datastore = { DATASTORE_TYPE: "kubernetes", KUBECONFIG };
    const program = LAUNCHERS[command]({ namespace: node.network, logFile, datastore, health: true, ...settings });
    return { name, node, program, logFile, healthPort: HEALTH_PORTS[command] };
  }

  async #waitUntilReady(processes: readonly NodeProcess[]): Promise<void> {
    for (const process of processes) await this.until(`${process.name} is ready`, () => notReadyReason(process));
  }

  /** Writes the EndpointSlice of Typha's Service, because this cluster has no controller to do it. */
  #publishEndpoints(): Promise<void> {
    return putObject(this.admin, {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { ...SERVICE, labels: { "kubernetes.io/service-name": SERVICE.name } },
      addressType: "IPv4",
      ports: SERVICE_PORTS,
      endpoints: this.typhas.map(({ node }) => ({
        addresses: [node.address],
        conditions: { ready: true },
        nodeName: node.name,
      })),
    });
  }
}
