import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { after, afterEach } from "node:test";
import { isDeepStrictEqual, promisify } from "node:util";
import { must } from "@bulrush/base";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { openConntrack } from "@bulrush/netlink";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import { openNftConnection } from "@bulrush/nftables";
import type { HostMetadataUpdate, ToDataplane } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "./kernel-dataplane.ts";
import { KernelLab } from "./kernel-lab.ts";
import { IN_SYNC, profile, rule, workload } from "./messages.ts";
import { ipv4Packet } from "./raw-packets.ts";

/** The addresses of a {@link TunnelLab}. `oak` is the node under test. */
export const IP = {
  oak: "192.168.7.1",
  oak6: "fd07::1",
  /** An address of oak that its Node does not list. */
  oakUnlisted: "192.168.7.11",
  pod: "10.65.0.2",
  pod6: "fd65::2",
  neighborPod: "10.65.0.3",
  elm: "192.168.7.2",
  elm6: "fd07::2",
  /** The second address that elm's Node lists. */
  elmListed: "192.168.7.12",
  elmUnlisted: "192.168.7.22",
  elmPod: "10.65.1.2",
  outside: "192.168.7.3",
  outside6: "fd07::3",
  stranger: "192.168.7.4",
  stranger6: "fd07::4",
  service: "10.96.0.1",
} as const;

export function node(hostname: string, ipv4: string, ipv6: string, podCidr: string): HostMetadataUpdate {
  const addresses = { ipv4_addr: `${ipv4}/24`, ipv6_addr: `${ipv6}/64` };
  return { msg: "HostMetadataUpdate", hostname, ...addresses, asnumber: "", pod_cidrs: [podCidr] };
}

export const NODES: readonly ToDataplane[] = [
  { ...node("oak", IP.oak, IP.oak6, ""), pod_cidrs: ["10.65.0.0/24", `${IP.pod6}/128`] },
  { ...node("elm", IP.elm, IP.elm6, "10.65.1.0/24"), other_addrs: [IP.elmListed] },
];

/** Where a packet ends up on oak: past the input hook, on its way out again, or neither. */
type Fate = "delivered" | "forwarded" | "dropped";

/** A packet and its expected fate. `target` is a UDP port, or an IP protocol as in "ip 47". */
export type Probe = readonly [from: string, to: string, target: number | `ip ${number}`, fate: Fate, fromPort?: number];

/** The payload size by which the counters recognize UDP probes. */
const PROBE_BYTES = 77;
/** The same for other probes. A tunnel device sends packets of its protocol by itself, as for IPv6 autoconfiguration. */
const RAW_PROBE_BYTES = 8;
const COUNTED = [
  `udp length ${PROBE_BYTES + 8}`,
  "udp length > 2000",
  `meta l4proto { 4, 41, 47 } ip length ${RAW_PROBE_BYTES + 20}`,
  `meta l4proto { 4, 41, 47 } ip6 length ${RAW_PROBE_BYTES}`,
]
  .map((matches) => `${matches} counter`)
  .join("; ");

/** Returns the path of the network namespace that has the address. */
function namespaceOf(address: string): string {
  if (address === IP.oak) return "/proc/self/ns/net";
  if (address === IP.neighborPod) return "/run/netns/b";
  return address === IP.pod || address === IP.pod6 ? "/run/netns/a" : "/run/netns/ext";
}

/**
 * A node with two pods that no policy restricts. One namespace has the addresses of all other hosts. After each test,
 * the lab removes the devices named `t0` to `t3`, the table `inet proxy` and all flows.
 */
export class TunnelLab extends KernelLab {
  readonly #nft = openNftConnection();
  #dataplane: KernelDataplane | undefined;

