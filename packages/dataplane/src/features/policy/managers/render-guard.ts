import type { RuleState } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { ChainGuard } from "../../../kernel/nftables/desired-table.ts";
import { commented, rule } from "../render/layer.ts";
import { dropAs } from "../render/named-drop.ts";
import { jump } from "../render/statements.ts";
import { deny } from "../render/verdicts.ts";

const DROP_ALL = [commented("Failed to render rules", ...dropAs("failed-rules"))];

/**
 * Returns fallback rules that drop all of a chain's traffic if its own rules cannot be rendered or programmed. Use it
 * only for a chain that belongs to one policy, profile or endpoint.
 *
 * @param failsafeChain The full name of a chain to run first, so that the host remains reachable on its failsafe ports.
 */
export function dropOnFailure(object: string, failsafeChain?: string): ChainGuard {
  return { object, fallback: failsafeChain === undefined ? DROP_ALL : [rule(jump(failsafeChain)), ...DROP_ALL] };
}

/** Like {@link dropOnFailure}, for a chain of the recheck's layers. `failsafe` has the rules to run first. */
export function denyOnFailure(
  object: string,
  config: DataplaneConfig,
  failsafe: readonly RuleState[] = [],
): ChainGuard {
  return { object, fallback: [...failsafe, rule(...deny("conn", config))] };
}

/**
 * Returns true if leaving the rules out cannot allow more traffic. Such rules fail closed by allowing nothing, because
 * dropping all traffic would override the policies after them.
 */
export function onlyAllows(rules: readonly DataplaneRule[]): boolean {
  return rules.every(({ action }) => action === "allow" || action === "log");
}
