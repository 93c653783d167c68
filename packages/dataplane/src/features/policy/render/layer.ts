import type { ChainState, RuleState, Statement } from "@bulrush/nftables";

/**
 * The iptables table that a chain corresponds to. All chains share one nftables table, so the layer is a prefix of the
 * chain name. Chains never jump to another layer.
 */
export type Layer = "raw" | "mangle" | "filter" | "nat";

/** Returns the full kernel name of a chain or map by adding the layer prefix. */
export function layered(layer: Layer, name: string): string {
  return `${layer}-${name}`;
}

export function chain(layer: Layer, name: string, rules: readonly RuleState[]): ChainState {
  return { name: layered(layer, name), rules };
}

export function rule(...statements: readonly Statement[]): RuleState {
  return { statements };
}

export function commented(comment: string, ...statements: readonly Statement[]): RuleState {
  return { statements, comment };
}

/** Base chain names by netfilter hook, without a prefix such as "filter-". */
export const HOOK_CHAIN = {
  prerouting: "PREROUTING",
  input: "INPUT",
  forward: "FORWARD",
  output: "OUTPUT",
  postrouting: "POSTROUTING",
} as const;
