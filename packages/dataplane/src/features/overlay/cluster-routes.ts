import { addMember, removeMember, unreachable } from "@bulrush/base";
import { type Family, familyOf } from "@bulrush/ip";
import type { Route } from "@bulrush/netlink";
import type { Encapsulation, RouteUpdate, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { IPIP_DEVICE } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import { transmits } from "../../kernel/uplinks.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import type { Candidate } from "../routes/route-candidates.ts";
import { NO_INTERFACE, type RouteClass, type RouteTarget } from "../routes/route-class.ts";
import { BIRD_PROTOCOL, OWN_PROTOCOL } from "../routes/route-ownership.ts";
import type { RouteTable } from "../routes/route-table.ts";
import type { Underlay } from "./underlay.ts";
import type { VxlanTunnel } from "./vxlan-tunnel.ts";

const BOOT_PROTOCOL = 3;

/**
 * Translates the calculation graph's route updates into routes and blackholes, inside the IP pools only:
 *
 *     remote block or address
 *       VXLAN pool        same subnet, parent device known: via the node's address on the parent device
 *                         otherwise: via the node's tunnel endpoint on the VXLAN device
 *       IPIP pool         as for VXLAN, but on tunl0
 *       no encapsulation  via the node's address on the parent device, if ProgramClusterRoutes allows it
 *     remote tunnel endpoint   directly on the VXLAN device
 *     local block              blackhole, so that packets to unassigned addresses do not loop
 *
 * Invariants: `#submitted` holds the routes passed to the route tables, by destination. `#dirty` holds the destinations
 * whose route must be recomputed.
 */
export class ClusterRoutes implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #interfaces: Interfaces;
  readonly #underlay: Underlay;
  readonly #tables: ReadonlyMap<Family, RouteTable>;
  readonly #tunnels: ReadonlyMap<Family, VxlanTunnel>;
  readonly #routes = new Map<string, RouteUpdate>();
  readonly #submitted = new Map<string, Candidate>();
  readonly #byNode = new Map<string, Set<string>>();
  readonly #dirty = new Set<string>();
  readonly #nodeAddresses = new Map<Family, string>();
  /** The interface that had this node's address at the last apply, by IP family. */
  readonly #parents = new Map<Family, string | undefined>();
  /** Whether the agent programs IPIP routes. While this is undefined, it does, and watches for BIRD's routes. */
  #ownsIpip: boolean | undefined;
  #isBirdCheckDue = true;
  #encapsulation: Encapsulation | undefined;
  #parentsStale = true;

  constructor(
    config: DataplaneConfig,
    interfaces: Interfaces,
    underlay: Underlay,
    tables: ReadonlyMap<Family, RouteTable>,
    tunnels: ReadonlyMap<Family, VxlanTunnel>,
  ) {
    this.#config = config;
    this.#interfaces = interfaces;
    this.#tables = tables;
    this.#tunnels = tunnels;
    this.#underlay = underlay;
    this.#ownsIpip = config.clusterRoutes.ipip;
    underlay.onChange.add(() => this.#markAllDirty());
    interfaces.onChange.add(() => {
      this.#parentsStale = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "RouteUpdate":
        this.#removeRoute(message.dst);
        // The underlay already reaches the other nodes' own addresses.
        if (message.types.some((type) => type !== "REMOTE_HOST")) this.#addRoute(message);
        return;
      case "RouteRemove":
        this.#removeRoute(message.dst);
        return;
      case "VXLANTunnelEndpointUpdate":
      case "VXLANTunnelEndpointRemove":
        for (const dst of this.#byNode.get(message.node) ?? []) this.#dirty.add(dst);
        if (message.node === this.#config.FelixHostname) this.#parentsStale = true;
        return;
      case "Encapsulation":
        this.#encapsulation = message;
        this.#markAllDirty();
        return;
      default:
    }
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    if (this.#ownsIpip !== undefined || event.kind !== "route" || !this.#isBirdIpipRoute(event.route)) return false;
    this.#isBirdCheckDue = true;
    return true;
  }

  apply(context: ApplyContext): void {
    if (this.#parentsStale) this.#findParents();
    if (this.#isBirdCheckDue && this.#ownsIpip === undefined && this.#programsIpip()) this.#yieldToBird(context);
    for (const dst of this.#dirty) this.#syncRoute(dst);
    this.#dirty.clear();
  }

  /** Leaves the IPIP routes to BIRD if it has any. That is final, because BIRD's routes come and go with its sessions. */
  #yieldToBird(context: ApplyContext): void {
    try {
      const found = context.kernel.routes.routes({ family: 4 }).find((route) => this.#isBirdIpipRoute(route));
      this.#isBirdCheckDue = false;
      if (found === undefined) return;
      this.#ownsIpip = false;
      this.#markAllDirty();
      context.log("info", "Leaving IPIP routes to BIRD; set ProgramClusterRoutes to override", {
        route: found.destination,
      });
    } catch (error) {
      context.fail("list BIRD's routes", error);
    }
  }

  #isBirdIpipRoute({ destination, device = 0, protocol }: Route): boolean {
    if (protocol !== BIRD_PROTOCOL) return false;
    const route = this.#routes.get(destination);
    // In CrossSubnet mode, the route to a node in the same subnet does not use the tunnel.
    const isRemote = route?.ip_pool_type === "IPIP" && route.types.includes("REMOTE_WORKLOAD");
    return isRemote || this.#interfaces.byIndex(device)?.name === IPIP_DEVICE;
  }

  #addRoute(route: RouteUpdate): void {
    this.#routes.set(route.dst, route);
    addMember(this.#byNode, route.dst_node_name, route.dst);
    this.#dirty.add(route.dst);
    if (!route.types.includes("LOCAL_HOST") || route.dst_node_ip === "") return;
    this.#nodeAddresses.set(familyOf(route.dst), route.dst_node_ip);
    this.#parentsStale = true;
  }

  #removeRoute(dst: string): void {
    const route = this.#routes.get(dst);
    if (route === undefined) return;
    this.#routes.delete(dst);
    removeMember(this.#byNode, route.dst_node_name, dst);
    this.#dirty.add(dst);
  }

  #markAllDirty(): void {
    for (const dst of this.#routes.keys()) this.#dirty.add(dst);
  }

  #findParents(): void {
    this.#parentsStale = false;
    for (const [family, tunnel] of this.#tunnels) {
      const host = tunnel.localEndpoint?.host ?? this.#nodeAddresses.get(family);
      const owner = host === undefined ? undefined : this.#underlay.deviceWith(host);
      const parent = owner !== undefined && transmits(owner) ? owner.name : undefined;
      if (parent === this.#parents.get(family)) continue;
      this.#parents.set(family, parent);
      tunnel.queueResync();
      this.#markAllDirty();
    }
  }

  #syncRoute(dst: string): void {
    const family = familyOf(dst);
    const table = this.#tables.get(family);
    if (table === undefined) return;
    const route = this.#routes.get(dst);
    const next = route === undefined ? undefined : this.#desiredRoute(route, family);
    const previous = this.#submitted.get(dst);
    if (previous !== undefined && (next === undefined || !hasSameClassAndInterface(previous, next)))
      table.dropRoute(previous.routeClass, previous.interfaceName, previous.target);
    if (next === undefined) {
      this.#submitted.delete(dst);
      return;
    }
    table.putRoute(next.routeClass, next.interfaceName, next.target);
    this.#submitted.set(dst, next);
  }

  #desiredRoute(route: RouteUpdate, family: Family): Candidate | undefined {
    const { ip_pool_type: poolType, types } = route;
    // A node can register with any pod CIDR, and take its tunnel address from there.
    if (poolType === "NONE") return undefined;
    const tunnel = this.#tunnels.get(family);
    if (types.includes("REMOTE_TUNNEL") && route.tunnel_type.vxlan && tunnel?.isEnabled === true)
      return this.#onTunnel(route, tunnel, {});
    // A tunnel address borrowed from another node's IPAM block also needs its own route, because the block's route
    // leads to the wrong node.
    if (types.includes("REMOTE_WORKLOAD") && !this.#isLocal(route))
      switch (poolType) {
        case "VXLAN":
          return this.#viaVxlan(route, family, tunnel);
        case "IPIP":
          return this.#viaIpip(route, family);
        case "NO_ENCAP":
          return this.#programsNoEncap() ? this.#viaParent("no-encap", route, family) : undefined;
        default:
          return unreachable(poolType);
      }
    if (!types.includes("LOCAL_WORKLOAD") || route.local_workload || singleAddress(route.dst)) return undefined;
    if (poolType === "VXLAN" && tunnel?.isEnabled === true) return this.#blackhole("blackhole-vxlan", route);
    if (poolType === "IPIP" && this.#programsIpip()) return this.#blackhole("blackhole-ipip", route);
    if (poolType === "NO_ENCAP" && this.#programsNoEncap()) return this.#blackhole("blackhole-no-encap", route);
    return undefined;
  }

  /** Returns true if the destination is on this node. A borrowed address has both local and remote route types. */
  #isLocal({ dst_node_name: node, local_workload: isLocal }: RouteUpdate): boolean {
    return isLocal || (node !== "" && node === this.#config.FelixHostname);
  }

  #viaVxlan(route: RouteUpdate, family: Family, tunnel: VxlanTunnel | undefined): Candidate | undefined {
    if (tunnel?.isEnabled !== true) return undefined;
    const direct = route.same_subnet ? this.#viaParent("vxlan-same-subnet", route, family) : undefined;
    if (direct !== undefined) return direct;
    const peer = tunnel.peer(route.dst_node_name);
    return peer === undefined
      ? undefined
      : this.#onTunnel(route, tunnel, { via: peer.address, onlink: true, scope: "universe" });
  }

  #viaIpip(route: RouteUpdate, family: Family): Candidate | undefined {
    if (family === 6 || !this.#programsIpip() || route.dst_node_ip === "") return undefined;
    const direct = route.same_subnet ? this.#viaParent("ipip-same-subnet", route, family) : undefined;
    const { mtu } = this.#underlay.tunnelMtu("IPIP", 4);
    const via = { via: route.dst_node_ip, onlink: true, scope: "universe", mtu } as const;
    return direct ?? { routeClass: "ipip-tunnel", interfaceName: IPIP_DEVICE, target: this.#target(route, via) };
  }

  #viaParent(routeClass: RouteClass, route: RouteUpdate, family: Family): Candidate | undefined {
    const parent = this.#parents.get(family);
    if (parent === undefined || route.dst_node_ip === "") return undefined;
    const via = { via: route.dst_node_ip, onlink: true, scope: "universe" } as const;
    return { routeClass, interfaceName: parent, target: this.#target(route, via) };
  }

  #onTunnel(route: RouteUpdate, tunnel: VxlanTunnel, fields: Partial<RouteTarget>): Candidate {
    const { mtu } = this.#underlay.tunnelMtu("VXLAN", familyOf(route.dst));
    return {
      routeClass: "vxlan-tunnel",
      interfaceName: tunnel.deviceName,
      target: this.#target(route, { ...fields, mtu }),
    };
  }

  #blackhole(routeClass: RouteClass, route: RouteUpdate): Candidate {
    const target = this.#target(route, { type: "blackhole", scope: "universe" });
    return { routeClass, interfaceName: NO_INTERFACE, target };
  }

  #target(route: RouteUpdate, fields: Partial<RouteTarget>): RouteTarget {
    const { DeviceRouteProtocol } = this.#config;
    return {
      destination: route.dst,
      // RTPROT_BOOT is the default for manually added routes, so it cannot identify Bulrush's routes.
      protocol: DeviceRouteProtocol === BOOT_PROTOCOL ? OWN_PROTOCOL : DeviceRouteProtocol,
      // These are the kernel's default route metrics for IPv4 and IPv6.
      metric: familyOf(route.dst) === 4 ? 0 : 1024,
      type: "unicast",
      scope: "link",
      ...fields,
    };
  }

  #programsIpip(): boolean {
    return this.#ownsIpip !== false && this.#encapsulation?.ipip_enabled === true;
  }

  #programsNoEncap(): boolean {
    return this.#config.clusterRoutes.noEncap && this.#encapsulation?.no_encap_needed === true;
  }
}

function hasSameClassAndInterface(a: Candidate, b: Candidate): boolean {
  return a.routeClass === b.routeClass && a.interfaceName === b.interfaceName;
}
