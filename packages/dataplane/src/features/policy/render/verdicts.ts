import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { chain, isRecheckLayer, type Layer, layered, rule } from "./layer.ts";
import {
  ACCEPT,
  clearMark,
  COUNTER,
  DROP,
  goto,
  isProtocol,
  marked,
  RETURN,
  setMark,
  unmarked,
  verdict,
} from "./statements.ts";
import { CHAIN, type Topology } from "./topology.ts";

export const REJECT: Statement = { kind: "reject", with: "icmpx-port-unreachable" };

/**
 * Returns the statements that allow a packet at the current netfilter hook. If the configured allow action is RETURN,
 * the statements set the accept mark for Bulrush's later chains and leave the verdict to subsequent rules. Raw chains
 * always use accept.
 */
export function allow(layer: Layer, config: DataplaneConfig): Statement[] {
  const action = layer === "mangle" ? config.NftablesMangleAllowAction : config.NftablesFilterAllowAction;
  if (layer === "raw" || action === "ACCEPT") return [COUNTER, verdict(ACCEPT)];
  return [COUNTER, setMark(config.marks.accept), verdict(RETURN)];
}

/**
 * Returns the statements that deny a packet. The REJECT action applies only in filter: the kernel does not support
 * reject at every mangle hook, and in raw the source address may be spoofed.
 *
 * Endpoint and policy chains cannot contain a reject statement, because the postrouting hook also uses them. With the
 * REJECT action, they return with the drop mark instead, and the accept mark makes the chains between them return too.
 * Every jump to an endpoint chain must therefore be followed by {@link rejectMarked} or {@link dropMarked}. The recheck's
 * layers always return that way.
 *
 * While enforcement is paused, the packet passes. The Allow rules before it still run, so they mark their connections.
 */
export function deny(layer: Layer, config: DataplaneConfig): Statement[] {
  if (isRecheckLayer(layer)) return [setMark(config.marks.accept + config.marks.drop), verdict(RETURN)];
  if (config.EnforcementPaused) return layer === "raw" ? passTracked(config) : allow(layer, config);
  if (layer !== "filter" || config.NftablesFilterDenyAction === "DROP") return [COUNTER, verdict(DROP)];
  return [COUNTER, setMark(config.marks.accept + config.marks.drop), verdict(RETURN)];
}

/** Returns the statements that end a hook's policy without the accept mark, which in raw would bypass conntrack and NAT. */
export function passTracked({ marks }: DataplaneConfig): Statement[] {
  return [clearMark(marks.all), verdict(ACCEPT)];
}

/** Returns the statements that deny a packet in a filter chain that only the input, forward or output hook uses. */
export function denyImmediately(config: DataplaneConfig): Statement[] {
  return [COUNTER, config.NftablesFilterDenyAction === "DROP" ? verdict(DROP) : REJECT];
}

/** Renders the rule that rejects a packet to which an endpoint chain gave the drop mark. */
export function rejectMarked({ marks }: DataplaneConfig): RuleState {
  return rule(marked(marks.drop), goto(layered("filter", CHAIN.reject)));
}

/** Like {@link rejectMarked}, for the postrouting hook, at which the kernel cannot notify the sender. */
export function dropMarked({ marks }: DataplaneConfig): RuleState {
  return rule(marked(marks.drop), COUNTER, verdict(DROP));
}

/** Renders `cali-reject`. The drop mark without the accept mark stands for a TCP connection that exceeds a limit. */
export function rejectChain(config: DataplaneConfig, { connectionLimits }: Topology): ChainState {
  const reset = rule(unmarked(config.marks.accept), isProtocol("tcp"), { kind: "reject", with: "tcp-reset" });
  return chain("filter", CHAIN.reject, [...(connectionLimits ? [reset] : []), rule(...denyImmediately(config))]);
}
