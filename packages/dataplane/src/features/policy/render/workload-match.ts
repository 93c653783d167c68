import type { Family } from "@bulrush/ip";
import type { Operand, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { addressesOf, type LocalWorkload } from "../../../core/workload-endpoints.ts";
import { address, equals, inSet, match, meta, notInSet } from "./statements.ts";
import type { Topology } from "./topology.ts";

/** The side of a packet to look at: input interface and source, or output interface and destination. */
export type PacketSide = "in" | "out";

/** Names of the nftables sets of CIDRs and interfaces by which rules recognize local pod traffic. */
export const POD_SETS = {
  cidrs: "cali-pod-cidrs",
  interfaces: "cali-pod-interfaces",
  classified: "cali-classified-interfaces",
  bridges: "cali-pod-bridges",
  foreign: "cali-foreign-interfaces",
  /** The CIDRs that the host routes through bridged pods. */
  subnets: "cali-pod-subnets",
  /** The IPv6 link-local addresses of bridged pods. */
  linkLocal: "cali-pod-link-local",
} as const;

/**
 * Matches packets from an interface that is named like a veth of the ptp CNI plugin, but is not classified as a pod
 * interface, an external interface or a foreign one.
 */
export const FROM_UNCLASSIFIED_VETH: readonly Statement[] = [
  match(meta("iifname"), "==", { kind: "prefix", prefix: "veth" }),
  notInSet(meta("iifname"), POD_SETS.classified),
  notInSet(meta("iifname"), POD_SETS.foreign),
];

export function interfaceOn(side: PacketSide): Operand {
  return meta(side === "in" ? "iifname" : "oifname");
}

export function addressOn(side: PacketSide, family: Family): Operand {
  return address(side === "in" ? "src" : "dst", family);
}

export function isPodBridge(side: PacketSide): Statement {
  return inSet(interfaceOn(side), POD_SETS.bridges);
}

export function isForeign(side: PacketSide): Statement {
  return inSet(interfaceOn(side), POD_SETS.foreign);
}

/**
 * Returns the alternative matches for a packet from ("in") or to ("out") a local workload:
 *
 * 1. The interface name has a workload prefix.
 * 2. The address is a local pod address and the interface is not classified. This covers a new pod from its first
 *    packet, even while the agent is not running.
 * 3. The interface is a discovered pod interface.
 * 4. The interface is a bridge that pods share with other hosts, and the address is behind a pod.
 *
 * An interface moves from case 2 to case 3 in one transaction. In this order, a packet that is in flight at that moment
 * meets at least one of them.
 *
 * @param podAddress The operand for the address on that side, if not the one in the packet's header.
 */
export function workloadMatches(
  side: PacketSide,
  { InterfacePrefix }: DataplaneConfig,
  { discoveredPods, podBridges }: Pick<Topology, "discoveredPods" | "podBridges">,
  family: Family,
  podAddress: Operand = addressOn(side, family),
): Statement[][] {
  const name = interfaceOn(side);
  const byPrefix = InterfacePrefix.map((prefix) => [match(name, "==", { kind: "prefix", prefix })]);
  if (!discoveredPods) return byPrefix;
  const byAddress = [
    ...InterfacePrefix.map((prefix) => match(name, "!=", { kind: "prefix", prefix })),
    notInSet(name, POD_SETS.classified),
    inSet(podAddress, POD_SETS.cidrs),
  ];
  const bySubnet = [isPodBridge(side), notInSet(name, POD_SETS.classified), inSet(podAddress, POD_SETS.subnets)];
  return [...byPrefix, byAddress, [inSet(name, POD_SETS.interfaces)], ...(podBridges ? [bySubnet] : [])];
}

/**
 * Matches packets that come from ("in") or go to ("out") the given workload. Returns `undefined` for a bridged pod that
 * has no address in the IP family.
 */
export function hairpinMatch(workload: LocalWorkload, side: PacketSide, family: Family): Statement[] | undefined {
  const { attachment, endpoint } = workload;
  if (attachment?.kind !== "bridged") return [equals(interfaceOn(side), endpoint.name)];
  const elements = addressesOf(endpoint, family);
  if (elements.length === 0) return undefined;
  return [
    equals(interfaceOn(side), attachment.bridge),
    match(addressOn(side, family), "==", { kind: "anonymous", elements }),
  ];
}
