import type { ChainState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { chain, type Layer, layered, rule } from "./layer.ts";
import { goto, setMark } from "./statements.ts";
import { CHAIN } from "./topology.ts";

/** The layers that judge policy. */
const LAYERS: readonly Layer[] = ["raw", "mangle", "filter"];

/**
 * How a rule of a policy or profile tells the endpoint's chain what it decided. It goes to a chain that sets the mark and
 * ends, which is "set the mark and return" for whoever jumped to the policy. As all such rules share the chain, each is
 * three expressions shorter: a third less memory in the kernel, and a fifth less time for its check of all jumps, which
 * each change of a chain costs.
 */
export function decide(layer: Layer, decision: "accepted" | "passed"): Statement {
  return goto(layered(layer, CHAIN[decision]));
}

export function decisionChains({ marks }: DataplaneConfig): ChainState[] {
  return LAYERS.flatMap((layer) => [
    chain(layer, CHAIN.accepted, [rule(setMark(marks.accept))]),
    chain(layer, CHAIN.passed, [rule(setMark(marks.pass))]),
  ]);
}
