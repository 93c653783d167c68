import type { DataplaneState } from "@bulrush/calc";
import { type Address, type Family, formatAddress } from "@bulrush/ip";
import { isOpenToWorkloads, standardTunnels, type TunnelTraffic } from "@bulrush/model";
import type { HostMetadataUpdate } from "@bulrush/proto";
import { inNets } from "../flow/net-list.ts";
import type { Packet } from "../flow/packet.ts";
import type { TunnelConfig } from "../flow/tunnel-verdict.ts";

/** A local device that decapsulates packets without authenticating the sender. */
interface TunnelDevice extends TunnelTraffic {
  /** The IP family of the outer packets. Absent for both. */
  readonly family?: Family;
  /** The device's own outer address, if it has one. */
  readonly local?: string;
  /** The outer addresses to which the device sends, which can include multicast groups. */
  readonly peers: readonly string[];
}

/** What a node knows about tunnels. Addresses are canonical. */
export interface TunnelFacts {
  readonly state: Pick<DataplaneState, "encapsulation" | "hostMetadata">;
  readonly settings: TunnelConfig & {
    readonly FelixHostname: string;
    /** Whether WireGuard is enabled for each IP family. */
    readonly wireguard: Readonly<Record<Family, boolean>>;
    readonly wireguardPort: Readonly<Record<Family, number>>;
  };
  /** The addresses of the node's interfaces. */
  readonly localAddresses: Pick<ReadonlySet<string>, "has">;
  readonly tunnelDevices: readonly TunnelDevice[];
}

/** A packet and the interfaces on its path, as in `NodePacket`. */
interface TunnelPacket {
  readonly packet: Packet & { readonly source: Address; readonly destination: Address };
  readonly original?: Packet | undefined;
  readonly from: { readonly workload?: unknown } | undefined;
  readonly to: object | undefined;
}

const [IPIP, UDP] = [4, 17];
const MULTICAST = /^(22[4-9]\.|23\d\.|ff[0-9a-f]{2}:)/;

/** The built-in rules of one node for tunnel packets. See docs/reference/tunnel-endpoints.md. */
export class TunnelRules {
  readonly #facts: TunnelFacts;
  readonly #standard: readonly TunnelTraffic[];
  /** The addresses that all Nodes list. Built on demand. */
  #nodes: ReadonlySet<string> | undefined;

  constructor(facts: TunnelFacts) {
    this.#facts = facts;
    this.#standard = standardTunnels(facts.settings);
  }

  /** Returns true if policy does not apply to a packet from or to the node, because it belongs to the agent's tunnels. */
  isExempt({ from, original, packet }: TunnelPacket): boolean {
    // The node's own DNATed packets meet its policy in a later hook, which has no exemptions.
    if (from === undefined && original !== undefined) return false;
    const { wireguard, wireguardPort } = this.#facts.settings;
    const { destination, ipVersion, port, protocol, source } = packet;
    if (wireguard[ipVersion] && protocol === UDP && port === wireguardPort[ipVersion]) return true;
    const peer = from === undefined ? destination : source;
    return this.#isOwnTunnel(packet) && (this.#isNode(peer) || this.#isExternalNode(peer));
  }

  /** Returns the description of the rule that drops a packet which the node receives or forwards, if there is one. */
  drop({ from, original, packet, to }: TunnelPacket): string | undefined {
    const { settings, tunnelDevices } = this.#facts;
    const { destination, ipVersion, source } = packet;
    const matches = ({ port, protocol }: TunnelTraffic): boolean =>
      protocol === packet.protocol && (port === undefined || port === packet.port);
    const devices = tunnelDevices.filter((device) => matches(device) && (device.family ?? ipVersion) === ipVersion);
    const traffic = devices[0] ?? this.#standard.find(matches);
    if (traffic === undefined) return undefined;
    const drop = (which: string): string => `Drop ${traffic.type} packets ${which}`;
    const isFromWorkload = from?.workload !== undefined;
    if (isFromWorkload && isOpenToWorkloads(traffic, settings)) return undefined;
    const isHost = (address: Address): boolean =>
      this.#isNode(address) || devices.some(({ peers }) => peers.includes(formatAddress(address)));
    if (to !== undefined) {
      // The node may be a router between two ends of a tunnel.
      const isRouted = !isFromWorkload && original === undefined && (isHost(source) || this.#isExternalNode(source));
      return isHost(destination) && !isRouted ? drop("on their way to a node") : undefined;
    }
    if (isFromWorkload) return drop("from workloads");
    if (devices.length === 0 && !this.#isOwnTunnel(packet)) return undefined;
    if (original !== undefined) return drop("after DNAT");
    if (this.#isExternalNode(source)) return undefined;
    const own = this.#facts.state.hostMetadata.get(settings.FelixHostname);
    const groups = devices.flatMap(({ peers }) => peers.filter((peer) => MULTICAST.test(peer)));
    // Nothing lists the peers of a device that uses a multicast group, or that has no peers outside a cluster.
    const acceptsAnyHost = groups.length > 0 || (own === undefined && devices.some(({ peers }) => peers.length === 0));
    // A node's address proves the origin only at the addresses for which that node drops what it would pass on.
    const isListed =
      own !== undefined &&
      mainAddresses(own).some((ip) => this.#facts.localAddresses.has(ip) && ip.includes(":") === (ipVersion === 6));
    const guarded = [...(own === undefined ? [] : addressesOf(own)), ...devices.map(({ local }) => local), ...groups];
    const isUnguarded = isListed && this.#isNode(source) && !guarded.includes(formatAddress(destination));
    return (acceptsAnyHost || isHost(source)) && !isUnguarded ? undefined : drop("that are not from a peer");
  }

  #isOwnTunnel({ ipVersion, port, protocol }: Packet): boolean {
    const { settings, state } = this.#facts;
    if (protocol === IPIP) return ipVersion === 4 && state.encapsulation?.ipip_enabled === true;
    const hasVxlan = state.encapsulation?.[ipVersion === 4 ? "vxlan_enabled" : "vxlan_enabled_v6"] === true;
    return hasVxlan && protocol === UDP && port === settings.VXLANPort;
  }

  #isNode(address: Address): boolean {
    this.#nodes ??= new Set(this.#facts.state.hostMetadata.values().flatMap(addressesOf));
    return this.#nodes.has(formatAddress(address));
  }

  #isExternalNode(address: Address): boolean {
    return inNets(this.#facts.settings.ExternalNodesCIDRList, address);
  }
}

function mainAddresses({ ipv4_addr, ipv6_addr }: HostMetadataUpdate): string[] {
  return [ipv4_addr, ipv6_addr].flatMap((cidr) => cidr.split("/", 1));
}

function addressesOf(node: HostMetadataUpdate): string[] {
  return [...mainAddresses(node), ...(node.other_addrs ?? [])];
}
