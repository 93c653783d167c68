import { minOf } from "@bulrush/base";
import { canonicalAddress, type Family } from "@bulrush/ip";
import type { Encapsulation, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { tunnelDevices } from "../../kernel/interface-names.ts";
import type { Interface, Interfaces } from "../../kernel/interfaces.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import { Listeners } from "../../kernel/listeners.ts";
import { defaultRouteDevices, findUplinks, transmits } from "../../kernel/uplinks.ts";

export type TunnelType = "VXLAN" | "IPIP" | "WireGuard";

/** MTU assumed for a host without a known uplink. It fits the common cloud networks. */
const FALLBACK_MTU = 1460;
/** The lowest MTU of a link (RFC 791, RFC 8200). Below it, the kernel removes the family's addresses from a device. */
export const MIN_MTU = { 4: 68, 6: 1280 } as const;
/** Size of the largest outer packet. A larger or unknown MTU of the parent interface counts as this value. */
const MAX_PACKET_BYTES = 65_535;

/**
 * Bytes that a tunnel adds: an IP header of 20 or 40, and UDP 8, VXLAN 8 and Ethernet 14 (RFC 7348), nothing more
 * (RFC 2003), or UDP 8 and WireGuard 32.
 */
const OVERHEAD = { VXLAN: { 4: 50, 6: 70 }, IPIP: { 4: 20, 6: 40 }, WireGuard: { 4: 60, 6: 80 } } as const;

const MTU_SETTING = {
  VXLAN: { 4: "VXLANMTU", 6: "VXLANMTUV6" },
  IPIP: { 4: "IpInIpMtu", 6: "IpInIpMtu" },
  WireGuard: { 4: "WireguardMTU", 6: "WireguardMTUV6" },
} as const;

/** The MTU of a tunnel device, in bytes. */
export interface TunnelMtu {
  readonly mtu: number;
  /** True if the packets are too large for the parent device. The kernel refuses to bind such a VXLAN device to it. */
  readonly exceedsParent: boolean;
  /** Set if `mtu` is not the configured value, or does not fit the network. */
  readonly problem?: { readonly cause: string; readonly remedy: string };
}

/**
 * The network that carries this node's tunnels. Its MTU is that of the interface with the node's address. If that is a
 * loopback or dummy device, or no interface has the address, the lowest MTU of the uplinks applies. The interfaces
 * that a custom `MTUIfacePattern` matches always limit the MTU.
 */
export class Underlay implements Reconciler {
  /** Fires during an apply if an MTU may have changed. Reconcilers that use the MTUs must run after this one. */
  readonly onChange: Listeners<void> = new Listeners();
  readonly #config: DataplaneConfig;
  readonly #interfaces: Interfaces;
  readonly #tunnelDevices: ReadonlySet<string>;
  /** This node's addresses by IP family, from its Node and from its VXLAN endpoint, which takes precedence. */
  readonly #addresses = { node: { 4: "", 6: "" }, vxlan: { 4: "", 6: "" } };
  /** Indexes of the devices with a default route, by IP family. Read when first needed after a change. */
  #defaults: Partial<Record<Family, readonly number[]>> = {};
  #mtus = { 4: FALLBACK_MTU, 6: FALLBACK_MTU };
  #parents: Partial<Record<Family, Interface | undefined>> = {};
  #isStale = true;

  constructor(config: DataplaneConfig, interfaces: Interfaces) {
    this.#config = config;
    this.#interfaces = interfaces;
    this.#tunnelDevices = tunnelDevices(config);
    interfaces.onChange.add(() => {
      this.#isStale = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    const { FelixHostname } = this.#config;
    if (message.msg === "HostMetadataUpdate" && message.hostname === FelixHostname)
      this.#addresses.node = { 4: message.ipv4_addr, 6: message.ipv6_addr };
    else if (message.msg === "VXLANTunnelEndpointUpdate" && message.node === FelixHostname)
      this.#addresses.vxlan = { 4: message.parent_device_ip, 6: message.parent_device_ipv6 };
    else if (message.msg === "VXLANTunnelEndpointRemove" && message.node === FelixHostname)
      this.#addresses.vxlan = { 4: "", 6: "" };
    else return;
    this.#isStale = true;
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    if (!("route" in event) || !event.route.destination.endsWith("/0")) return false;
    this.queueResync();
    return true;
  }

  queueResync(): void {
    this.#defaults = {};
    this.#isStale = true;
  }

  apply(context: ApplyContext): void {
    if (!this.#isStale) return;
    const [v4, v6] = ([4, 6] as const).map((family) =>
      this.deviceWith(this.#addresses.vxlan[family] || this.#addresses.node[family]),
    );
    this.#parents = { 4: v4, 6: v6 };
    const mtus = { 4: this.#mtuOf(v4 ?? v6, context), 6: this.#mtuOf(v6 ?? v4, context) };
    this.#isStale = context.hasFailed;
    if (mtus[4] === this.#mtus[4] && mtus[6] === this.#mtus[6]) return;
    this.#mtus = mtus;
    this.onChange.notify();
  }

  #mtuOf(device: Interface | undefined, context: ApplyContext): number {
    const isDirect = device !== undefined && transmits(device);
    if (isDirect && !this.#config.hasMtuPattern) return device.mtu;
    const defaults = isDirect
      ? []
      : enabledFamilies(this.#config).flatMap((family) => this.#defaultsOf(family, context));
    const mtus = findUplinks(this.#interfaces, defaults, this.#config).map(({ mtu }) => mtu);
    if (!isDirect && mtus.length === 0) mtus.push(FALLBACK_MTU);
    return minOf([...mtus, device?.mtu ?? Infinity]);
  }

  #defaultsOf(family: Family, context: ApplyContext): readonly number[] {
    try {
      return (this.#defaults[family] ??= defaultRouteDevices(context.kernel.routes, family));
    } catch (error) {
      context.fail(`list IPv${family} routes`, error);
      return [];
    }
  }

  /**
   * Returns the interface that has an address, which may have a prefix length. If several have it, as on unnumbered
   * links, prefers one that transmits. The agent's tunnels do not count: WireGuard can borrow the node's address.
   */
  deviceWith(text: string): Interface | undefined {
    const address = canonicalAddress(text.split("/")[0] ?? "") ?? "";
    const holders = [...this.#interfaces.all()].filter(
      ({ addresses, name }) => addresses.has(address) && !this.#tunnelDevices.has(name),
    );
    return holders.find(transmits) ?? holders[0];
  }

  /** Returns a tunnel's configured MTU or else the largest that fits, within the range that the kernel accepts. */
  tunnelMtu(type: TunnelType, family: Family): TunnelMtu {
    const setting = MTU_SETTING[type][family];
    const configured = this.#config[setting];
    const overhead = OVERHEAD[type][family];
    const parent = type === "VXLAN" ? this.#parents[family] : undefined;
    const min = MIN_MTU[family];
    const max = Math.min(parent?.mtu ?? Infinity, MAX_PACKET_BYTES) - overhead;
    const fitting = this.#mtus[family] - overhead;
    const mtu = Math.max(min, Math.min(max, configured || fitting));
    // WireGuard fragments its packets if necessary, but VXLAN over IPv6 does not.
    if (type === "VXLAN" && (configured ? max : fitting) < min) {
      const cause = `it needs an underlay MTU of ${min + overhead}, but has ${this.#mtus[family]}`;
      const remedy = `Raise the MTU of the interface that carries the node's IPv${family} traffic, or do not use VXLAN for IPv${family}`;
      return { mtu, exceedsParent: mtu > max, problem: { cause, remedy } };
    }
    if (configured === 0 || configured === mtu) return { mtu, exceedsParent: false };
    const cause = `${setting} is ${configured}, but the kernel accepts only ${min} to ${max}${parent ? ` on ${parent.name}` : ""}`;
    const remedy = `Correct ${setting} (Helm value networking.mtu), or set it to 0 to detect the MTU`;
    return { mtu, exceedsParent: false, problem: { cause, remedy } };
  }

  /** Returns the pod MTU, which fits the underlay and every enabled tunnel. With an IPv6 tunnel, it is at least 1280. */
  podMtu({ ipip_enabled, vxlan_enabled, vxlan_enabled_v6 }: Encapsulation): number {
    const { ipv6Support, wireguard } = this.#config;
    const hasVxlanV6 = vxlan_enabled_v6 && ipv6Support;
    const tunnels = [
      ["IPIP", 4, ipip_enabled],
      ["VXLAN", 4, vxlan_enabled],
      ["VXLAN", 6, hasVxlanV6],
      ["WireGuard", 4, wireguard[4]],
      ["WireGuard", 6, wireguard[6]],
    ] as const;
    const mtus = tunnels.flatMap(([type, family, isEnabled]) => (isEnabled ? [this.tunnelMtu(type, family).mtu] : []));
    return Math.max(MIN_MTU[hasVxlanV6 || wireguard[6] ? 6 : 4], minOf([this.#mtus[4], this.#mtus[6], ...mtus]));
  }
}
