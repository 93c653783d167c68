import type { ChainState, RuleState, Statement } from "@bulrush/nftables";

/**
 * The iptables table that a chain corresponds to, or a form of policy that judges open connections. All chains share one
 * nftables table, so the layer is a prefix of the chain name. Policy never jumps to another layer.
 */
export type Layer = "raw" | "mangle" | "filter" | "nat" | RecheckLayer;

/** `conn` judges a connection as conntrack recorded it, and `mirror` as if its other end had opened it. */
export type RecheckLayer = "conn" | "mirror";

export const RECHECK_LAYERS: readonly RecheckLayer[] = ["conn", "mirror"];

export function isRecheckLayer(layer: Layer): layer is RecheckLayer {
  return layer === "conn" || layer === "mirror";
}

/** Returns true for the full name of a chain or map in one of the recheck's layers. */
export function isRecheckChain(name: string): boolean {
  return RECHECK_LAYERS.some((layer) => name.startsWith(layered(layer, "")));
}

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
