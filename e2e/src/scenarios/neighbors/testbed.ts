/**
 * Two nodes and their router, each with its own network, mount and PID namespaces.
 *
 * ```
 *   router (192.168.77.1) ─┬─ node-1 (.11): the pods `client` and `peer`
 *                          └─ node-2 (.12): the pod `server`, with a host port and a node port
 * ```
 */
import { randomUUID } from "node:crypto";
import { dirname, join } from "node:path";
import type { Resource } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { configureDeviceScript, type DualStack, hostAddresses } from "../../harness/real-cluster/addresses.ts";
import { Cgroup } from "../../harness/real-cluster/cgroups.ts";
import { POD_NETWORKS, type PodNetwork } from "../../harness/real-cluster/cni.ts";
import { quote, Sandbox } from "../../harness/real-cluster/sandbox.ts";
import { Host, PORT } from "./host.ts";
import { type Checks, probes } from "./probes.ts";

export const NODE_PORT = 30_080;
const HOST_PORT = 8080;

export class Node extends Host {
  declare readonly addresses: DualStack;
  readonly podCidrs: DualStack;
  /** The addresses in the Node's status. */
  internalIps: readonly string[];

  constructor(number: number, sandbox: Sandbox) {
    super(`node-${number}`, sandbox, hostAddresses(10 + number));
    this.podCidrs = [`10.244.${number}.0/24`, `fd00:244:0:${number}::/64`];
    this.internalIps = this.addresses;
  }
}

export interface Pod {
  readonly node: Node;
  readonly host: Host;
}

export interface CniResult {
  readonly cniVersion: string;
  readonly interfaces: readonly object[];
  readonly ips: readonly object[];
}

export interface PodOptions {
  /** The pod network. The default is `flannel-like`. */
  readonly network?: PodNetwork;
  /** Attaches a pod in place of the network's plugin. The pods then have only IPv6, and the Nodes no pod CIDRs. */
  readonly attachIpv6?: (pod: Pod) => Promise<CniResult>;
  /** Whether each machine gets a cgroup of its own, in which it can create others. */
  readonly hasCgroups?: boolean;
}

/** Calls one of Debian's CNI plugins, as a container runtime does. */
export async function callPlugin(
  { node, host }: Pod,
  device: string,
  configuration: { readonly type: string; readonly [field: string]: unknown },
): Promise<CniResult> {
  const input = JSON.stringify({ cniVersion: "1.0.0", name: device, ...configuration });
  const output = await node.shell(`
    export CNI_COMMAND=ADD CNI_PATH=/usr/lib/cni CNI_CONTAINERID=${host.name} CNI_NETNS=/run/netns/${host.name}
    CNI_IFNAME=${device} $CNI_PATH/${configuration.type} <<<${quote(input)}`);
  return JSON.parse(output) as CniResult;
}

/** Gives a machine its own copy of every directory that a daemon writes to. `root` has unpacked packages. */
function bootScript(root: string | undefined): string {
  const layer = (directory: string): string => (root === undefined ? "" : `${root}${directory}:`) + directory;
  return `
    for directory in /run /dev/shm /var/{cache,lib,log,tmp}; do mount -t tmpfs tmpfs $directory; done
    mkdir -p /run/{lock,etc/{upper,work}} /var/lib/cni/results
    mount -t overlay -o lowerdir=${layer("/etc")},upperdir=/run/etc/upper,workdir=/run/etc/work overlay /etc
    # Like /etc, this stands in for a disk. The agent would warn that a tmpfs loses the CNI gate.
    mkdir -p /run/rancher/{upper,work} /var/lib/rancher
    mount -t overlay -o lowerdir=/var/lib/rancher,upperdir=/run/rancher/upper,workdir=/run/rancher/work overlay /var/lib/rancher
    ${root === undefined ? "" : `mount -t overlay -o lowerdir=${layer("/usr")} overlay /usr`}
    mount -t sysfs sysfs /sys
    sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0`;
}

/** The rules of kube-proxy for a node port with `externalTrafficPolicy: Cluster`. */
function nodePortScript(backend: string): string {
  const [iptables, host] = backend.includes(":") ? ["ip6tables", `[${backend}]`] : ["iptables", backend];
  return `
    for protocol in tcp udp; do
      match="-t nat -A PREROUTING -m addrtype --dst-type LOCAL -p $protocol --dport ${NODE_PORT}"
      ${iptables} $match -j MARK --or-mark 0x4000
      ${iptables} $match -j DNAT --to-destination '${host}:${PORT}'
    done
    ${iptables} -t nat -A POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE`;
}

