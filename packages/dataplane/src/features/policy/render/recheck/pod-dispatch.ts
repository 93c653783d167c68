import type { Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { ChainState, RuleState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../../config/dataplane-config.ts";
import type { WorkloadChains } from "../dispatch.ts";
import { chain, layered, type RecheckLayer, rule } from "../layer.ts";
import { equals, goto, inNet, notInSet, setMark } from "../statements.ts";
import type { Topology } from "../topology.ts";
import { interfaceOn, isPodBridge, POD_SETS, workloadMatches } from "../workload-match.ts";
import { addressAt, dispatchName, type Role, sideOf } from "./path-chains.ts";

export interface PodDispatchInput extends Pick<WorkloadChains, "bySubnet" | "allowsUnknownPods"> {
  readonly layer: RecheckLayer;
  readonly direction: Direction;
  readonly role: Role;
  readonly family: Family;
  readonly topology: Pick<Topology, "discoveredPods" | "podBridges">;
}

/** Returns the full names of the maps to the pods' chains: by interface name, and for bridged pods by address. */
export function podMaps(
  layer: RecheckLayer,
  direction: Direction,
): { readonly routed: string; readonly bridged: string } {
  const routed = layered(layer, dispatchName("workload", direction));
  return { routed, bridged: `${routed}-bridged` };
}

/**
 * Renders the chain that applies the policy of the pod at one end of a connection, if there is one. For a pod without an
 * endpoint, it returns with the drop mark but without the accept mark.
 */
export function podDispatch(input: PodDispatchInput, config: DataplaneConfig): ChainState {
  const { allowsUnknownPods, bySubnet, direction, family, layer, role, topology } = input;
  const end = direction === "egress" ? "in" : "out";
  const side = sideOf(end, role);
  const address = addressAt(end, layer, family);
  const { bridged, routed } = podMaps(layer, direction);
  const rules: RuleState[] = [rule({ kind: "vmap", key: interfaceOn(side), map: routed })];
  if (topology.podBridges) rules.push(rule(isPodBridge(side), { kind: "vmap", key: address, map: bridged }));
  for (const { bridge, cidr, target } of bySubnet)
    rules.push(rule(equals(interfaceOn(side), bridge), inNet(address, cidr), goto(layered(layer, target))));
  const { accept, drop } = config.marks;
  const markUnknown = { ...setMark(drop), mask: accept + drop };
  for (const matches of allowsUnknownPods ? [] : workloadMatches(side, config, topology, family, address))
    rules.push(rule(...matches, notInSet(interfaceOn(side), POD_SETS.foreign), markUnknown));
  return chain(layer, dispatchName("workload", direction, role), rules);
}
