import { isStaged } from "@bulrush/calc/id-text";
import type { Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { ChainState } from "@bulrush/nftables";
import type { DataplanePolicy, DataplaneProfile, DataplaneRule, PolicyID } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { chain, type Layer, RECHECK_LAYERS } from "./layer.ts";
import { DIRECTIONS, policyChain, profileChain } from "./names.ts";
import { packetFields, type View, viewOf } from "./packet-fields.ts";
import type { RuleOwner } from "./rule/log-prefix.ts";
import { renderRules } from "./rule/render-rule.ts";
import type { SetLookup } from "./set-shape.ts";

/**
 * The ingress or egress rules of a policy or profile in one layer, before they are rendered as
 * an IPv4 or IPv6 chain.
 */
export interface PolicyChain {
  readonly layer: Layer;
  readonly view: View;
  readonly direction: Direction;
  /** The chain name without the layer's prefix. */
  readonly name: string;
  readonly rules: readonly DataplaneRule[];
  readonly owner: RuleOwner;
}

/**
 * Returns the layers that evaluate a policy for first packets: raw for untracked policy, mangle for pre-DNAT policy, and for normal
 * policy both filter and mangle (which handles the host's DNATed packets).
 */
function policyLayers(policy: DataplanePolicy): readonly Layer[] {
  if (policy.untracked) return ["raw"];
  return policy.pre_dnat ? ["mangle"] : ["filter", "mangle"];
}

/** Returns a policy's `cali-pi-` and `cali-po-` chains in each of its layers. A staged policy has no chains. */
export function policyChains(id: PolicyID, policy: DataplanePolicy): PolicyChain[] {
  // Staged policies are only reported, never enforced.
  if (isStaged(id)) return [];
  const owner: RuleOwner = { kind: "policy", id, tier: policy.tier };
  return chainsIn(policyLayers(policy), policy, owner, policy.untracked || policy.pre_dnat);
}

/** Returns a profile's `cali-pri-` and `cali-pro-` chains, in the same layers as normal policy. */
export function profileChains(name: string, profile: DataplaneProfile): PolicyChain[] {
  return chainsIn(["filter", "mangle"], profile, { kind: "profile", name }, false);
}

function chainsIn(
  layers: readonly Layer[],
  lists: DataplaneProfile,
  owner: RuleOwner,
  isBeforeDnat: boolean,
): PolicyChain[] {
  return [...layers, ...RECHECK_LAYERS].flatMap((layer) =>
    DIRECTIONS.map((direction) => ({
      layer,
      view: viewOf(layer, isBeforeDnat),
      direction,
      name: owner.kind === "policy" ? policyChain(direction, owner.id) : profileChain(direction, owner.name),
      rules: direction === "ingress" ? lists.inbound_rules : lists.outbound_rules,
      owner,
    })),
  );
}

export function renderPolicyChain(
  { direction, layer, name, owner, rules, view }: PolicyChain,
  family: Family,
  config: DataplaneConfig,
  sets: SetLookup,
): ChainState {
  const fields = packetFields(view, family);
  return chain(layer, name, renderRules(rules, { layer, direction, fields, config, sets, owner }));
}