export class NeighborsTestbed {
  readonly directory: string = tempDirectory();
  readonly router: Host = new Host("router", this.#sandbox("router"), hostAddresses(1));
  readonly nodes: readonly [Node, Node] = [new Node(1, this.#sandbox("node-1")), new Node(2, this.#sandbox("node-2"))];
  client!: Host;
  peer!: Host;
  server!: Host;
  readonly #options: PodOptions;
  readonly #pods: Resource[] = [];
  #cgroup = new Cgroup([]);

  constructor(options: PodOptions) {
    this.#options = options;
  }

  #sandbox(name: string): Sandbox {
    const PATH = `${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin`;
    return new Sandbox(join(this.directory, name), { PATH, HOME: this.directory });
  }

  /** Starts the machines, the pod network and the pods. The nodes also see the packages that are unpacked in `root`. */
  async start(root: string | undefined): Promise<void> {
    const { router, nodes } = this;
    const { network = POD_NETWORKS["flannel-like"] } = this.#options;
    if (this.#options.hasCgroups) {
      this.#cgroup = Cgroup.parent().child(`bulrush-neighbors-${randomUUID()}`).create();
      this.#cgroup.delegate();
    }
    for (const host of [router, ...nodes]) {
      await host.sandbox.start(this.#cgroup.child(host.name));
      await host.shell(bootScript(host === router ? undefined : root));
      if (this.#options.hasCgroups) await host.shell(this.#cgroup.mountScript());
      await host.serve(PORT);
    }
    await router.shell(`
      sysctl -q net.bridge.bridge-nf-call-ip{,6}tables=0
      ip link add lan address 02:00:00:00:00:01 type bridge mcast_snooping 0
      ${configureDeviceScript("lan", hostAddresses(1))}`);
    for (const [node, other] of [nodes, [nodes[1], nodes[0]]] as const) {
      const link = [node.name, "up", "master", "lan", "type", "veth", "peer", "name", "eth0"];
      await execa`nsenter --net --target ${router.sandbox.pid} ip link add ${link} netns ${node.sandbox.pid}`;
      if (network.routable) await router.shell(network.routesTo(node));
      await node.shell(`
        ${configureDeviceScript("eth0", node.addresses)}
        ${router.addresses.map((gateway) => `ip route add default via ${gateway}`).join("\n")}
        ${network.setUp(node)}
        ${network.routesTo(other)}`);
    }
    this.client = await this.#addPod("client", nodes[0], 2);
    this.peer = await this.#addPod("peer", nodes[0], 3);
    this.server = await this.#addPod("server", nodes[1], 2);
    for (const node of nodes) await node.shell(this.server.addresses.map(nodePortScript).join("\n"));
  }

  /** Returns the configuration list of a node's pod network. */
  cniConfiguration(node: Node): object {
    const { network = POD_NETWORKS["flannel-like"] } = this.#options;
    return network.configuration(node);
  }

  /** `number` is the host part of the addresses, which host-local assigns in order. */
  async #addPod(name: string, node: Node, number: number): Promise<Host> {
    const { attachIpv6 } = this.#options;
    const addresses = this.#families(node.podCidrs).map((cidr) => cidr.replace(/0?\/\d+$/, String(number)));
    const pod = { node, host: await node.nest(name, addresses) };
    const [plugin] = (this.cniConfiguration(node) as { plugins: [{ type: string }] }).plugins;
    const result = await (attachIpv6?.(pod) ?? callPlugin(pod, "eth0", plugin));
    if (name === "server") {
      const portMappings = ["tcp", "udp"].map((protocol) => ({ protocol, hostPort: HOST_PORT, containerPort: PORT }));
      await callPlugin(pod, "eth0", { type: "portmap", runtimeConfig: { portMappings }, prevResult: result });
    }
    const uid = randomUUID();
    const cniArgs = Object.entries({ K8S_POD_NAMESPACE: "default", K8S_POD_NAME: name, K8S_POD_UID: uid });
    const record = JSON.stringify({ kind: "cniCacheV1", containerId: name, ifName: "eth0", cniArgs, result });
    await node.shell(`echo ${quote(record)} >/var/lib/cni/results/pods-${name}-eth0`);
    this.#pods.push({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: "default", uid },
      spec: { nodeName: node.name, containers: [{ name: "echo", image: "echo" }] },
      status: { phase: "Running", podIPs: addresses.map((ip) => ({ ip })) },
    });
    return pod.host;
  }

  /** Keeps the addresses or CIDRs of the pods' IP families. */
  #families(addresses: readonly string[]): readonly string[] {
    return addresses.filter((address) => this.#options.attachIpv6 === undefined || address.includes(":"));
  }

  /** The objects that the API server would have. */
  resources(): Resource[] {
    const nodes = this.nodes.map(({ name, podCidrs, internalIps }) => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      spec: this.#options.attachIpv6 === undefined ? { podCIDRs: podCidrs } : {},
      status: { addresses: this.#families(internalIps).map((address) => ({ type: "InternalIP", address })) },
    }));
    return [{ apiVersion: "v1", kind: "Namespace", metadata: { name: "default" } }, ...nodes, ...this.#pods];
  }

  /** The paths that are probed in every setup. */
  commonChecks(): Checks {
    const { router, nodes, client, peer, server } = this;
    const [near, far] = [this.#families(nodes[0].addresses), this.#families(nodes[1].addresses)];
    return {
      pods: [
        ...probes(client, [...peer.addresses, ...server.addresses, ...this.#families(router.addresses)], PORT),
        ...probes(server, client.addresses, PORT),
        // A node would answer a datagram from its address on the pod network.
        ...probes(client, [...near, ...far], PORT, ["tcp"]),
        ...[client, router].flatMap((from) => [
          ...probes(from, far, HOST_PORT),
          ...probes(from, [...near, ...far], NODE_PORT),
        ]),
      ],
      own: [
        ...probes(nodes[0], [...nodes[1].addresses, ...router.addresses], PORT),
        ...probes(router, nodes[0].addresses, PORT),
        // The kubelet's probes.
        ...probes(nodes[0], client.addresses, PORT, ["tcp"]),
      ],
    };
  }

  /** Ends every process, which also removes the namespaces. */
  async stop(): Promise<void> {
    await Promise.all([this.router, ...this.nodes].map(({ sandbox }) => sandbox.stop()));
    for (const directory of this.#cgroup.directories) await execa`find ${directory} -depth -type d -delete`;
  }
}
