import { isDeepStrictEqual } from "node:util";
import type { Link, Route } from "@bulrush/netlink";
import { type Scan, visitInSteps } from "../../core/background-scan.ts";
import { isCniVethName, isOwnTunnel, isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import type { PodNetwork } from "../policy/managers/pod-network-manager.ts";
import { createCidrTest, withoutOverlaps } from "../policy/render/without-overlaps.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import { onLinkSubnets } from "./routed-subnets.ts";

/** The AWS VPC CNI names a pod's veth like Calico does: a prefix and 11 hex digits of a hash of the pod's name. */
const AWS_VETH = /^eni[0-9a-f]{11}$/;

/** The parts of the main routing table that show where pods are. Devices are interface indexes. */
export interface RouteSummary {
  /** Output interface indexes of the /32 and /128 routes that have no gateway, keyed by destination address. */
  readonly hostRoutes: Map<string, readonly number[]>;
  /** Indexes of the interfaces that have a route through a gateway. */
  readonly transit: ReadonlySet<number>;
  /** Devices of default routes. A pod can be a gateway, for a VPN for example, but not the default gateway. */
  readonly defaults: ReadonlySet<number>;
}

export function summarizeRoutes(routes: readonly Route[]): RouteSummary {
  const hostRoutes = new Map<string, number[]>();
  const transit = new Set<number>();
  const defaults = new Set<number>();
  for (const route of routes)
    for (const { device, via } of route.hops ?? [route]) {
      if (device === undefined) continue;
      const address = singleAddress(route.destination);
      if (route.destination.endsWith("/0")) defaults.add(device);
      if (via !== undefined) transit.add(device);
      else if (address !== undefined) hostRoutes.set(address, [...(hostRoutes.get(address) ?? []), device]);
    }
  return { hostRoutes, transit, defaults };
}

/**
 * Returns false unless the main table still has the summary that `current` returns at the end. The agent's tunnels
 * are ignored, because they carry no pods and their routes come and go with other nodes.
 */
export function* verifySummary(access: RouteAccess, links: HostLinks, current: () => RouteSummary | undefined): Scan {
  const tunnels = new Set(links.all.flatMap(({ index, name }) => (isOwnTunnel(name) ? index : [])));
  const routes: Route[] = [];
  const transit = new Set<number>();
  for (const family of [4, 6] as const)
    yield* visitInSteps(access.routesInParts(family), (route) => {
      const { destination, device, hops, via } = route;
      if (device === undefined || hops !== undefined || destination.endsWith("/0")) routes.push(route);
      else if (!tunnels.has(device) && (via === undefined || !transit.has(device))) {
        // One route through a gateway stands for all others on its device.
        if (via !== undefined) transit.add(device);
        routes.push(route);
      }
    });
  const known = current();
  if (known === undefined) return false;
  const hostRoutes = new Map<string, readonly number[]>();
  for (const [address, devices] of known.hostRoutes)
    if (!devices.every((device) => tunnels.has(device))) hostRoutes.set(address, devices);
  return isDeepStrictEqual(summarizeRoutes(routes), {
    ...known,
    hostRoutes,
    transit: known.transit.difference(tunnels),
  });
}

/** An immutable view of the node's links. */
export class HostLinks {
  readonly all: readonly Link[];
  readonly byIndex: ReadonlyMap<number, Link>;
  readonly byName: ReadonlyMap<string, Link>;
  readonly #prefixes: readonly string[];

  constructor(links: readonly Link[], workloadPrefixes: readonly string[]) {
    this.all = links;
    this.byIndex = new Map(links.map((link) => [link.index, link]));
    this.byName = new Map(links.map((link) => [link.name, link]));
    this.#prefixes = workloadPrefixes;
  }

  /** Returns the Linux bridge that the link is a port of. */
  bridgeOf({ master }: Link): Link | undefined {
    const link = this.byIndex.get(master ?? 0);
    return link?.kind === "bridge" ? link : undefined;
  }

  /** Whether the link's name alone identifies it as a workload interface, as with Calico's CNI plugin. */
  isNamedWorkload(link: Link): boolean {
    return link.master === undefined && isWorkloadInterface(link.name, this.#prefixes);
  }

  /** Whether the link could be a pod's veth that the host routes to. */
  isRoutedVeth(link: Link): boolean {
    return isNamespaceVeth(link) && link.master === undefined && !this.isNamedWorkload(link);
  }

  /** Whether pods may be attached through the link, so that pod discovery must watch its routes. */
  mayCarryPods(link: Link): boolean {
    return link.kind === "bridge" || this.isRoutedVeth(link);
  }

  /** Whether the link could be a pod's veth on a bridge. */
  isBridgedVeth(link: Link): boolean {
    return isNamespaceVeth(link) && this.bridgeOf(link) !== undefined;
  }
}

function isOtherVethName(name: string): boolean {
  return name.startsWith("veth") && !isCniVethName(name);
}

function isNamespaceVeth({ kind, parentNamespaceId }: Link): boolean {
  return kind === "veth" && parentNamespaceId !== undefined;
}

/** The node state that {@link classifyLinks} uses to identify pod interfaces. */
export interface LinkEvidence {
  readonly links: HostLinks;
  readonly routes: RouteSummary;
  /** Lists the routes on the bridge with this index. */
  readonly routesOnBridge: (index: number) => readonly Route[];
  readonly interfaces: Interfaces;
  /** The pod CIDRs from the Node resource. */
  readonly podCidrs: readonly string[];
  /** Further ranges whose addresses on this node are all pods'. */
  readonly otherCidrs: readonly string[];
  readonly nodeAddresses: readonly string[];
  /** Addresses of the endpoints that have been seen on a veth. */
  readonly endpointAddresses: readonly string[];
  /** The addresses of each endpoint whose interface has a workload prefix. */
  readonly namedAddresses: readonly (readonly string[])[];
  /** Indexes of the veths and bridges that a workload endpoint or a pod sandbox has used. */
  readonly used: ReadonlySet<number>;
  /** Indexes of the bridges to which a Kubernetes pod has been attached. */
  readonly cniBridges: ReadonlySet<number>;
}

/**
 * Classifies the node's links as pod interfaces or external interfaces. Other veths and bridges, such as Docker's or a
 * bridge that pods share with an uplink, stay unclassified. On those links, policy applies only to packets that have a
 * pod address.
 *
 * An address in this node's pod CIDR is not enough to identify a local pod, because Calico IPAM ignores pod CIDRs and
 * may assign the address on another node.
 */
export function classifyLinks(evidence: LinkEvidence): PodNetwork {
  const { cniBridges, endpointAddresses, interfaces, links, nodeAddresses, routes, used } = evidence;
  // Calico's pods fail closed by their interface names. If its IPAM ignores the pod CIDRs and no other plugin uses
  // them, they say nothing about pods, and another program's bridge may have the same addresses.
  const isAllocated = createCidrTest(evidence.podCidrs);
  const isIgnored = evidence.namedAddresses.some((addresses) => addresses.length > 0 && !addresses.some(isAllocated));
  const podCidrs = isIgnored && !endpointAddresses.some(isAllocated) ? [] : evidence.podCidrs;
  const ranges = [...podCidrs, ...evidence.otherCidrs];
  const inPodCidr = createCidrTest(ranges);
  const addressesOn = ({ index }: Link): string[] => [...(interfaces.byIndex(index)?.addresses ?? [])];
  const isUplink = (link: Link): boolean =>
    routes.defaults.has(link.index) || addressesOn(link).some((address) => nodeAddresses.includes(address));

  const veths = links.all.filter((link) => links.isRoutedVeth(link));
  const routedToPodCidr = new Set([...routes.hostRoutes].flatMap(([ip, devices]) => (inPodCidr(ip) ? devices : [])));
  // The ptp CNI plugin puts the same gateway address on the host end of every pod's veth, so the addresses on known
  // pod veths identify the veths of other pods.
  const ptpGateways = new Set(veths.filter(({ index }) => used.has(index)).flatMap(addressesOn));
  const looksLikePod = (link: Link): boolean =>
    routedToPodCidr.has(link.index) ||
    AWS_VETH.test(link.name) ||
    addressesOn(link).some((address) => !address.startsWith("fe80:") && ptpGateways.has(address));
  const podVeths = veths.filter((link) => used.has(link.index) || (!isUplink(link) && looksLikePod(link)));

  const isGateway = (link: Link): boolean => addressesOn(link).some(inPodCidr);
  const bridges = links.all.filter((link) => link.kind === "bridge" && (used.has(link.index) || isGateway(link)));
  const isCniBridge = (bridge: Link): boolean => cniBridges.has(bridge.index) || isGateway(bridge);
  const dedicatedBridges = bridges.filter(
    (bridge) =>
      isCniBridge(bridge) &&
      !isUplink(bridge) &&
      links.all.every(({ kind, master }) => master !== bridge.index || kind === "veth"),
  );

  const ports = links.all.filter((link) => links.bridgeOf(link) !== undefined);
  const isPodPort = (port: Link): boolean => {
    const bridge = links.bridgeOf(port);
    if (used.has(port.index) || dedicatedBridges.some((other) => other === bridge)) return true;
    // On a bridge that pods share with an uplink, only the name tells a pod's port from an uplink that is a veth.
    return bridge !== undefined && isCniBridge(bridge) && links.isBridgedVeth(port) && port.name.startsWith("veth");
  };

  const carriesPods = new Set([...podVeths, ...bridges]);
  const external = links.all.filter(
    (link) =>
      !carriesPods.has(link) &&
      !links.isNamedWorkload(link) &&
      ((link.kind !== "veth" && link.kind !== "bridge") || isUplink(link) || routes.transit.has(link.index)),
  );
  const isForeign = (link: Link): boolean => {
    const bridge = links.bridgeOf(link);
    if (bridge !== undefined) return !carriesPods.has(bridge);
    if (carriesPods.has(link) || external.includes(link) || links.isNamedWorkload(link)) return false;
    // An empty bridge may await its first pod, and a bridge with a way off the host would let that pod out.
    const own = ports.filter(({ master }) => master === link.index);
    return own.length > 0 ? own.every(({ kind }) => kind === "veth" || kind === "tun") : isOtherVethName(link.name);
  };
  const names = (subset: readonly Link[]): string[] => subset.map(({ name }) => name).sort();
  const outsideRanges = endpointAddresses.filter((address) => !inPodCidr(address));
  return {
    cidrs: withoutOverlaps([...ranges, ...outsideRanges]),
    allocation: outsideRanges.length === 0 ? podCidrs : [],
    interfaces: names([...podVeths, ...dedicatedBridges]),
    external: names(external),
    bridges: names(bridges),
    gateways: bridges.flatMap(addressesOn).sort(),
    bridgeSubnets: onLinkSubnets(bridges.flatMap(({ index }) => evidence.routesOnBridge(index))),
    gatewayMacs: [...new Set(bridges.flatMap(({ mac }) => mac ?? []))].sort(),
    podPorts: names(ports.filter(isPodPort)),
    otherPorts: names(ports.filter((port) => !isPodPort(port))),
    foreign: names(links.all.filter(isForeign)),
  };
}
