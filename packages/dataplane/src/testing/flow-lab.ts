/**
 *     routed pods a, b ──┐        ┌─ eth0 ─────────── ext
 *                        ├─ host ─┤
 *     bridged pods c, d ─┘        └─ t0 (VXLAN) ───── far, a pod of the node `ext`
 *
 * The host translates Services, node ports and the pods' connections to the Internet, as kube-proxy and a CNI plugin do.
 */
import { openConntrack } from "@bulrush/netlink";
import type { DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { CniLab, podAddresses } from "./cni-lab.ts";
import { type Flow, type FlowPlan, Flows } from "./flow.ts";
import { type KernelDataplane, startKernelDataplane } from "./kernel-dataplane.ts";
import { profile, rule, workload } from "./messages.ts";

export const PODS = ["a", "b", "c", "d"] as const;
export type Pod = (typeof PODS)[number];

/** The IPv4 and IPv6 address of each place. */
export const ADDRESSES = {
  a: ["10.65.2.2", "fd65:2::2"],
  b: ["10.65.2.3", "fd65:2::3"],
  c: podAddresses(4),
  d: podAddresses(5),
  host: ["192.168.7.1", "fd07::1"],
  ext: ["192.168.7.2", "fd07::2"],
  far: ["10.65.1.2", "fd65:1::2"],
  /** Further addresses of ext, to which the pods' connections are masqueraded. */
  internet: ["192.168.7.3", "fd07::3"],
  /** The Services of the pods b and d. */
  toB: ["10.96.0.3", "fd96::3"],
  toD: ["10.96.0.5", "fd96::5"],
} as const;
export type Target = keyof typeof ADDRESSES;

/** Every place listens on the first two. A Service translates its port to the first, and the host a node port to b's. */
export const PORTS = { web: 80, other: 81, service: 8080, node: 30_080 } as const;
const TUNNEL_PORT = 8472;
const BARRIER_PORT = 7;
/** More than the hops of a handshake and a message on the longest path. */
const BARRIER_ROUNDS = 24;

const SETTINGS = {
  FelixHostname: "node",
  DefaultEndpointToHostAction: "ACCEPT",
  FailsafeInboundHostPorts: `tcp:22,udp:${TUNNEL_PORT}`,
  FailsafeOutboundHostPorts: `udp:${TUNNEL_PORT}`,
};

const nodeUpdate = (hostname: string, [ipv4, ipv6]: readonly string[], pod_cidrs: string[]): ToDataplane => ({
  msg: "HostMetadataUpdate",
  hostname,
  ipv4_addr: `${ipv4}/24`,
  ipv6_addr: `${ipv6}/64`,
  asnumber: "",
  pod_cidrs,
});

/** The Nodes, and the profile `open`, which allows everything. */
export const CLUSTER: readonly ToDataplane[] = [
  nodeUpdate("node", ADDRESSES.host, ["10.65.0.0/24", "fd65::/64", "10.65.2.0/24", "fd65:2::/64"]),
  nodeUpdate("ext", ADDRESSES.ext, ["10.65.1.0/24", "fd65:1::/64"]),
  profile("open", [rule("allow")], [rule("allow")]),
];

export function podUpdate(name: Pod, fields: Partial<DataplaneWorkloadEndpoint> = {}): ToDataplane {
  const [ipv4, ipv6] = ADDRESSES[name];
  return workload(name, { ipv4_nets: [`${ipv4}/32`], ipv6_nets: [`${ipv6}/128`], profile_ids: ["open"], ...fields });
}

export class FlowLab extends CniLab {
  readonly flows: Flows = new Flows();
  #barrier: Flow | undefined;
  #sourcePort = 32_000;

  constructor() {
    super();
    this.run("ip -6 route add default via fd07::2");
    for (const name of ["a", "b"] as const) this.addPod(name, ADDRESSES[name][0], ADDRESSES[name][1]);
    this.attach("bridge", "c", 4);
    this.attach("bridge", "d", 5);
    this.run("ip netns add far");
    const vxlan = (remote: string): string =>
      `link add t0 type vxlan id 1 dstport ${TUNNEL_PORT} remote ${remote} dev eth0`;
    this.#ip(
      "ip",
      vxlan(ADDRESSES.ext[0]),
      "link set t0 up",
      "addr add 10.65.1.1/24 dev t0",
      "addr add fd65:1::1/64 dev t0 nodad",
    );
    this.#ip(
      "ip -n ext",
      vxlan(ADDRESSES.host[0]),
      "link set t0 netns far",
      "route add default via 192.168.7.1",
      "route add ::/0 via fd07::1",
    );
    this.#ip("ip -n ext", "addr add 192.168.7.3/32 dev lo", "addr add fd07::3/64 dev eth0 nodad preferred_lft 0");
    this.run("ip netns exec far sysctl -qw net.ipv6.conf.t0.accept_dad=0");
    this.#ip("ip -n far", "link set t0 up", "addr add 10.65.1.2/24 dev t0", "addr add fd65:1::2/64 dev t0 nodad");
    this.#ip("ip -n far", "route add default via 10.65.1.1", "route add ::/0 via fd65:1::1");
    for (const [index, ip] of ["ip", "ip6"].entries()) this.#addProxy(ip, (target) => ADDRESSES[target][index] ?? "");
  }

  async listen(): Promise<void> {
    for (const place of [...PODS, "host", "ext", "far"] as const) {
      const addresses = [...ADDRESSES[place], ...(place === "ext" ? ADDRESSES.internet : [])];
      for (const port of [PORTS.web, PORTS.other]) await this.flows.listen(place, addresses, port);
    }
    await this.flows.listen("ext", ["127.0.0.1"], BARRIER_PORT);
  }

  startDataplane(settings: Readonly<Record<string, string>> = {}): KernelDataplane {
    return startKernelDataplane({ ...SETTINGS, ...settings });
  }

  /** Returns a flow of each IP family, from unused source ports. */
  plans(protocol: FlowPlan["protocol"], from: string, to: Target, port: number = PORTS.web): FlowPlan[] {
    return ADDRESSES[to].map((address) => ({ protocol, from, sourcePort: this.#sourcePort++, address, port }));
  }

  /** Opens flows that policy allows, and waits until each has carried a message in both directions. */
  async open(plans: readonly FlowPlan[]): Promise<Flow[]> {
    const flows = plans.map((plan) => this.flows.start(plan));
    for (const flow of flows) await waitFor(`${flow.name} is open`, () => flow.isOpen);
    for (const flow of flows) flow.send("server");
    for (const flow of flows) await waitFor(`${flow.name} has answered`, () => flow.delivered("server") === 1);
    return flows;
  }

  /**
   * Waits until the packets that were sent so far have arrived or been dropped. Virtual devices queue packets in order, so
   * messages that policy never sees cannot overtake them.
   */
  async drain(): Promise<void> {
    const barrier = (this.#barrier ??= this.flows.start({
      protocol: "udp",
      from: "ext",
      sourcePort: 0,
      address: "127.0.0.1",
      port: BARRIER_PORT,
    }));
    for (let round = 0; round < BARRIER_ROUNDS; round++) {
      const accepted = this.flows.accepted;
      barrier.send("client");
      await waitFor("the barrier's message arrives", () => barrier.delivered("client") === barrier.client.sent);
      // A server accepts one connection in each turn of the event loop.
      if (this.flows.accepted > accepted) round = 0;
    }
  }

  /** Closes all flows, and deletes their conntrack entries. */
  reset(): void {
    this.flows.closeFlows();
    this.#barrier = undefined;
    this.forgetFlows();
  }

  forgetFlows(): void {
    const conntrack = openConntrack();
    conntrack.deleteFlowsWhere(() => true);
    conntrack.close();
  }

  override close(): void {
    this.flows.close();
    super.close();
  }

  #ip(program: string, ...commands: string[]): void {
    this.run(`${program} -batch -`, `${commands.join("\n")}\n`);
  }

  #addProxy(ip: string, at: (target: Target) => string): void {
    const translate = (address: string, port: number, backend: Pod): string =>
      `${ip} daddr ${address} meta l4proto { tcp, udp } th dport ${port} dnat to ${ip === "ip" ? at(backend) : `[${at(backend)}]`}:${PORTS.web}`;
    const pods = PODS.map(at).join(", ");
    this.nft(`table ${ip} proxy {
      chain services {
        ${translate(at("toB"), PORTS.service, "b")}
        ${translate(at("toD"), PORTS.service, "d")}
        ${translate(at("host"), PORTS.node, "b")}
      }
      chain prerouting { type nat hook prerouting priority -100; jump services; }
      chain output { type nat hook output priority -100; jump services; }
      chain postrouting { type nat hook postrouting priority 100
        ${ip} saddr . ${ip} daddr { ${at("b")} . ${at("b")}, ${at("d")} . ${at("d")} } masquerade
        ct original ${ip} daddr ${at("host")} ct status dnat masquerade
        ${ip} saddr { ${pods} } ${ip} daddr ${at("internet")} masquerade
      }
    }`);
  }
}
