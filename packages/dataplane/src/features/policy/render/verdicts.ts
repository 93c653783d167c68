import type { Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { Layer } from "./layer.ts";
import { ACCEPT, COUNTER, DROP, RETURN, setMark, verdict } from "./statements.ts";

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
 */
export function deny(layer: Layer, config: DataplaneConfig): Statement[] {
  if (layer !== "filter" || config.NftablesFilterDenyAction === "DROP") return [COUNTER, verdict(DROP)];
  return [COUNTER, { kind: "reject", with: "icmpx-port-unreachable" }];
}
