import type { Family } from "@bulrush/ip";
import type { ChainState, RuleState, Statement, Verdict, VerdictMapState } from "@bulrush/nftables";
import { guardsOnlyCount } from "@bulrush/verdict/node";
import { hasFib } from "../../../config/kernel-features.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { decide } from "./decision-chains.ts";
import { chain, commented, type Layer, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { calicoMatches, type Guard, guardRules } from "./policy-guard.ts";
import { CLOSES, NO_DATA_CHAIN } from "./recheck/tcp.ts";
import {
  addressKey,
  equals,
  established,
  fibType,
  goto,
  hasBits,
  inNet,
  jump,
  marked,
  notInSet,
  RETURN,
  verdict,
} from "./statements.ts";
import { allow } from "./verdicts.ts";
import { addressOn, interfaceOn, isForeign, isPodBridge, type PacketSide, POD_SETS } from "./workload-match.ts";

/** A dispatch chain and a verdict map that it uses. */
export interface Dispatch {
  readonly chain: ChainState;
  readonly map: VerdictMapState;
}

/** Endpoint chain names, without the layer prefix, by interface name. */
export type ChainByInterface = ReadonlyMap<string, string>;

export function gotoVerdict(name: string): Verdict {
  return { kind: "goto", chain: name };
}

function dispatchMap(layer: Layer, name: string, chains: ChainByInterface): VerdictMapState {
  const elements = new Map<string, Verdict>();
  for (const [interfaceName, target] of chains) elements.set(interfaceName, gotoVerdict(layered(layer, target)));
  return { name: layered(layer, name), key: "ifname", elements };
}

function lookup(layer: Layer, name: string, side: PacketSide): RuleState {
  return rule({ kind: "vmap", key: interfaceOn(side), map: layered(layer, name) });
}

/** Chain names of bridged pods for one direction and IP family, without a prefix such as "filter-". */
export interface WorkloadChains {
  /**
   * Chain names of bridged pods, keyed by IP address because netfilter's IP hooks see the bridge, not the pod's port.
   */
  readonly byAddress: ReadonlyMap<string, string>;
  /** The CIDRs behind bridged pods. */
  readonly bySubnet: readonly { readonly bridge: string; readonly cidr: string; readonly target: string }[];
  /** Whether the packets of any other pod are allowed. */
  readonly allowsUnknownPods: boolean;
  readonly hasNoPolicy: boolean;
}

/**
 * Renders the chain that sends a packet to its workload's chain. It denies a connection that began on another
 * network and, unless unknown pods are allowed, a packet that belongs to no workload.
 *
 * The returned map is that of bridged pods. The caller maintains the map by interface, which has the chain's name.
 */
export function workloadDispatch(
  name: string,
  side: PacketSide,
  { allowsUnknownPods, byAddress, bySubnet, hasNoPolicy }: WorkloadChains,
  family: Family,
  config: DataplaneConfig,
): Dispatch {
  const bridged = { ...dispatchMap("filter", `${name}-bridged`, byAddress), key: addressKey(family) };
  const lookupBridged = rule(isPodBridge(side), { kind: "vmap", key: addressOn(side, family), map: bridged.name });
  // The bridge table decides which of its ports get a copy. Without it, every pod would get one.
  const passesGroups = side === "out" && !config.missingFeatures.has("bridge");
  const groups = passesGroups ? groupDestinations(config, family) : [];
  const toGroups = groups.map((group) => rule(isPodBridge(side), group, verdict(RETURN)));
  const alwaysDrops = [...calicoMatches("in", config), ...calicoMatches("out", config)];
  const guard = (check: Guard): RuleState[] =>
    guardRules({ ...check, alwaysDrops }, guardsOnlyCount(config, hasNoPolicy));
  const isForeignFlow = hasBits("mark", config.marks.foreign);
  const unknownPods = allowsUnknownPods
    ? [...guard(foreignAddressCheck(side)), ...allowUnknownPods(config)]
    : [...allowClose(side, config), commented("Unknown interface", ...dropAs("unknown-pod", "deny"))];
  return {
    chain: chain("filter", name, [
      ...guard({ name: "foreign-flow", comment: "Connection of another network", matches: [isForeignFlow] }),
      lookup("filter", name, side),
      ...(byAddress.size > 0 ? [lookupBridged, ...toGroups] : []),
      ...bySubnet.map(({ bridge, cidr, target }) =>
        rule(equals(interfaceOn(side), bridge), inNet(addressOn(side, family), cidr), goto(layered("filter", target))),
      ),
      ...unknownPods,
    ]),
    map: bridged,
  };
}

/** Returns the alternative matches for multicast and broadcast packets. */
function groupDestinations({ missingFeatures }: DataplaneConfig, family: Family): Statement[] {
  const destination = addressOn("out", family);
  if (family === 6) return [inNet(destination, "ff00::/8")];
  if (hasFib(missingFeatures, 4)) return ["multicast", "broadcast"].map((type) => equals(fibType("daddr"), type));
  return [inNet(destination, "224.0.0.0/4"), equals(destination, "255.255.255.255")];
}

/** Returns the source check of other programs' networks, such as Docker's. */
function foreignAddressCheck(side: PacketSide): Guard {
  return { name: "unknown-pod", action: "deny", comment: "Pod address on another network", matches: [isForeign(side)] };
}

/** Renders the rules that let a pod close its connections after its endpoint is deleted, so that its peers do not wait. */
function allowClose(side: PacketSide, config: DataplaneConfig): RuleState[] {
  const isClose = [established(), ...CLOSES, notInSet(interfaceOn(side), POD_SETS.foreign)];
  return [
    rule(...isClose, jump(NO_DATA_CHAIN)),
    commented("Close of an unknown pod", ...isClose, marked(config.marks.scratch0), ...allow("filter", config)),
  ];
}

/** Renders the rules that treat an unknown pod like a pod that no policy selects. */
function allowUnknownPods(config: DataplaneConfig): RuleState[] {
  return [
    rule(established(), ...allow("filter", config)),
    commented("Unknown pod in a cluster without policy", decide("filter", "accepted")),
  ];
}

/** Describes the jump to the wildcard host endpoint, which covers every interface that has no endpoint of its own. */
export interface WildcardDispatch {
  /** The wildcard endpoint's chain name, without the layer prefix. */
  readonly chain: string;
  /** Packets that meet one of these matches are exempt from the policy of the wildcard (`*`) host endpoint. */
  readonly except: readonly (readonly Statement[])[];
}

/**
 * Renders the chain that sends a packet to the host endpoint of its interface, or else to the wildcard endpoint. If
 * neither exists, the packet continues without host policy.
 */
export function hostDispatch(
  layer: Layer,
  name: string,
  side: PacketSide,
  chains: ChainByInterface,
  wildcard: WildcardDispatch | undefined,
  mapName: string = name,
): Dispatch {
  const rules: RuleState[] = [lookup(layer, mapName, side)];
  if (wildcard !== undefined) {
    for (const match of wildcard.except) rules.push(rule(...match, verdict(RETURN)));
    rules.push(rule(goto(layered(layer, wildcard.chain))));
  }
  return { chain: chain(layer, name, rules), map: dispatchMap(layer, mapName, chains) };
}
