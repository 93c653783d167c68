/** Splits the unknown labels of a flow's ends into cases, within each of which the same rules decide the flow. */
import type { DataplaneRule } from "@bulrush/proto";
import { matchRule, type Packet } from "@bulrush/verdict";
import {
  and,
  type Condition,
  holds,
  keyOf,
  not,
  or,
  requiredBy,
  type Requirement,
  type VariableValues,
} from "./conditions.ts";
import type { OpenState } from "./open-state.ts";
import type { Stage } from "./sides.ts";
import { mayHold, type Spend } from "./solutions.ts";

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
  stages: readonly Stage[],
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
  return stages.map(({ lists, end }) => {
    const branches: Branch[] = [];
    for (const { selects, rules } of lists)
      for (const rule of rules) {
        const condition = rule.action !== "log" && and(selects, matches(rule));
        if (condition !== false) branches.push({ condition, isFinal: rule.action !== "pass" });
      }
    return [...branches, { condition: end, isFinal: false }];
  });
}

/** Finds labels as `solutions` does. */
type Solver = (conditions: readonly Condition[], wanted?: Condition) => IteratorObject<VariableValues>;

/** The conditions that define the current case of a depth-first search. */
export class Cases {
  readonly conditions: Condition[] = [];
  /** The values that `conditions` give, by the key of each condition without its negation. */
  readonly #values = new Map<string, boolean>();
  /** The values that `conditions` require. */
  readonly #required: Requirement[] = [];
  readonly #solve: Solver;
  readonly #spend: Spend;
  readonly #alternatives: readonly Condition[];
  readonly #wanted: Condition;
  /** Invariant: satisfies `conditions`. */
  #example: VariableValues = new Map();

  /** @param wanted Cases that contradict all of these may be left out. They do not become part of `conditions`. */
  constructor(solve: Solver, spend: Spend, wanted: readonly Condition[]) {
    this.#spend = spend;
    this.#solve = solve;
    this.#alternatives = wanted;
    this.#wanted = or(...wanted);
  }

  /**
   * Calls `visit` once for each possible combination of branches, with `conditions` describing it. Cases in which no
   * rule matches come first. Stops and returns true as soon as `visit` does.
   */
  split(chains: readonly Branches[], visit: () => boolean, chain = 0, tier = 0): boolean {
    if (chain === chains.length) return this.#isWanted() && visit();
    const branches = chains[chain]?.[tier];
    if (branches === undefined) return this.split(chains, visit, chain + 1);
    const after = (branch?: Branch): boolean =>
      branch?.isFinal ? this.split(chains, visit, chain + 1) : this.split(chains, visit, chain, tier + 1);
    const skipped: Branch[] = [];
    const certain = branches.find((branch) => {
      const value = this.#valueOf(branch.condition);
      if (value !== undefined) return value;
      const exclusion = not(branch.condition);
      if (!this.#isSatisfiable(exclusion)) return true;
      this.#push(exclusion);
      skipped.push(branch);
      return false;
    });
    let isDone = after(certain);
    for (const branch of skipped.reverse()) {
      this.#pop();
      if (isDone || this.#needsOtherValue(branch.condition) || this.#contradictsWanted(branch.condition)) continue;
      if (!this.#isSatisfiable(branch.condition, this.#wanted)) continue;
      this.#push(branch.condition);
      isDone = after(branch);
      this.#pop();
    }
    return isDone;
  }

  /** Once a case has chosen a label, this rules out the policies for its other values without a search. */
  #needsOtherValue(condition: Condition): boolean {
    return requiredBy(condition).some(({ variable, value }) =>
      this.#required.some((each) => each.variable === variable && each.value !== value),
    );
  }

  /** Tests a branch without the other conditions, so that the cost does not grow with their number. */
  #contradictsWanted(condition: Condition): boolean {
    if (this.#wanted === true) return false;
    const [key, isPositive] = literalOf(condition);
    const [wantedKey, isWantedPositive] = literalOf(this.#wanted);
    // The search would try the labels of every policy to find that "some policy selects it" excludes "none does".
    if (key === wantedKey) return isPositive !== isWantedPositive;
    return !mayHold([condition, this.#wanted], this.#spend);
  }

  /** Returns false if the current case contradicts `#wanted`. */
  #isWanted(): boolean {
    if (holds(this.#wanted, this.#example)) return true;
    const open = this.#alternatives.filter((condition) => this.#valueOf(condition) !== false);
    return mayHold([or(...open), ...this.conditions], this.#spend);
  }

  /** Returns whether a condition can hold together with `conditions`. If so, `#example` then satisfies it too. */
  #isSatisfiable(condition: Condition, wanted?: Condition): boolean {
    if (holds(condition, this.#example)) return true;
    const example = this.#solve([...this.conditions, condition], wanted).find(() => true);
    this.#example = example ?? this.#example;
    return example !== undefined;
  }

  #valueOf(condition: Condition): boolean | undefined {
    if (typeof condition === "boolean") return condition;
    const [key, isPositive] = literalOf(condition);
    const value = this.#values.get(key);
    return value === undefined ? undefined : value === isPositive;
  }

  /** Adds a condition that `#example` satisfies. */
  #push(condition: Condition): void {
    this.conditions.push(condition);
    for (const requirement of requiredBy(condition)) this.#required.push(requirement);
    this.#values.set(...literalOf(condition));
  }

  #pop(): void {
    const condition = this.conditions.pop() ?? true;
    this.#required.length -= requiredBy(condition).length;
    const [key] = literalOf(condition);
    this.#values.delete(key);
  }
}

/** Returns the key of a condition without its negation, and whether it has none. */
function literalOf(condition: Condition): [key: string, isPositive: boolean] {
  return typeof condition !== "boolean" && "not" in condition
    ? [keyOf(condition.not), false]
    : [keyOf(condition), true];
}
