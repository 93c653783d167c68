import { pushAll } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { GuardName } from "@bulrush/verdict/node";
import { hasFib } from "../../../config/kernel-features.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { SKIP_RELAYED } from "./ipvs-chains.ts";
import { chain, commented, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { endpointChain } from "./names.ts";
import { calicoMatches, guardRules } from "./policy-guard.ts";
import type { SetLookup } from "./set-shape.ts";
import {
  ACCEPT,
  address,
  clearMark,
  COUNTER,
  equals,
  goto,
  inNet,
  jump,
  marked,
  match,
  meta,
  notInSet,
  payload,
  RETURN,
  RPF_FAILED,
  verdict,
} from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { ownTunnelMatches, vxlanUntracked } from "./tunnel-rules.ts";
import { FROM_UNCLASSIFIED_VETH, isForeign, isPodBridge, POD_SETS, workloadMatches } from "./workload-match.ts";

const LAYER = "raw";
const FROM_WORKLOAD = "cali-from-wl";
/** The verdict map that leads from a pod's interface to the check of its source addresses. */
export const POD_SOURCES: string = layered(LAYER, "cali-pod-sources");
const TO_LOOPBACK = inNet(address("dst", 4), "127.0.0.0/8");
/** Without this match, nft lists a MAC address in a form that it cannot load. */
const FROM_ETHERNET = match(meta("iiftype"), "==", { kind: "value", value: "ether" });
/** Matches the group addresses that a bridge does not forward (IEEE 802.1Q, table 8-1), such as that of LLDP. */
const TO_RESERVED_MAC = match(payload("ether daddr"), "==", {
  kind: "anonymous",
  elements: Array.from({ length: 16 }, (_, i) => `01:80:c2:00:00:0${i.toString(16)}`),
});

/**
 * Renders the raw prerouting chain, which runs before conntrack. It sends workload packets to their own chain, and
 * applies untracked host endpoint policy to the others. Only that policy leaves a mark for the routing decision.
 */
export function rawPreroutingChain(
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
  sets: SetLookup,
): ChainState {
  const { accept, all } = config.marks;
  const rules = [rule(clearMark(all)), ...(topology.vxlan[family] ? vxlanUntracked("src", config, family, sets) : [])];
  // The guard of the agent's own tunnels cannot tell such a veth from a peer.
  const alwaysDrops = ownTunnelMatches(config, topology, family);
  const guardVeths = (name: GuardName, comment: string, ...further: Statement[]): RuleState[] => {
    const matches = [...FROM_UNCLASSIFIED_VETH, ...further];
    return guardRules({ name, comment, matches, alwaysDrops }, topology.guardsOnlyCount);
  };
  // These frames skip the bridge table, and arrive here from the port instead of the bridge, so no policy would apply.
  if (topology.podBridges)
    pushAll(rules, guardVeths("reserved-mac", "Reserved MAC address", FROM_ETHERNET, TO_RESERVED_MAC));
  for (const from of workloadMatches("in", config, topology, family))
    rules.push(rule(...from, goto(layered(LAYER, FROM_WORKLOAD))));
  // Until the agent discovers a pod of the ptp CNI plugin, only the source address identifies the pod's packets. Drop
  // spoofed packets from such veths, which would otherwise bypass policy.
  if (topology.discoveredPods && hasFib(config.missingFeatures, family))
    pushAll(rules, guardVeths("spoofed-source", "Spoofed source on an unknown veth", RPF_FAILED));
  // While the guards only count, a pod that forges its source address gets here.
  if (topology.guardsOnlyCount && topology.discoveredPods && family === 4)
    rules.push(dropToLoopback(...FROM_UNCLASSIFIED_VETH), dropToLoopback(isPodBridge("in")));
  if (topology.hostEndpoints)
    rules.push(
      rule(jump(layered(LAYER, CHAIN.fromHost))),
      rule(clearMark(all - accept)),
      rule(marked(accept), COUNTER, verdict(ACCEPT)),
    );
  return chain(LAYER, CHAIN.prerouting, rules);
}

function dropToLoopback(...from: readonly Statement[]): RuleState {
  return commented("Loopback destination", ...from, TO_LOOPBACK, ...dropAs("loopback-destination"));
}

/** Renders the chain that checks the addresses of workload packets. */
export function rawFromWorkloadChain(config: DataplaneConfig, topology: Topology, family: Family): ChainState {
  const reversePathCheck = {
    name: "spoofed-source",
    comment: "Reverse path check failed",
    matches: [RPF_FAILED],
    alwaysDrops: calicoMatches("in", config),
  } as const;
  return chain(LAYER, FROM_WORKLOAD, [
    // Another network may use the same addresses. The filter chains drop such packets if they leave it.
    ...(topology.discoveredPods ? [rule(isForeign("in"), verdict(RETURN))] : []),
    // Workload interfaces have route_localnet set, which would expose the host's loopback services. This chain runs
    // before DNAT, so traffic that the host itself redirects to a loopback address is unaffected.
    ...(family === 4 ? [dropToLoopback()] : []),
    ...(config.allowSpoofedSources ? [rule(jump(layered(LAYER, CHAIN.rpfSkip)))] : []),
    // The reverse path check would fail on a bridge that has no address. The bridge table already checks the source
    // addresses on each port, but a subnet behind a pod may enclose addresses that are routed elsewhere.
    ...(topology.podBridges
      ? [rule(isPodBridge("in"), notInSet(address("src", family), POD_SETS.subnets), verdict(RETURN))]
      : []),
    ...(hasFib(config.missingFeatures, family)
      ? guardRules(reversePathCheck, topology.guardsOnlyCount)
      : ownSourcesOnly(topology)),
  ]);
}

/** Replaces the reverse path check on a kernel that cannot look up routes: no pod may send from a subnet behind it. */
function ownSourcesOnly({ guardsOnlyCount, podBridges }: Topology): RuleState[] {
  const comment = "Source is behind a bridged pod";
  const fromSubnet = guardRules({ name: "spoofed-source", comment, matches: [isPodBridge("in")] }, guardsOnlyCount);
  const byInterface = rule({ kind: "vmap", key: meta("iifname"), map: POD_SOURCES });
  return podBridges ? [...fromSubnet, byInterface] : [byInterface];
}

export function podSourcesChainName(interfaceName: string): string {
  return layered(LAYER, endpointChain("workload", "egress", interfaceName));
}

/** Renders the chain that drops or only counts a pod's packets unless their source is in one of `cidrs`. */
export function podSourcesChain(
  interfaceName: string,
  cidrs: readonly string[],
  family: Family,
  onlyCounts: boolean,
): ChainState {
  const source = address("src", family);
  // DHCP and neighbor discovery use these addresses, which the host does not forward.
  const onLink =
    family === 4
      ? [[equals(source, "0.0.0.0"), equals(address("dst", 4), "255.255.255.255")]]
      : [[inNet(source, "fe80::/10")], [equals(source, "::")]];
  const allowed = [...cidrs.map((cidr) => [inNet(source, cidr)]), ...onLink];
  return {
    name: podSourcesChainName(interfaceName),
    rules: [
      ...allowed.map((matches) => rule(...matches, verdict(RETURN))),
      ...guardRules({ name: "spoofed-source", comment: "Source is not the pod's address", matches: [] }, onlyCounts),
    ],
  };
}

/** Renders the raw output chain, which applies untracked egress policy and exempts VXLAN packets from conntrack. */
export function rawOutputChain(
  config: DataplaneConfig,
  topology: Topology,
  family: Family,
  sets: SetLookup,
): ChainState {
  const { accept, pass, scratch0, scratch1 } = config.marks;
  const rules: RuleState[] = [];
  if (topology.hostEndpoints)
    pushAll(rules, [
      ...SKIP_RELAYED,
      rule(clearMark(accept + pass + scratch0 + scratch1)),
      rule(jump(layered(LAYER, CHAIN.toHost))),
      rule(clearMark(pass + scratch0 + scratch1)),
    ]);
  if (topology.vxlan[family]) pushAll(rules, vxlanUntracked("dst", config, family, sets));
  if (topology.hostEndpoints) rules.push(rule(marked(accept), COUNTER, verdict(ACCEPT)));
  return chain(LAYER, CHAIN.output, rules);
}

/** Source CIDRs that an interface may use even though they fail the reverse path check. */
export interface SpoofedSources {
  readonly interfaceName: string;
  readonly cidrs: readonly string[];
}

/** Renders the exemptions from the reverse path check, one rule per interface and CIDR. */
export function rpfSkipChain(allowed: readonly SpoofedSources[], family: Family): ChainState {
  return chain(
    LAYER,
    CHAIN.rpfSkip,
    allowed.flatMap(({ interfaceName, cidrs }) =>
      cidrs.map((cidr) =>
        rule(equals(meta("iifname"), interfaceName), inNet(address("src", family), cidr), COUNTER, verdict(ACCEPT)),
      ),
    ),
  );
}
