/**
 * The order in which policy applies to a connection. It repeats the way of a first packet through the raw, mangle and
 * filter chains, and must change with them. A chain returns with the drop mark if that packet would be denied.
 *
 *     transit:    untracked ─> pre-DNAT ─> forward ingress ─> client pod ─> server pod ─> forward egress
 *     to-host:    untracked ─> pre-DNAT ─> client pod, or host ingress
 *     from-host:  untracked ─> host egress
 *
 * A request shows the interfaces that a first packet would use. A response shows them exchanged, unless routing is
 * asymmetric. Where it may be, a denial counts for a response only after the client's own packet was denied.
 */
import type { Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { ChainState, Operand, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../../config/dataplane-config.ts";
import { chain, layered, type RecheckLayer, rule } from "../layer.ts";
import { packetFields } from "../packet-fields.ts";
import { builtInMatch } from "../rule/match-blocks.ts";
import type { SetLookup } from "../set-shape.ts";
import { clearMark, concat, inSet, jump, marked, notInSet, RETURN, unmarked, verdict } from "../statements.ts";
import type { Topology } from "../topology.ts";
import { exemptTunnels } from "../tunnel-rules.ts";
import { deny } from "../verdicts.ts";
import { interfaceOn, isForeign, isPodBridge, type PacketSide, POD_SETS, workloadMatches } from "../workload-match.ts";
import { flowKey, HAS_FLOW_KEY, LISTS, STATE } from "./sets.ts";

/** Whether a packet travels from the client to the server, or back. In the `mirror` layer, replies are requests. */
export type Role = "request" | "response";
export const ROLES: readonly Role[] = ["request", "response"];

/** Where a connection's ends are. */
export type Path = "transit" | "to-host" | "from-host";

type HostKind = "untracked" | "pre-dnat" | "host" | "forward";

export interface RecheckInput {
  readonly config: DataplaneConfig;
  readonly topology: Topology;
  readonly family: Family;
  readonly sets: SetLookup;
}

const PARDON = layered("conn", "cali-pardon");

/** Returns the name, without the layer's prefix, of the chain that applies a path's policy. */
export function pathChain(path: Path, role: Role): string {
  return `cali-${path}-${role}`;
}

/** Returns the name, without the layer's prefix, of a map to endpoint chains or, with a role, of the chain that uses it. */
export function dispatchName(kind: HostKind | "workload", direction: Direction, role?: Role): string {
  return role === undefined ? `cali-${kind}-${direction}` : `cali-${kind}-${direction}-${role}`;
}

/** Returns the side of a packet on which a first packet would have `side`. */
export function sideOf(side: PacketSide, role: Role): PacketSide {
  if (role === "request") return side;
  return side === "in" ? "out" : "in";
}

/** Returns the client's address for the side "in", and the server's for "out". */
export function addressAt(side: PacketSide, layer: RecheckLayer, family: Family): Operand {
  return packetFields(layer, family).address[side === "in" ? "src" : "dst"];
}

/** Renders the chain that lifts an uncertain denial, unless the connection's last packet was denied. */
export function pardonChain({ config, family }: RecheckInput): ChainState {
  const isDenied = [HAS_FLOW_KEY, inSet(flowKey(family), STATE.denied.name)];
  return { name: PARDON, rules: [rule(...isDenied, verdict(RETURN)), rule(clearMark(config.marks.all))] };
}

/** Renders the chains of all paths for one layer and role. */
export function pathChains(layer: RecheckLayer, role: Role, input: RecheckInput): ChainState[] {
  const { config, family, sets, topology } = input;
  const { accept, drop } = config.marks;
  const isUndecided = unmarked(accept);
  const stopIfDenied = rule(marked(drop), verdict(RETURN));
  const stopIf = (matches: readonly Statement[]): RuleState => rule(...matches, verdict(RETURN));
  const interfaceAt = (side: PacketSide): Operand => interfaceOn(sideOf(side, role));
  const address = (side: PacketSide): Operand => addressAt(side, layer, family);
  const isWorkload = (side: PacketSide): Statement[][] =>
    workloadMatches(sideOf(side, role), config, topology, family, address(side));

  const host = (kind: HostKind, direction: Direction, ...conditions: Statement[]): RuleState[] => {
    if (!topology.hostEndpoints) return [];
    const mayBeAsymmetric = role === "response" && topology.recheck?.isMultihomed === true;
    return [
      rule(...conditions, jump(layered(layer, dispatchName(kind, direction, role)))),
      ...(mayBeAsymmetric ? [rule(marked(drop), jump(PARDON))] : []),
      stopIfDenied,
    ];
  };
  const pod = (direction: Direction): RuleState[] => {
    const side = direction === "egress" ? "in" : "out";
    // A pod that routes for others may see only one direction of their connections.
    const isGateway = [
      ...(topology.podBridges ? [notInSet(interfaceAt(side), POD_SETS.bridges)] : []),
      notInSet(concat(interfaceAt(side), address(side)), LISTS.routedPods),
    ];
    return [
      rule(jump(layered(layer, dispatchName("workload", direction, role)))),
      ...(role === "response" ? [rule(marked(accept + drop), ...isGateway, jump(PARDON))] : []),
      stopIfDenied,
    ];
  };
  const tunnels = (direction: Direction): RuleState[] =>
    exemptTunnels(direction, config, topology, family).flatMap((criteria) => {
      const { before, condition } = builtInMatch(criteria, family, sets, config.marks, layer);
      return [...before, stopIf(condition)];
    });

  const arrival = [...host("untracked", "ingress"), ...host("pre-dnat", "ingress", isUndecided)];
  const hairpins = [[inSet(concat(interfaceAt("in"), address("out")), LISTS.routedPods)]];
  if (topology.podBridges)
    hairpins.push([
      isPodBridge("in"),
      isPodBridge("out"),
      inSet(concat(address("in"), address("out")), LISTS.hairpins),
    ]);
  const pods = layered(layer, `cali-pods-${role}`);
  const fromWorkload = isWorkload("in");
  if (topology.podBridges && family === 6)
    fromWorkload.push([isPodBridge(sideOf("in", role)), inSet(address("in"), POD_SETS.linkLocal)]);
  const toHostAction = config.DefaultEndpointToHostAction === "DROP" ? deny(layer, config) : [verdict(RETURN)];
  const foreign = topology.discoveredPods ? [[isForeign("in"), isForeign("out")]] : [];

  return [
    { name: pods, rules: [...[...foreign, ...hairpins].map(stopIf), ...pod("egress"), ...pod("ingress")] },
    chain(layer, pathChain("transit", role), [
      ...arrival,
      ...host("forward", "ingress", isUndecided),
      rule(jump(pods)),
      stopIfDenied,
      ...host("forward", "egress"),
    ]),
    chain(layer, pathChain("to-host", role), [
      ...arrival,
      ...tunnels("ingress"),
      ...pod("egress"),
      ...fromWorkload.map((matches) => rule(...matches, ...toHostAction)),
      ...host("host", "ingress", isUndecided),
    ]),
    chain(layer, pathChain("from-host", role), [
      ...host("untracked", "egress"),
      ...isWorkload("out").map(stopIf),
      ...tunnels("egress"),
      ...host("host", "egress", isUndecided),
    ]),
  ];
}
