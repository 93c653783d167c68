import { pushAll } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { BaseChain, ChainState, RuleState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { decisionChains } from "./decision-chains.ts";
import { failsafeChains } from "./failsafe-chains.ts";
import {
  cidrBlockChain,
  clearFilterMarks,
  forwardChain,
  forwardEnd,
  inputChain,
  outputChain,
  relayChain,
  workloadToHostChain,
} from "./filter-chains.ts";
import { afterIpvs, beforeIpvs, EARLY_INPUT, markRelayed, whenRelayed } from "./ipvs-chains.ts";
import { HOOK_CHAIN, type Layer, layered, rule } from "./layer.ts";
import { manglePostroutingChain, manglePreroutingChain } from "./mangle-chains.ts";
import { hasPostrouting, natPostroutingChain } from "./nat-chains.ts";
import { rawFromWorkloadChain, rawOutputChain, rawPreroutingChain } from "./raw-chains.ts";
import { admitRules, recheckChains, recheckRules, resetEndedRules } from "./recheck/judge-chains.ts";
import { leaseChain } from "./recheck/lease.ts";
import { noDataChain } from "./recheck/tcp.ts";
import type { SetLookup } from "./set-shape.ts";
import { clearMark, jump, unmarked } from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";
import { rejectChain } from "./verdicts.ts";

/** The chains that do not belong to one endpoint, policy or profile. */
export interface FixedChains {
  /** The base chains. Each attaches to a netfilter hook and jumps to a `cali-` chain. */
  readonly base: readonly ChainState[];
  readonly others: readonly ChainState[];
}

/**
 * Hook priorities, modeled on the iptables tables of the same names. kube-proxy uses -110 to 100, so its DNAT precedes
 * our filter chains and its masquerade precedes ours. IPVS runs at priorities 98 and 99 of the input hook, and NAT at
 * 100.
 */
const PRIORITY = {
  raw: -300,
  mangle: -150,
  beforeDnat: -115,
  filter: 0,
  beforeIpvs: 97,
  afterIpvs: 101,
  natPostrouting: 110,
  last: 120,
} as const;

/**
 * Renders the top-level chains of one IP family. The mangle, nat and output policy chains exist only while a feature
 * needs them, such as a host endpoint, a tunnel or outgoing NAT.
 *
 *     packet in                                     ┌─> to this host: filter-INPUT ──> cali-wl-to-host
 *        │                                          │
 *        └─> raw-PREROUTING ──> mangle-PREROUTING ──┴─> through: filter-FORWARD ──┐
 *            anti-spoofing,     pre-DNAT policy         workload and              ├─> mangle-POSTROUTING ──> nat-POSTROUTING
 *            do-not-track                               forward policy            │   DNAT host policy       masquerade
 *                                                                                 │
 *     host-sourced packet ──> raw-OUTPUT ──> filter-OUTPUT ───────────────────────┘
 *
 * Service traffic in kube-proxy's IPVS mode takes another path: see ipvs-chains.ts. Established packets are first
 * judged again: see recheck/judge-chains.ts.
 *
 * While a table is replaced, a packet passes two copies of each base chain in a row. That must not change its verdict.
 */
export function fixedChains(config: DataplaneConfig, topology: Topology, family: Family, sets: SetLookup): FixedChains {
  const clear = rule(clearMark(config.marks.all));
  const admit = admitRules(topology);
  const resetEnded = resetEndedRules(topology, family);
  const lateOutput = [markRelayed(config), ...recheckRules("output", topology, unmarked(config.marks.relay)), ...admit];
  const base: ChainState[] = [
    baseChain("raw", "prerouting", PRIORITY.raw, CHAIN.prerouting),
    {
      ...hookChain("filter", "input", PRIORITY.beforeIpvs, [...resetEnded, ...beforeIpvs(topology)]),
      name: EARLY_INPUT,
    },
    hookChain("filter", "input", PRIORITY.afterIpvs, afterIpvs(config, topology)),
    hookChain("filter", "forward", PRIORITY.filter, [
      ...recheckRules("forward", topology),
      rule(jump(layered("filter", CHAIN.forward))),
      ...forwardEnd(config, topology),
      ...admit,
    ]),
    { ...hookChain("filter", "output", PRIORITY.last, lateOutput), name: "filter-OUTPUT-LATE" },
    hookChain("filter", "postrouting", PRIORITY.filter, [
      ...whenRelayed(config, jump(layered("filter", CHAIN.relay))),
      clear,
    ]),
    // An accept skips the rest of a chain, so chains of their own clear the marks. A mark would otherwise reach the
    // route lookups for a tunnel's outer packet and for a socket's replies, and the policies of IPsec.
    { ...hookChain("filter", "input", PRIORITY.last, [clearFilterMarks(config), ...admit]), name: "filter-INPUT-LATE" },
    { ...hookChain("filter", "postrouting", PRIORITY.last, [clear]), name: "filter-POSTROUTING-LATE" },
  ];
  const others: ChainState[] = [
    rawPreroutingChain(config, topology, family, sets),
    rawFromWorkloadChain(config, topology, family),
    inputChain(config, topology, family, sets),
    workloadToHostChain(config, topology, family),
    forwardChain(config, topology, family),
    relayChain(config, topology, family),
    rejectChain(config, topology),
    cidrBlockChain(config, topology, family),
    ...decisionChains(config),
    noDataChain(family, config.marks),
    ...recheckChains({ config, topology, family, sets }),
  ];
  if (topology.recheck !== undefined) base.push(leaseChain(config.marks));
  // A kernel that cannot modify packets cannot undo NAT for a bridged pod's reset, so that must precede DNAT.
  if (topology.recheck !== undefined && topology.podBridges && config.missingFeatures.has("dscp"))
    base.push({
      ...hookChain("filter", "prerouting", PRIORITY.beforeDnat, resetEnded),
      name: "filter-PREROUTING-RESET",
    });
  if (topology.hostEndpoints) {
    base.push(
      baseChain("mangle", "prerouting", PRIORITY.mangle, CHAIN.prerouting),
      baseChain("filter", "output", PRIORITY.filter, CHAIN.output),
    );
    pushAll(others, [
      manglePreroutingChain(config),
      outputChain(config, topology, family, sets),
      ...failsafeChains("raw", config, family),
      ...failsafeChains("mangle", config, family),
      ...failsafeChains("filter", config, family),
    ]);
  }
  if (topology.hostEndpoints || topology.dscp[family]) {
    base.push(baseChain("mangle", "postrouting", PRIORITY.mangle, CHAIN.postrouting));
    others.push(manglePostroutingChain(config, topology, family, sets));
  }
  if (topology.hostEndpoints || topology.vxlan[family]) {
    base.push(baseChain("raw", "output", PRIORITY.raw, CHAIN.output));
    others.push(rawOutputChain(config, topology, family, sets));
  }
  if (hasPostrouting(config, topology, family)) {
    base.push(baseChain("nat", "postrouting", PRIORITY.natPostrouting, CHAIN.postrouting));
    others.push(natPostroutingChain(config, topology, family, sets));
  }
  return { base, others };
}

function baseChain(layer: Layer, hookName: BaseChain["hook"], priority: number, target: string): ChainState {
  return hookChain(layer, hookName, priority, [rule(jump(layered(layer, target)))]);
}

function hookChain(
  layer: Layer,
  hookName: BaseChain["hook"],
  priority: number,
  rules: readonly RuleState[],
): ChainState {
  return {
    name: layered(layer, HOOK_CHAIN[hookName]),
    base: { type: layer === "nat" ? "nat" : "filter", hook: hookName, priority, policy: "accept" },
    rules,
  };
}
