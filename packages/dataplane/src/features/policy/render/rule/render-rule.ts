import { pushAll, unreachable } from "@bulrush/base";
import type { Direction } from "@bulrush/model";
import type { RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../../config/dataplane-config.ts";
import { decide } from "../decision-chains.ts";
import { flowLogRules } from "../flow-log-rule.ts";
import { isRecheckLayer, type Layer } from "../layer.ts";
import { shortPolicyId } from "../names.ts";
import type { PacketFields } from "../packet-fields.ts";
import { leniency } from "../recheck/leniency.ts";
import type { SetLookup } from "../set-shape.ts";
import { COUNTER } from "../statements.ts";
import { deny } from "../verdicts.ts";
import { ruleComment } from "./comment.ts";
import { splitByDestination } from "./domain-match.ts";
import { logPrefix, type RuleOwner } from "./log-prefix.ts";
import { matchBlocks } from "./match-blocks.ts";
import { ruleMatch } from "./rule-match.ts";

/** The chain, packet fields and configuration for which a policy rule is rendered. */
export interface RuleRenderContext {
  readonly layer: Layer;
  readonly direction: Direction;
  readonly fields: PacketFields;
  readonly config: DataplaneConfig;
  readonly sets: SetLookup;
  readonly owner: RuleOwner;
}

/**
 * Appends the nftables rules for one policy or profile rule to `out`. Allow and Pass set a mark for the endpoint chain,
 * Deny drops or rejects, and Log continues. Appends nothing if the rule cannot match in this IP family.
 *
 * The recheck's layers repeat a verdict, so they neither count nor log.
 */
function renderRule(rule: DataplaneRule, index: number, context: RuleRenderContext, out: RuleState[]): void {
  const { config, fields, sets } = context;
  const { action } = rule;
  const isRecheck = isRecheckLayer(context.layer);
  if (isRecheck && action === "log") return;
  // A wider Deny or Pass rule could deny a connection whose first packet is allowed.
  const isLenient = isRecheck && action === "allow";
  const matched = ruleMatch(rule, { fields, sets, leniency: isLenient ? leniency(fields, config.marks) : undefined });
  if (matched === undefined) return;
  const { before, condition } = matchBlocks(matched.groups, config.marks);
  const matches = condition.length === 0 ? matched.statements : [...condition, ...matched.statements];
  for (const blockRule of before) out.push(blockRule);
  if (!isRecheck && (action === "log" || (action === "deny" && !config.EnforcementPaused)))
    pushAll(out, renderFlowLog(action, index, matches, context));
  const actions = actionStatements(rule, context);
  if (rule.dst_domains !== undefined && action === "allow") {
    // The mark identifies the connections that keep an address open, also to the connection recheck.
    const bit = config.marks.resolved;
    actions.unshift({ kind: "set-mark", of: "ct", mask: bit, value: bit });
  }
  const statements = matches.concat(actions);
  out.push(isRecheck ? { statements } : { statements, comment: ruleComment(index, rule) });
}

/** Renders the flow log rule for a Deny or Log rule, if flow logs are enabled. */
function renderFlowLog(
  action: "deny" | "log",
  index: number,
  matches: readonly Statement[],
  { config, direction, owner }: RuleRenderContext,
): RuleState[] {
  const source = {
    verdict: action,
    direction,
    tier: owner.kind === "policy" ? owner.tier : "",
    policy: owner.kind === "policy" ? shortPolicyId(owner.id) : `profile ${owner.name}`,
    rule: `rule ${index}`,
  };
  return flowLogRules(matches, source, config);
}

/** Renders the ingress or egress rules of a policy or profile, in order. */
export function renderRules(rules: readonly DataplaneRule[], context: RuleRenderContext): RuleState[] {
  const out: RuleState[] = [];
  for (let index = 0; index < rules.length; index++) {
    const rule = rules[index];
    if (rule?.dst_domains !== undefined)
      for (const part of splitByDestination(rule)) renderRule(part, index, context, out);
    else if (rule !== undefined) renderRule(rule, index, context, out);
  }
  return out;
}

function actionStatements(rule: DataplaneRule, { config, layer, owner }: RuleRenderContext): Statement[] {
  const count = isRecheckLayer(layer) ? [] : [COUNTER];
  switch (rule.action) {
    case "allow":
      return [...count, decide(layer, "accepted")];
    case "pass":
      return [...count, decide(layer, "passed")];
    case "deny":
      return deny(layer, config);
    case "log":
      return [
        ...(config.LogActionRateLimit === undefined
          ? []
          : [{ kind: "limit", ...config.LogActionRateLimit, burst: config.logBurst, over: false } as const]),
        COUNTER,
        { kind: "log", prefix: logPrefix(config.LogPrefix, owner), level: "info" },
      ];
    default:
      return unreachable(rule.action);
  }
}
