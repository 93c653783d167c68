/** Searches for labels that satisfy conditions, by backtracking over the values that their selectors mention. */
import { Op, type SelectorNode } from "@bulrush/selector";
import {
  combine,
  type Condition,
  evaluate,
  isTerm,
  operandsOf,
  type Reading,
  requiredBy,
  type Term,
  type Variable,
  type VariableValues,
  WILDCARD,
} from "./conditions.ts";

/** Distinct `contains` terms on one label. With more, the whole search stops and the result is incomplete. */
const MAX_SUBSTRINGS = 8;

/** Attempts to show that conditions contradict each other. With more, they count as compatible. */
const MAX_REFUTATION_ATTEMPTS = 300;

/** Called with the cost of each attempt. It throws to end a search that takes too long. */
export type Spend = (steps: number) => void;

class GaveUp extends Error {}

/** Returns false only if no labels satisfy all conditions. It serves to skip work, so it gives up early. */
export function mayHold(conditions: readonly Condition[], spend: Spend): boolean {
  let attempts = 0;
  const spendBriefly = (steps: number): void => {
    attempts++;
    if (attempts > MAX_REFUTATION_ATTEMPTS || steps === Infinity) throw new GaveUp();
    spend(steps);
  };
  try {
    return solutions(conditions, spendBriefly).next().done !== true;
  } catch (error) {
    if (error instanceof GaveUp) return true;
    throw error;
  }
}

/**
 * Yields assignments that satisfy all conditions, each with few values other than defaults. Yields at least one if any
 * exists.
 *
 * @param wanted Assignments that contradict it may be left out. It changes neither the others nor their order.
 */
export function* solutions(
  conditions: readonly Condition[],
  spend: Spend,
  wanted: Condition = true,
): Generator<VariableValues> {
  // Requirements decide variables, whereas exclusions mostly hold by default. This order finds conflicts early.
  const isExclusion = (condition: Condition): boolean => typeof condition !== "boolean" && "not" in condition;
  const ordered = [...conditions.filter((each) => !isExclusion(each)), ...conditions.filter(isExclusion)];
  const required = [...ordered.filter((each) => requiredBy(each).length > 0), wanted].flatMap(requiredBy);
  const assignment = new Map<string, string | undefined>();
  let reads = 0;
  const orDefault = ({ id, preferred }: Variable): Reading => {
    reads++;
    return assignment.has(id) ? assignment.get(id) : preferred[0];
  };
  /** The assigned variables that the last evaluation with `decided` has read. */
  let causes = new Set<string>();
  const decided = (variable: Variable): Reading => {
    if (!assignment.has(variable.id)) return variable;
    causes.add(variable.id);
    return assignment.get(variable.id);
  };
  const valueOf = (condition: Condition): boolean | Variable => {
    if (evaluate(condition, orDefault) === true) return true;
    causes = new Set();
    return evaluate(condition, decided);
  };
  /** Yields the solutions that extend the assignment. If there is none, returns the variables whose values prevent it. */
  function* search(): Generator<VariableValues, ReadonlySet<string> | undefined> {
    reads = 0;
    const variable = combine(ordered, false, valueOf);
    spend(1 + reads);
    if (variable === false) return causes;
    if (variable === true) {
      yield new Map(assignment);
      return undefined;
    }
    let conflict: Set<string> | undefined = new Set();
    const only = required.find((each) => each.variable.id === variable.id);
    for (const value of only ? [only.value] : valuesOf(variable, ordered, spend)) {
      assignment.set(variable.id, value);
      const found = yield* search();
      conflict = found && conflict?.union(found);
      // No other value can help. Without this, a conflict at one end would be found again for each label of the other.
      if (found?.has(variable.id) === false) break;
    }
    assignment.delete(variable.id);
    return conflict;
  }
  yield* search();
}

/** Yields a value for each way in which the terms of `conditions` can treat a variable. Mostly, one of the first fits. */
function* valuesOf(variable: Variable, conditions: readonly Condition[], spend: Spend): Generator<string | undefined> {
  const seen = new Set(variable.preferred);
  yield* seen;
  const operands = new Map<Op, Set<string>>([Op.startsWith, Op.contains, Op.endsWith].map((op) => [op, new Set()]));
  for (const term of termsOf(conditions, variable)) {
    const ofPatterns = operands.get(term.op);
    for (const value of operandsOf(term))
      if (ofPatterns !== undefined) ofPatterns.add(value);
      else if (!seen.has(value)) {
        seen.add(value);
        yield value;
      }
  }
  const [prefixes = [], substrings = [], suffixes = []] = [...operands.values()].map((texts) => [...texts]);
  if (substrings.length > MAX_SUBSTRINGS) spend(Infinity);
  // One text for each subset of the substrings.
  const middles = substrings.reduce(
    (all, text) => all.flatMap((middle) => [middle, middle + text + WILDCARD]),
    [WILDCARD],
  );
  const patterns = ["", ...prefixes].flatMap((prefix) =>
    ["", ...suffixes].flatMap((suffix) => middles.map((middle) => prefix + middle + suffix)),
  );
  yield* new Set(patterns).difference(seen);
}

/** Yields the terms that test a variable. */
function* termsOf(conditions: readonly Condition[], variable: Variable): Generator<Term> {
  for (const condition of conditions) {
    if (typeof condition === "boolean") continue;
    if ("not" in condition) yield* termsOf([condition.not], variable);
    else if ("all" in condition) yield* termsOf(condition.all, variable);
    else yield* termsIn(condition.selector).filter(({ label }) => condition.labels.variableOf(label) === variable.id);
  }
}

function termsIn(node: SelectorNode): Term[] {
  if (node.op === Op.not || node.op === Op.and || node.op === Op.or) return node.operands.flatMap(termsIn);
  return isTerm(node) ? [node] : [];
}