  constructor() {
    super();
    this.addIpv6(IP.oak6, IP.elm6, "fd65::/64");
    this.addPod("a", IP.pod, IP.pod6);
    this.addPod("b", IP.neighborPod);
    this.run(`ip addr add ${IP.oakUnlisted}/24 dev eth0`);
    for (const address of [IP.elmListed, IP.elmUnlisted, IP.elmPod, IP.outside, IP.outside6, IP.stranger, IP.stranger6])
      this.run(`ip -n ext addr add ${address} dev eth0${address.includes(":") ? " nodad" : ""}`);
    this.run(`ip route add default via ${IP.elm}`);
    this.run(`ip -n ext route add default via ${IP.oak}`);
    const counter = (name: string, hook: string, priority: number): string =>
      `chain ${name} { type filter hook ${hook} priority ${priority}; ${COUNTED}; }`;
    this.nft(`table inet probe {
      ${counter("arrived", "prerouting", -350)}
      ${counter("delivered", "input", 200)}
      ${counter("forwarded", "postrouting", 200)}
    }`);
    afterEach(() => this.#reset());
    after(() => {
      this.#nft.close();
      this.close();
    });
  }

  /** Starts oak's dataplane. */
  async start(messages = NODES, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    this.#dataplane = startKernelDataplane({
      FelixHostname: "oak",
      DefaultEndpointToHostAction: "ACCEPT",
      ...settings,
    });
    await this.#dataplane.send(
      profile("open", [rule("allow")], [rule("allow")]),
      workload("a", { ipv4_nets: [`${IP.pod}/32`], ipv6_nets: [`${IP.pod6}/128`], profile_ids: ["open"] }),
      workload("b", { ipv4_nets: [`${IP.neighborPod}/32`], profile_ids: ["open"] }),
      ...messages,
      IN_SYNC,
    );
    await waitFor("the pod has its route", () => this.run("ip -6 route").includes(`${IP.pod6} dev calia`));
  }

  async send(...messages: readonly ToDataplane[]): Promise<void> {
    await must(this.#dataplane, "a running dataplane").send(...messages);
  }

  async stop(): Promise<void> {
    await this.#dataplane?.stop();
    this.#dataplane = undefined;
  }

  /** Creates a device named `t0` to `t3` from the arguments of `ip link add NAME up type`. */
  addDevice(index: 0 | 1 | 2 | 3, settings: string): void {
    this.run(`ip link add t${index} up type ${settings}`);
  }

  /** Loads DNAT rules, and masquerades what leaves through the uplink if `masquerade` is set. */
  translate(rules: readonly string[], masquerade = true): void {
    this.nft(`table inet proxy {
      chain pre { type nat hook prerouting priority -100; ${rules.map((text) => `${text};`).join(" ")} }
      chain post { type nat hook postrouting priority 100; ${masquerade ? 'oifname "eth0" masquerade;' : ""} }
    }`);
  }

  /** Sends each packet and asserts its fate. */
  async expect(probes: readonly Probe[], payloadBytes = PROBE_BYTES): Promise<void> {
    const actual: Probe[] = [];
    for (const probe of probes) actual.push(probe.with(3, await this.#send(probe, payloadBytes)) as unknown as Probe);
    assert.deepEqual(
      actual.filter((probe, i) => !isDeepStrictEqual(probe, probes[i])),
      [],
    );
  }

  /** Waits until the dataplane has reacted to a change, so that the packet has the expected fate. */
  async waitFor(probe: Probe): Promise<void> {
    await waitFor(probe.join(" "), async () => (await this.#send(probe, PROBE_BYTES)) === probe[3]);
  }

  async #send([from, to, target, , fromPort = 0]: Probe, payloadBytes: number): Promise<Fate> {
    const before = this.#counters();
    if (typeof target === "number") await sendDatagram(from, fromPort, to, target, Buffer.alloc(payloadBytes));
    else this.#sendRaw(from, to, Number(target.slice(3)));
    // The kernel takes a packet through all hooks at once, so a later read shows its fate.
    await waitFor("the packet has arrived", () => this.#counters()["arrived"] !== before["arrived"]);
    const now = this.#counters();
    return (["delivered", "forwarded"] as const).find((fate) => now[fate] !== before[fate]) ?? "dropped";
  }

  #sendRaw(from: string, to: string, protocol: number): void {
    const name = namespaceOf(from).slice("/run/netns/".length);
    const payload = Buffer.alloc(RAW_PROBE_BYTES);
    if (!to.includes(":")) return this.sendIpv4(name, ipv4Packet(from, to, protocol, payload));
    const addresses = [from, to].map((address) => Buffer.from(addressBytes(must(parseAddress(address), address))));
    const packet = Buffer.concat([Buffer.of(0x60, 0, 0, 0, 0, payload.length, protocol, 64), ...addresses, payload]);
    const [{ address }] = JSON.parse(this.run(`ip -j link show ${name === "ext" ? "eth0" : `cali${name}`}`)) as [
      { address: string },
    ];
    this.sendFrame(name, `${`${address}${this.macOf(name)}`.replaceAll(":", "")} 86dd ${packet.toString("hex")}`);
  }

  /** Returns the number of probes that each chain has seen. Starting `nft` for this would take most of a test's time. */
  #counters(): Record<string, bigint | undefined> {
    const packets: Record<string, bigint> = {};
    for (const { chain, counter } of this.#nft.rules("inet", "probe"))
      packets[chain] = (packets[chain] ?? 0n) + must(counter, "a counter").packets;
    return packets;
  }

  async #reset(): Promise<void> {
    await this.stop();
    for (const [name] of this.run("ip -br link").matchAll(/^t\d/gm)) this.run(`ip link del ${name}`);
    this.nft("add table inet proxy; delete table inet proxy");
    const conntrack = openConntrack();
    conntrack.deleteFlowsWhere(() => true);
    conntrack.close();
  }
}

/** Sends a datagram from an ordinary socket in the network namespace that has the address `from`. */
export async function sendDatagram(
  from: string,
  fromPort: number,
  to: string,
  port: number,
  payload: Buffer,
): Promise<void> {
  const family = to.includes(":") ? 6 : 4;
  // With a synchronous lookup, bind() creates the socket while the thread is in the namespace.
  const socket = createSocket({ type: `udp${family}`, lookup: (address, _, done) => done(null, address, family) });
  withNetworkNamespace(namespaceOf(from), () => socket.bind({ address: from, port: fromPort, exclusive: true }));
  socket.setBroadcast(true);
  await promisify<Buffer, number, string, number>(socket.send.bind(socket))(payload, port, to);
  await once(socket.close(), "close");
}
