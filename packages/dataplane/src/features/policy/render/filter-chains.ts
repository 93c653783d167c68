import { pushAll } from "@bulrush/base";
import { type Family, parseCidr } from "@bulrush/ip";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { BRIDGED_ICMPV6, DHCP_REQUEST } from "./bridge-chains.ts";
import { SKIP_RELAYED } from "./ipvs-chains.ts";
import { chain, commented, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { recheckRules } from "./recheck/judge-chains.ts";
import type { SetLookup } from "./set-shape.ts";
import {
  ACCEPT,
  address,
  clearMark,
  COUNTER,
  createsFlow,
  destinationNotTranslated,
  equals,
  established,
  goto,
  icmpv6Types,
  inNet,
  inSet,
  jump,
  marked,
  match,
  meta,
  notInSet,
  RETURN,
  setMark,
  unmarked,
  verdict,
  withoutFlow,
} from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { checkRoutingTransit, checkTunnelTransit } from "./tunnel-guard.ts";
import { ipipInput, ipipOutput, vxlanInput, vxlanOutput, wireguardRules } from "./tunnel-rules.ts";
import { allow, dropMarked, rejectMarked } from "./verdicts.ts";
import { interfaceOn, isForeign, isPodBridge, type PacketSide, POD_SETS, workloadMatches } from "./workload-match.ts";

const LAYER = "filter";

/**
 * ICMPv6 that every workload may send to its host, whatever its policy (RFC 4861, RFC 2710, RFC 3810): multicast
 * listeners 130 to 132, router solicitation 133, neighbor solicitation 135 and advertisement 136.
 */
const NEIGHBOR_DISCOVERY_TYPES = [130, 131, 132, 133, 135, 136];

/** Returns a jump to the chain `filter-<name>`. */
const jumpTo = (name: string): ReturnType<typeof jump> => jump(layered(LAYER, name));

/**
 * Renders `cali-INPUT`, which filters packets to this host. Workload packets go to `cali-wl-to-host` and do not return.
 */
export function inputChain(config: DataplaneConfig, topology: Topology, family: Family, sets: SetLookup): ChainState {
  const { accept, pass, scratch0, scratch1 } = config.marks;
  const rules: RuleState[] = [];
  if (topology.ipip && family === 4) pushAll(rules, ipipInput(config, sets));
  if (topology.vxlan[family]) pushAll(rules, vxlanInput(config, family, sets));
  pushAll(rules, wireguardRules("incoming", config, family));
  const fromWorkloads = workloadMatches("in", config, topology, family);
  // On a bridge that pods share with other hosts, only the address identifies a pod.
  if (topology.podBridges && family === 6)
    fromWorkloads.push([isPodBridge("in"), inSet(address("src", 6), POD_SETS.linkLocal)]);
  for (const from of fromWorkloads) rules.push(rule(...from, goto(layered(LAYER, CHAIN.workloadToHost))));
  if (topology.hostEndpoints)
    rules.push(
      rule(marked(accept), ...allow(LAYER, config)),
      rule(clearMark(accept + pass + scratch0 + scratch1)),
      rule(jumpTo(CHAIN.fromHost)),
      rejectMarked(config),
      rule(marked(accept), ...allow(LAYER, config)),
    );
  return chain(LAYER, CHAIN.input, rules);
}

/**
 * Renders the workload-to-host chain. It allows neighbor discovery and DHCP, then applies the packet rate limit,
 * the workload's egress policy and `DefaultEndpointToHostAction`.
 */
export function workloadToHostChain(config: DataplaneConfig, topology: Topology, family: Family): ChainState {
  const rules: RuleState[] = [];
  if (family === 6) rules.push(rule(...icmpv6Types(NEIGHBOR_DISCOVERY_TYPES), COUNTER, verdict(ACCEPT)));
  if (family === 4 && topology.podBridges)
    rules.push(rule(isPodBridge("in"), ...DHCP_REQUEST, COUNTER, verdict(ACCEPT)));
  if (topology.packetRates) rules.push(rule(jumpTo(CHAIN.packetRate)));
  rules.push(rule(jumpTo(CHAIN.fromWorkload)), rejectMarked(config));
  // With the RETURN allow action, established flows come back from the endpoint chain. Return them here, so that
  // DefaultEndpointToHostAction does not drop a workload's replies to its host.
  if (config.NftablesFilterAllowAction === "RETURN") rules.push(rule(established(), COUNTER, verdict(RETURN)));
  rules.push(commented("Configured DefaultEndpointToHostAction", ...endpointToHostAction(config)));
  return chain(LAYER, CHAIN.workloadToHost, rules);
}

function endpointToHostAction({ DefaultEndpointToHostAction: action }: DataplaneConfig): Statement[] {
  if (action === "DROP") return dropAs("workload-to-host", "refuse");
  return [COUNTER, verdict(action === "ACCEPT" ? ACCEPT : RETURN)];
}

/** Renders `cali-FORWARD`, which applies workload and apply-on-forward policy to forwarded packets. */
export function forwardChain(config: DataplaneConfig, topology: Topology, family: Family): ChainState {
  const { drop, pass, scratch0, scratch1 } = config.marks;
  const rules: RuleState[] = [
    rule(clearMark(pass + drop + scratch0 + scratch1)),
    checkTunnelTransit(family),
    ...checkRoutingTransit(config, topology),
  ];
  if (topology.podBridges && family === 6)
    rules.push(
      commented(
        "Neighbor discovery on a pod bridge",
        isPodBridge("in"),
        isPodBridge("out"),
        ...icmpv6Types(BRIDGED_ICMPV6),
        COUNTER,
        verdict(ACCEPT),
      ),
    );
  // The veth of an unknown pod looks like an interface without pods, so the mark would block that pod.
  if (topology.discoveredPods && !topology.allowsUnknownPods)
    pushAll(rules, markForeignFlows(config, topology, family));
  pushAll(rules, transitRules(config, topology, family, rejectMarked(config)));
  if (topology.serviceCidrs.length > 0) rules.push(rule(jumpTo(CHAIN.cidrBlock)));
  return chain(LAYER, CHAIN.forward, rules);
}

/**
 * Marks the connections that use a local pod's address between interfaces without pods. Conntrack does not record
 * interfaces, so a forged packet there would otherwise make the real pod's traffic count as established.
 */
function markForeignFlows(
  { InterfacePrefix, marks }: DataplaneConfig,
  topology: Topology,
  family: Family,
): RuleState[] {
  const withoutPods = (["in", "out"] as const)
    .map(interfaceOn)
    .flatMap((name) => [
      ...[POD_SETS.interfaces, POD_SETS.bridges].map((set) => notInSet(name, set)),
      ...InterfacePrefix.map((prefix) => match(name, "!=", { kind: "prefix", prefix })),
    ]);
  const sets = [POD_SETS.cidrs, ...(topology.podBridges ? [POD_SETS.subnets] : [])];
  const addresses = sets.flatMap((set) => [inSet(address("src", family), set), inSet(address("dst", family), set)]);
  if (family === 6) addresses.push(inNet(address("src", 6), "fe80::/10"), inNet(address("dst", 6), "fe80::/10"));
  const mark = { kind: "set-mark", of: "ct", mask: marks.foreign, value: marks.foreign } as const;
  return addresses.map((ofPod) => rule(createsFlow(), ...withoutPods, ofPod, mark));
}

/** Renders `cali-relay`, which applies the policy of `cali-FORWARD` to packets that IPVS relays (ipvs-chains.ts). */
export function relayChain(config: DataplaneConfig, topology: Topology, family: Family): ChainState {
  const { pass, relay, scratch0, scratch1 } = config.marks;
  return chain(LAYER, CHAIN.relay, [
    checkTunnelTransit(family),
    ...checkRoutingTransit(config, topology),
    rule(clearMark(pass + relay + scratch0 + scratch1)),
    ...recheckRules("relayed", topology),
    ...transitRules(config, topology, family, dropMarked(config)),
  ]);
}

/**
 * Renders the policy of both ends for packets that pass through this host. `denyMarked` handles the packets that return
 * with the drop mark.
 */
function transitRules(config: DataplaneConfig, topology: Topology, family: Family, denyMarked: RuleState): RuleState[] {
  const workloads = (side: PacketSide, dispatch: string): RuleState[] => [
    ...workloadMatches(side, config, topology, family).map((match) => rule(...match, jumpTo(dispatch))),
    denyMarked,
  ];
  const { adminDown, discoveredPods, hostEndpoints, packetRates } = topology;
  const toHost = (...matches: readonly Statement[]): RuleState[] =>
    hostEndpoints ? [rule(...matches, jumpTo(CHAIN.toHostForward)), denyMarked] : [];
  // With bridge-nf-call-iptables, the frames of every bridge come here. No pod takes part, whatever their addresses.
  const foreign = [isForeign("in"), isForeign("out")];
  return [
    // Check for admin-down workloads and apply rate limits first, because every endpoint chain accepts established
    // flows.
    ...(adminDown ? [rule(jumpTo(CHAIN.adminDown)), denyMarked] : []),
    ...(packetRates ? [rule(jumpTo(CHAIN.packetRate))] : []),
    ...(hostEndpoints ? [rule(unmarked(config.marks.accept), jumpTo(CHAIN.fromHostForward)), denyMarked] : []),
    ...(discoveredPods ? [...toHost(...foreign), rule(...foreign, verdict(RETURN))] : []),
    ...workloads("in", CHAIN.fromWorkload),
    ...workloads("out", CHAIN.toWorkload),
    ...toHost(),
  ];
}

/** Renders the chain that denies all traffic to and from admin-down workloads. */
export function adminDownChain(interfaces: readonly string[]): ChainState {
  const denyRules = (name: string): RuleState[] =>
    (["iifname", "oifname"] as const).map((side) =>
      commented("Endpoint admin down", equals(meta(side), name), ...dropAs("endpoint-down", "deny")),
    );
  return chain(LAYER, CHAIN.adminDown, interfaces.flatMap(denyRules));
}

/**
 * Renders the rules after `cali-FORWARD`, which clear the marks. With host endpoints, they set the accept mark, so that
 * mangle-POSTROUTING does not apply host policy to forwarded traffic.
 */
export function forwardEnd(config: DataplaneConfig, topology: Topology): RuleState[] {
  return [clearFilterMarks(config), ...(topology.hostEndpoints ? [rule(setMark(config.marks.accept))] : [])];
}

/** Renders the rule that clears the marks, except the accept mark that the RETURN allow action leaves to other chains. */
export function clearFilterMarks({ marks, NftablesFilterAllowAction }: DataplaneConfig): RuleState {
  return rule(clearMark(NftablesFilterAllowAction === "RETURN" ? marks.all - marks.accept : marks.all));
}

/**
 * Renders `cali-OUTPUT`, which applies host endpoint policy to packets from this host, except to local workloads.
 * DNATed packets are evaluated later, in mangle, when their output interface is known. Untracked and invalid packets
 * have no DNAT status, so they need a separate rule.
 */
export function outputChain(config: DataplaneConfig, topology: Topology, family: Family, sets: SetLookup): ChainState {
  const { accept, all } = config.marks;
  return chain(LAYER, CHAIN.output, [
    ...SKIP_RELAYED,
    rule(marked(accept), ...allow(LAYER, config)),
    ...workloadMatches("out", config, topology, family).map((match) => rule(...match, verdict(RETURN))),
    ...(topology.ipip && family === 4 ? ipipOutput(config, sets) : []),
    ...(topology.vxlan[family] ? vxlanOutput(config, family, sets) : []),
    ...wireguardRules("outgoing", config, family),
    rule(clearMark(all)),
    rule(withoutFlow(), jumpTo(CHAIN.toHost)),
    rule(destinationNotTranslated(), jumpTo(CHAIN.toHost)),
    rejectMarked(config),
    rule(marked(accept), ...allow(LAYER, config)),
  ]);
}

/**
 * Renders the chain that blocks packets to Service IPs that were not DNATed. Forwarding them would cause a routing
 * loop.
 */
export function cidrBlockChain(config: DataplaneConfig, topology: Topology, family: Family): ChainState {
  const action = dropAs("service-loop", config.ServiceLoopPrevention === "Reject" ? "reject" : "drop");
  const cidrs = config.ServiceLoopPrevention === "Disabled" ? [] : topology.serviceCidrs;
  return chain(
    LAYER,
    CHAIN.cidrBlock,
    cidrs
      .filter((cidr) => parseCidr(cidr)?.family === family)
      .map((cidr) => rule(inNet(address("dst", family), cidr), ...action)),
  );
}
