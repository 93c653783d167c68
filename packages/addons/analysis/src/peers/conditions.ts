/** Conditions on the labels of things that are not in the input, and a search for labels that satisfy them. */
import { evaluateNode, Op, type SelectorNode } from "@bulrush/selector";

/** One unknown fact, such as a label of a possible pod. */
export interface Variable {
  readonly id: string;
  /** The values to try before those that the conditions mention. The first is the default; `undefined` is absent. */
  readonly preferred: readonly (string | undefined)[];
}

/** The values of variables, by ID. A variable without an entry has its default. */
export type VariableValues = ReadonlyMap<string, string | undefined>;

/** Labels that depend on variables. */
export interface UnknownLabels {
  /** Returns a label's value, or the first variable that it depends on and that `valueOf` returns unresolved. */
  read(label: string, valueOf: (variable: Variable) => Reading): Reading;
  /** Returns the ID of the variable whose value a label can have. */
  variableOf(label: string): string;
}

export type Reading = string | undefined | Variable;

/** A Boolean formula. Conditions with equal keys are equivalent. */
export type Condition =
  | boolean
  | { readonly key: string; readonly all: readonly Condition[] }
  | { readonly key: string; readonly not: Condition }
  | { readonly key: string; readonly labels: UnknownLabels; readonly selector: SelectorNode };

/** Stands for any text that no selector mentions. No valid label value contains it. */
export const WILDCARD = "*";
/** Distinct `contains` terms on one label. With more, the whole search stops and the result is incomplete. */
const MAX_SUBSTRINGS = 8;

export function not(condition: Condition): Condition {
  if (typeof condition === "boolean") return !condition;
  return "not" in condition ? condition.not : { key: `!${condition.key}`, not: condition };
}

export function and(...conditions: readonly Condition[]): Condition {
  if (conditions.includes(false)) return false;
  const all = conditions.filter((condition) => typeof condition !== "boolean");
  return all.length > 1 ? { key: `(${all.map(({ key }) => key).join("&")})`, all } : (all[0] ?? true);
}

export function or(...conditions: readonly Condition[]): Condition {
  return not(and(...conditions.map(not)));
}

/** Returns whether a condition is true for an assignment. */
export function holds(condition: Condition, assignment: VariableValues): boolean {
  return evaluate(condition, ({ id, preferred }) => (assignment.has(id) ? assignment.get(id) : preferred[0])) === true;
}

/** Returns a condition's value if no variable affects it, and otherwise the condition. */
export function simplify(condition: Condition): Condition {
  const value = evaluate(condition, (variable) => variable);
  return typeof value === "boolean" ? value : condition;
}

/**
 * Yields assignments that satisfy all conditions, each with few values other than defaults. Yields at least one if any
 * exists.
 *
 * @param spend Called with the cost of each attempt. It throws to end a search that takes too long.
 */
export function* solutions(
  conditions: readonly Condition[],
  spend: (steps: number) => void,
): Generator<VariableValues> {
  // Requirements decide variables, whereas exclusions mostly hold by default. This order finds conflicts early.
  const isExclusion = (condition: Condition): number => Number(typeof condition !== "boolean" && "not" in condition);
  const ordered = conditions.toSorted((a, b) => isExclusion(a) - isExclusion(b));
  const assignment = new Map<string, string | undefined>();
  const decided = (variable: Variable): Reading =>
    assignment.has(variable.id) ? assignment.get(variable.id) : variable;
  function* search(): Generator<VariableValues> {
    spend(ordered.length);
    const violated = ordered.filter((condition) => !holds(condition, assignment));
    const values = violated.map((condition) => evaluate(condition, decided));
    const [variable = true] = values;
    if (variable === true) yield new Map(assignment);
    if (typeof variable === "boolean" || values.includes(false)) return;
    for (const value of valuesOf(variable, ordered, spend)) {
      assignment.set(variable.id, value);
      yield* search();
    }
    assignment.delete(variable.id);
  }
  yield* search();
}

/** Returns a condition's value, or a variable on which it depends. */
function evaluate(condition: Condition, valueOf: (variable: Variable) => Reading): boolean | Variable {
  if (typeof condition === "boolean") return condition;
  if ("not" in condition) return negate(evaluate(condition.not, valueOf));
  if ("all" in condition) return combine(condition.all, false, (operand) => evaluate(operand, valueOf));
  const visit = (node: SelectorNode): boolean | Variable => {
    if (node.op === Op.not) return negate(visit(node.operands[0]));
    if (node.op === Op.and || node.op === Op.or) return combine(node.operands, node.op === Op.or, visit);
    if (!isTerm(node)) return true;
    const value = condition.labels.read(node.label, valueOf);
    return typeof value === "object" ? value : evaluateNode(node, { get: () => value });
  };
  return visit(condition.selector);
}

function negate(value: boolean | Variable): boolean | Variable {
  return typeof value === "boolean" ? !value : value;
}

/** Evaluates a conjunction, which `false` decides, or a disjunction, which `true` decides. */
function combine<T>(
  operands: readonly T[],
  decisive: boolean,
  valueOf: (operand: T) => boolean | Variable,
): boolean | Variable {
  let undecided: Variable | undefined;
  for (const operand of operands) {
    const value = valueOf(operand);
    if (value === decisive) return decisive;
    if (typeof value === "object") undecided ??= value;
  }
  return undecided ?? !decisive;
}

type Term = Extract<SelectorNode, { label: string }>;

function isTerm(node: SelectorNode): node is Term {
  return ![Op.all, Op.global, Op.and, Op.or, Op.not].some((op) => op === node.op);
}

/** Returns a value for each way in which the terms of `conditions` can treat a variable. */
function valuesOf(
  variable: Variable,
  conditions: readonly Condition[],
  spend: (steps: number) => void,
): Set<string | undefined> {
  const terms: Term[] = [];
  const collect = (condition: Condition): void => {
    if (typeof condition === "boolean") return;
    if ("not" in condition) return collect(condition.not);
    if ("all" in condition) return condition.all.forEach(collect);
    const visit = (node: SelectorNode): void => {
      if (node.op === Op.not || node.op === Op.and || node.op === Op.or) node.operands.forEach(visit);
      else if (isTerm(node) && condition.labels.variableOf(node.label) === variable.id) terms.push(node);
    };
    visit(condition.selector);
  };
  conditions.forEach(collect);
  const operands = (...ops: readonly Op[]): string[] => [
    ...new Set(
      terms.flatMap((term) => {
        if (term.op === Op.has || !ops.includes(term.op)) return [];
        if (term.op === Op.in || term.op === Op.notIn) return [...term.values];
        return "value" in term ? term.value : [];
      }),
    ),
  ];
  const substrings = operands(Op.contains);
  if (substrings.length > MAX_SUBSTRINGS) spend(Infinity);
  // One text for each subset of the substrings.
  const middles = substrings.reduce(
    (all, text) => all.flatMap((middle) => [middle, middle + text + WILDCARD]),
    [WILDCARD],
  );
  const patterns = ["", ...operands(Op.startsWith)].flatMap((prefix) =>
    ["", ...operands(Op.endsWith)].flatMap((suffix) => middles.map((middle) => prefix + middle + suffix)),
  );
  return new Set([...variable.preferred, ...operands(Op.equal, Op.notEqual, Op.in, Op.notIn), ...patterns]);
}
