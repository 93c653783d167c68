import type { Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig, MarkBits } from "../../../../config/dataplane-config.ts";
import type { WorkloadChains } from "../dispatch.ts";
import { chain, layered, type RecheckLayer, rule } from "../layer.ts";
import { equals, goto, inNet, match, meta, notInSet } from "../statements.ts";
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
 * Renders the chain that applies the policy of the pod at one end of a connection, if there is one. It denies a pod without an
 * endpoint, which {@link isUnknownPod} then matches.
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
  for (const matches of allowsUnknownPods ? [] : workloadMatches(side, config, topology, family, address))
    rules.push(rule(...matches, notInSet(interfaceOn(side), POD_SETS.foreign), markUnknownPod(config.marks)));
  return chain(layer, dispatchName("workload", direction, role), rules);
}

/** A denial by a pod's policy leaves both marks, so the drop mark alone can stand for a pod without an endpoint. */
function markUnknownPod({ accept, drop }: MarkBits): Statement {
  return { kind: "set-mark", mask: accept + drop, value: drop };
}

export function isUnknownPod({ accept, drop }: MarkBits): Statement {
  return match(meta("mark"), "==", { kind: "masked", mask: accept + drop, value: drop });
}
