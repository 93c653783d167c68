import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { CACHE, progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { Cgroup } from "./cgroups.ts";
import { type CniNetwork, type Member, POD_NETWORKS, type PodNetwork } from "./cni.ts";
import { type ControlPlaneOptions, startControlPlane } from "./control-plane.ts";
import { DNS_OBJECTS, DNS_REPLICAS } from "./coredns.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "./deadline.ts";
import { type HostLayout, SHELLS, STANDARD_LAYOUT } from "./host-layout.ts";
import { ClusterNode } from "./node.ts";
import { quote, Sandbox } from "./sandbox.ts";
import { runtimePackages } from "./tools.ts";

/**
 * Removes the state directory ($0) and the cgroups ($@) once standard input closes. It is a separate process so that it
 * also runs after a crash or SIGKILL. A cgroup cannot be removed until its processes have exited.
 */
const JANITOR = `
  read -r _
  for cgroup; do
    while [ -d "$cgroup" ] && ! find "$cgroup" -depth -type d -delete; do
      ((++attempts < 600)) || exit 1
      sleep 0.1
    done
  done
  rm -rf --one-file-system "$0"`;

/**
 * A dual-stack Kubernetes cluster that runs in Linux namespaces on the local machine. It starts with no nodes and no
 * CNI. CoreDNS starts as soon as a node has a pod network.
 */
export class Cluster {
  readonly directory: string = mkdtempSync(join(CACHE, "cluster-"));
  readonly controlPlane: Sandbox;
  readonly nodes: ClusterNode[] = [];
  readonly #cgroup = Cgroup.parent().child(`bulrush-${basename(this.directory)}`);
  readonly #janitor = spawn("bash", ["--norc", "-c", JANITOR, this.directory, ...this.#cgroup.directories], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  readonly #environment: Record<string, string>;
  readonly #imageStore: string;
  readonly #options: ControlPlaneOptions;
  readonly #otherHosts: Sandbox[] = [];
  #nodesAdded = 0;
  /** Each node's third-party pod network. Empty until `installCni()` has run. */
  readonly #cni = new Map<ClusterNode, { readonly network: PodNetwork; readonly member: Member }>();

  constructor(toolDirectories: readonly string[], imageStore: string, options: ControlPlaneOptions = {}) {
    this.#options = options;
    this.#imageStore = imageStore;
    this.#environment = {
      PATH: [...toolDirectories, process.env["PATH"], SHELLS].join(delimiter),
      HOME: this.directory,
      // With Go's default of 100, the API server spends about a seventh of its CPU time on garbage collection.
      GOGC: "300",
      KUBECONFIG: join(this.directory, "control-plane/admin.conf"),
    };
    this.controlPlane = new Sandbox(join(this.directory, "control-plane"), this.#environment);
  }

  async start(): Promise<void> {
    progress(`Starting a control plane in ${this.directory}`);
    Cgroup.parent().delegate();
    this.#cgroup.create().delegate();
    this.#cgroup.setCpuWeight(10);
    await this.controlPlane.start(this.#cgroup.child("control-plane"));
    await startControlPlane(this.controlPlane, this.#options);
    await this.apply(...DNS_OBJECTS);
  }

  /** Ends all processes and removes all cgroups and files. */
  async stop(): Promise<void> {
    const sandboxes = [this.controlPlane, ...this.#otherHosts, ...this.nodes.map((node) => node.sandbox)];
    await Promise.all(sandboxes.map((sandbox) => sandbox.stop()));
    this.#janitor.stdin.end();
    await once(this.#janitor, "exit");
    assert.equal(this.#janitor.exitCode, 0, `Failed to remove ${this.directory} or its cgroups`);
  }

  /** Starts a machine that is not a node. Its `eth0` is down, and is linked to a device called `name` on `neighbor`. */
  async addHost(name: string, neighbor: Sandbox): Promise<Sandbox> {
    const host = new Sandbox(join(this.directory, name), this.#environment);
    this.#otherHosts.push(host);
    await host.start(this.#cgroup.child(name));
    await execa`nsenter --net --target ${neighbor.pid} ip link add ${name} up type veth peer name eth0 netns ${host.pid}`;
    return host;
  }

  /**
   * Adds nodes named `node-1`, `node-2` and so on, and waits until they have registered.
   *
   * @param kubelet Additional fields of their KubeletConfiguration.
   */
  async addNodes(count: number, layout: HostLayout = STANDARD_LAYOUT, kubelet: object = {}): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => this.#addNode(layout, kubelet)));
    await this.wait("create", "serviceaccount/default");
  }

  async #addNode(layout: HostLayout, kubelet: object): Promise<void> {
    const number = ++this.#nodesAdded;
    const sandbox = new Sandbox(join(this.directory, `node-${number}`), this.#environment);
    const node = new ClusterNode(sandbox, 10 + number, this.controlPlane, layout);
    this.nodes.push(node);
    progress(`Starting ${node.name}`);
    await node.provision(this.#imageStore, kubelet);
    await node.boot(this.#cgroup, "");
    await this.podCidrs(node);
  }

  /** Powers off a node, and deletes its pods and its Node. Its name is not used again. */
  async removeNode(node: ClusterNode): Promise<void> {
    await node.powerOff();
    this.nodes.splice(this.nodes.indexOf(node), 1);
    this.#cni.delete(node);
    await this.kubectl("delete", "node", node.name);
    await this.kubectl("delete", "pods", "--all-namespaces", "--force", `--field-selector=spec.nodeName=${node.name}`);
  }

  node(name: string): ClusterNode {
    return this.nodes.find((node) => node.name === name) ?? assert.fail(`The cluster has no node ${name}`);
  }

  /** Loads an image archive on every node. */
  async importImage(archive: string): Promise<void> {
    for (const { sandbox } of this.nodes) await sandbox.run(["ctr", "--namespace=k8s.io", "images", "import", archive]);
  }

  /** Cuts a node's power and boots it again. Does not wait for its pods. */
  async reboot(node: ClusterNode): Promise<void> {
    await node.powerOff();
    const cni = this.#cni.get(node);
    await node.boot(this.#cgroup, `${cni?.network.setUp(cni.member) ?? ""}\n${this.#routesFrom(node)}`);
  }

  /** Sets up a third-party pod network on the nodes that lack one. */
  async installCni(name: CniNetwork): Promise<void> {
    const network = POD_NETWORKS[name];
    const binaries = quote(join(await runtimePackages(), "usr/lib/cni"));
    for (const node of this.nodes.filter((candidate) => !this.#cni.has(candidate))) {
      const member = { addresses: node.addresses, podCidrs: await this.podCidrs(node) };
      this.#cni.set(node, { network, member });
      node.sandbox.write("10-lab.conflist", network.configuration(member));
      await node.sandbox.shell(`
        ${network.setUp(member)}
        install -D -t ${node.layout.binDir} ${binaries}/{ptp,bridge,host-local,portmap,loopback}
        install -D -m644 -t ${node.layout.confDir} 10-lab.conflist`);
    }
    for (const node of this.nodes) await node.sandbox.shell(this.#routesFrom(node));
    if (network.routable) await this.controlPlane.shell(this.#routesFrom(undefined));
    await this.wait("condition=Ready", "nodes", "--all");
  }

  #routesFrom(source: ClusterNode | undefined): string {
    return [...this.#cni]
      .flatMap(([node, { network, member }]) => (node === source ? [] : [network.routesTo(member)]))
      .join("\n");
  }

  /** Waits until every CoreDNS replica that has a node to run on is ready. Needs a pod network. */
  async waitForDns(): Promise<void> {
    const replicas = Math.min(DNS_REPLICAS, this.nodes.length);
    await this.wait(`jsonpath={.status.readyReplicas}=${replicas}`, "--namespace=kube-system", "deployment/coredns");
  }

  /** Waits until the node has registered, and returns the IPv4 and the IPv6 range of its pods. */
  podCidrs({ name, pluginRanges }: ClusterNode): Promise<string[]> {
    return waitFor(
      `${name} to register`,
      async () => {
        const { spec } = await this.get<{ spec: { podCIDRs?: string[] } }>("node", name);
        assert.equal(
          spec.podCIDRs !== undefined,
          this.#options.hasPodCidrs ?? true,
          `spec.podCIDRs is ${spec.podCIDRs?.join()}`,
        );
        return spec.podCIDRs ?? [...pluginRanges];
      },
      CLUSTER_WAIT,
    );
  }

  kubectl(...args: string[]): Promise<string> {
    return this.controlPlane.run(["kubectl", ...args]);
  }

  /** Runs `kubectl get` and returns the parsed JSON output. */
  async get<T>(...args: string[]): Promise<T> {
    return JSON.parse(await this.kubectl("get", "--output=json", ...args)) as T;
  }

  /** Runs `kubectl wait --for=CONDITION`. */
  async wait(condition: string, ...args: string[]): Promise<void> {
    await this.kubectl("wait", `--for=${condition}`, `--timeout=${DEADLINE_SECONDS}s`, ...args);
  }

  async apply(...items: object[]): Promise<void> {
    await this.controlPlane.run(
      ["kubectl", "apply", "-f", "-"],
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
  }
}
