import { addressBytes, type Cidr, CidrTrie, type Family, isHostCidr, parseCidr } from "@bulrush/ip";
import type { Route } from "@bulrush/netlink";
import type { Probe, ProbeEnd } from "@bulrush/nftables";

/** A connection between two pods that the host must forward. */
export interface PodProbe extends Probe {
  /** The local pod that is the source or destination of the probe. */
  readonly pod: ProbeEnd & { readonly hasOwnDevice: boolean };
}

export interface ProbedNetwork {
  readonly family: Family;
  /** Addresses of the local pods. */
  readonly local: readonly Cidr[];
  /** Any pod address or pod CIDR of another node, if one is known. */
  readonly remote: Cidr | undefined;
  /** The main routing table, or at least its routes that overlap `local` or `remote`. */
  readonly routes: readonly Route[];
  readonly interfaces: { byIndex(index: number): ProbeEnd["device"] | undefined };
}

/**
 * Returns sample connections to evaluate against the host firewall: from each attached local pod to another local pod,
 * and to and from a remote pod. Addresses outside the cluster are omitted, because a host firewall may restrict them on
 * purpose.
 */
export function podProbes({ family, local, remote, routes, interfaces }: ProbedNetwork): PodProbe[] {
  const table = new CidrTrie<Route>();
  for (const route of routes) {
    const destination = parseCidr(route.destination);
    // The kernel lists the route with the lowest metric first.
    if (destination !== undefined && table.get(destination) === undefined) table.set(destination, route);
  }
  const deviceOf = (route: Route | undefined) =>
    (route?.type ?? "unicast") === "unicast"
      ? interfaces.byIndex(route?.device ?? route?.hops?.[0]?.device ?? 0)
      : undefined;
  const pods = local.flatMap((address) => {
    const [destination, route] = table.lookup(address) ?? [];
    const device = deviceOf(route);
    if (destination === undefined || device === undefined || (route?.via ?? route?.hops) !== undefined) return [];
    return [{ address: addressBytes(address), device, hasOwnDevice: isHostCidr(destination) }];
  });
  const uplink = deviceOf(
    remote === undefined ? routes.find(({ destination }) => destination.endsWith("/0")) : table.lookup(remote)?.[1],
  );
  return pods.flatMap((pod, i) => {
    const neighbor = pods[(i + 1) % pods.length] ?? pod;
    const probes: PodProbe[] = [{ family, pod, from: pod, to: neighbor }];
    if (uplink === undefined) return probes;
    // If no remote pod address is known, use a local pod's address, which is also in the cluster's pod CIDR.
    const peer = { address: remote === undefined ? neighbor.address : addressBytes(remote), device: uplink };
    return [...probes, { family, pod, from: pod, to: peer }, { family, pod, from: peer, to: pod }];
  });
}
