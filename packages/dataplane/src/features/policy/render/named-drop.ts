/**
 * Every drop that is not a policy's verdict ends in a chain that has the drop's name, one per table:
 *
 *     any rule: ... counter goto ──> cali-drop-NAME: sample to the flow log, count, drop
 *
 * The chain's counter outlives changes to the rules that lead to it, and is read without listing the table. Accepted
 * packets never get there.
 */
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import { BUILT_IN_DROPS, type DropName, type GuardName, POLICY_GUARDS } from "@bulrush/verdict/node";
import type { FlowSource } from "../../../api/flow-record.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { flowLogRules } from "./flow-log-rule.ts";
import { rule } from "./layer.ts";
import { COUNTER, DROP, goto, isProtocol, jump, RETURN, verdict } from "./statements.ts";
import { deny, denyImmediately, passTracked, REJECT } from "./verdicts.ts";

/**
 * How the packet is stopped. `deny` and `refuse` follow `NftablesFilterDenyAction`, as {@link deny} in filter and
 * {@link denyImmediately} do. `reset` asks `cali-reject` for a TCP reset, by the drop mark without the accept mark.
 * `rst` sends one itself.
 */
export type Action = "drop" | "reject" | "deny" | "refuse" | "reset" | "rst";

/** The built-in drops that stand in for a policy's denial. */
const LIFTED_BY_PAUSE: ReadonlySet<DropName> = new Set(["failed-rules", "conntrack-invalid", "workload-to-host"]);

/** The chain in which a built-in drop ends. Its last rule has the counter. */
export interface DropChain extends ChainState {
  readonly drop: DropName;
  /** True for the chain of a policy guard that lets its packets pass. */
  readonly onlyCounts?: boolean;
}

/** Returns the statements that end the rule of a built-in drop. Its table needs the matching {@link DropChain}. */
export function dropAs(name: DropName, action: Action = "drop"): Statement[] {
  return [COUNTER, goto(`cali-${action}-${name}`)];
}

/** Returns the statements that end the rule of a policy guard that only counts. The packet continues with the next rule. */
export function countAs(name: GuardName): Statement[] {
  return [COUNTER, jump(`cali-count-${name}`)];
}

/** Renders a chain that does not sample packets, for a table that is written without the dataplane's settings. */
export function dropChain(drop: DropName, action: Action = "drop", end = [COUNTER, verdict(DROP)]): DropChain {
  return { drop, name: `cali-${action}-${drop}`, rules: [rule(...end)] };
}

/** Renders the chains of all names and actions. A `DesiredTable` programs only those that its rules use. */
export function dropChains(config: DataplaneConfig): DropChain[] {
  const { accept, drop: mark } = config.marks;
  const ends: Record<Action, Statement[]> = {
    drop: [COUNTER, verdict(DROP)],
    reject: [COUNTER, REJECT],
    deny: deny("filter", config),
    refuse: denyImmediately(config),
    reset: [COUNTER, { kind: "set-mark", mask: accept + mark, value: mark }, verdict(RETURN)],
    rst: [isProtocol("tcp"), COUNTER, { kind: "reject", with: "tcp-reset" }],
  };
  const dropping = (Object.keys(BUILT_IN_DROPS) as DropName[]).flatMap((drop) => {
    const actions = Object.keys(ends) as Action[];
    if (config.EnforcementPaused && LIFTED_BY_PAUSE.has(drop))
      return actions.map((action) => dropChain(drop, action, passTracked(config)));
    const sample = sampleRules(drop, "deny", config);
    return actions
      .map((action) => dropChain(drop, action, ends[action]))
      .map((chain) => ({ ...chain, rules: [...sample, ...chain.rules] }));
  });
  const counting = POLICY_GUARDS.map((drop): DropChain => {
    const rules = [...sampleRules(drop, "log", config), rule(COUNTER)];
    return { drop, name: `cali-count-${drop}`, rules, onlyCounts: true };
  });
  return [...dropping, ...counting];
}

function sampleRules(drop: DropName, outcome: FlowSource["verdict"], config: DataplaneConfig): RuleState[] {
  if (BUILT_IN_DROPS[drop].isUnrecorded) return [];
  return flowLogRules([], { verdict: outcome, direction: "ingress", tier: "", policy: "", rule: drop }, config);
}
