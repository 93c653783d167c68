/** Splits the unknown labels of a flow's ends into cases, within each of which the same rules decide the flow. */
import { policyIdText } from "@bulrush/calc";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { matchRule, type Packet, ruleListOf } from "@bulrush/verdict";
import { and, type Condition, not, or } from "./conditions.ts";
import type { Chain } from "./ends.ts";
import type { OpenState } from "./open-state.ts";

/** A condition under which a tier or profile stops at a rule. If `isFinal`, the rest of the chain does not matter. */
interface Branch {
  readonly condition: Condition;
  readonly isFinal: boolean;
}

/** The branches of each tier and profile of a chain, in order of evaluation. */
export type Branches = readonly (readonly Branch[])[];

/** Returns the condition under which an IP set contains the end of the packet that has this address object. */
export type Membership = (setId: string, address: Packet["source"]) => Condition;

/** Returns the branches of a chain for one packet. */
export function branchesOf(
  { state }: OpenState,
  { tiers, profiles, selects = () => true }: Chain,
  direction: Direction,
  packet: Packet,
  membership: Membership,
): Branches {
  /** Finds when a rule matches by giving `matchRule` both answers to each question that it asks. */
  const matches = (rule: DataplaneRule, answers: ReadonlyMap<string, boolean> = new Map()): Condition => {
    let open: Exclude<Condition, boolean> | undefined;
    const isMember: Packet["isMember"] = (id, address) => {
      const condition = membership(id, address);
      if (typeof condition === "boolean") return condition;
      if (!answers.has(condition.key)) open ??= condition;
      return answers.get(condition.key) ?? false;
    };
    const { outcome } = matchRule(rule, { state, packet: { ...packet, isMember } });
    const question = open;
    if (question === undefined) return outcome === "matched";
    const [yes = false, no = false] = [true, false].map((answer) =>
      matches(rule, new Map(answers).set(question.key, answer)),
    );
    return yes === no ? yes : or(and(question, yes), and(not(question), no));
  };
  const list = ruleListOf(direction);
  const ofRules = (rules: readonly DataplaneRule[] = [], isSelected: Condition = true): Branch[] =>
    rules
      .filter(({ action }) => action !== "log" && isSelected !== false)
      .map((rule) => ({ condition: and(isSelected, matches(rule)), isFinal: rule.action !== "pass" }));
  return [
    ...tiers.map((tier) => {
      const ids = tier[`${direction}_policies`];
      const rules = ids.flatMap((id) => ofRules(state.policies.get(policyIdText(id))?.policy[list], selects(id)));
      return [...rules, { condition: or(...ids.map(selects)), isFinal: false }];
    }),
    ...profiles.map((name) => ofRules(state.profiles.get(name)?.[list])),
  ];
}

/** The conditions that define the current case of a depth-first search. */
export class Cases {
  readonly conditions: Condition[] = [];
  readonly #values = new Map<string, boolean>();
  readonly #isSatisfiable: (conditions: readonly Condition[]) => boolean;

  constructor(isSatisfiable: (conditions: readonly Condition[]) => boolean) {
    this.#isSatisfiable = isSatisfiable;
  }

  /**
   * Calls `visit` once for each possible combination of branches, with `conditions` describing it. Cases in which no
   * rule matches come first. Stops and returns true as soon as `visit` does.
   */
  split(chains: readonly Branches[], visit: () => boolean, chain = 0, tier = 0): boolean {
    if (chain === chains.length) return visit();
    const branches = chains[chain]?.[tier];
    if (branches === undefined) return this.split(chains, visit, chain + 1);
    const after = (branch?: Branch): boolean =>
      branch?.isFinal ? this.split(chains, visit, chain + 1) : this.split(chains, visit, chain, tier + 1);
    const skipped: Branch[] = [];
    const certain = branches.find((branch) => {
      const value = this.#valueOf(branch.condition);
      if (value !== undefined) return value;
      if (!this.#push(not(branch.condition))) return true;
      skipped.push(branch);
      return false;
    });
    let isDone = after(certain);
    for (const branch of skipped.reverse()) {
      this.#pop();
      if (isDone || !this.#push(branch.condition)) continue;
      isDone = after(branch);
      this.#pop();
    }
    return isDone;
  }

  #valueOf(condition: Condition): boolean | undefined {
    return typeof condition === "boolean" ? condition : this.#values.get(condition.key);
  }

  /** Adds a condition and returns true, unless it contradicts the others. */
  #push(condition: Condition): boolean {
    this.conditions.push(condition);
    for (const [each, value] of [[condition, true] as const, [not(condition), false] as const])
      if (typeof each !== "boolean") this.#values.set(each.key, value);
    if (this.#isSatisfiable(this.conditions)) return true;
    this.#pop();
    return false;
  }

  #pop(): void {
    const condition = this.conditions.pop() ?? true;
    for (const each of [condition, not(condition)]) if (typeof each !== "boolean") this.#values.delete(each.key);
  }
}
