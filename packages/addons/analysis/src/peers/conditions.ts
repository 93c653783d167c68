/** Conditions on the labels of things that are not in the input. */
import { getOrInsert } from "@bulrush/base";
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

/** The only value of a variable for which a condition can hold. */
export interface Requirement {
  readonly variable: Variable;
  readonly value: string;
}

interface Formula {
  /** Conditions with equal keys are equivalent. */
  readonly key: string;
  /** Some of the values without which the condition is false. They only spare work. */
  readonly required: readonly Requirement[];
}

interface Conjunction extends Formula {
  readonly all: readonly Condition[];
  /** Set by the first evaluation of a long conjunction. */
  index?: OperandIndex;
}

/** Finds the operands of a conjunction that can be false. "No policy selects the pod" has one for each policy. */
interface OperandIndex {
  /** The operands that are true unless a variable has one value. */
  readonly byValue: ReadonlyMap<Variable, ReadonlyMap<Reading, readonly Condition[]>>;
  readonly others: readonly Condition[];
}

/** A Boolean formula. */
export type Condition =
  | boolean
  | Conjunction
  | (Formula & { readonly not: Condition })
  | (Formula & { readonly labels: UnknownLabels; readonly selector: SelectorNode });

/** Stands for any text that no selector mentions. No valid label value contains it. */
export const WILDCARD = "*";
/** A shorter conjunction is evaluated faster than it is indexed. */
const MIN_INDEXED_OPERANDS = 4;
const NO_REQUIREMENTS: readonly Requirement[] = [];

/** Returns text that is equal only for equivalent conditions. */
export function keyOf(condition: Condition): string {
  return typeof condition === "boolean" ? `${condition}` : condition.key;
}

export function requiredBy(condition: Condition): readonly Requirement[] {
  return typeof condition === "boolean" ? NO_REQUIREMENTS : condition.required;
}

export function not(condition: Condition): Condition {
  if (typeof condition === "boolean") return !condition;
  return "not" in condition ? condition.not : { key: `!${condition.key}`, required: NO_REQUIREMENTS, not: condition };
}

export function and(...conditions: readonly Condition[]): Condition {
  if (conditions.includes(false)) return false;
  const all = conditions.filter((condition) => typeof condition !== "boolean");
  if (all.length <= 1) return all[0] ?? true;
  return { key: `(${all.map(({ key }) => key).join("&")})`, required: all.flatMap(requiredBy), all };
}

export function or(...conditions: readonly Condition[]): Condition {
  if (conditions.includes(true)) return true;
  const any = conditions.filter((condition) => typeof condition !== "boolean");
  const [first] = any;
  if (first === undefined || any.length === 1) return first ?? false;
  const none = and(...any.map(not));
  const isRequiredByAll = ({ variable, value }: Requirement): boolean =>
    any.every(({ required }) => required.some((each) => each.variable === variable && each.value === value));
  return { key: `!${keyOf(none)}`, required: first.required.filter(isRequiredByAll), not: none };
}

/** Returns whether a condition is true for an assignment. */
export function holds(condition: Condition, assignment: VariableValues): boolean {
  return evaluate(condition, ({ id, preferred }) => (assignment.has(id) ? assignment.get(id) : preferred[0])) === true;
}

/** Returns the condition that a selector matches, or its value if no variable affects it. */
export function matching(key: string, labels: UnknownLabels, selector: SelectorNode): Condition {
  const value = evaluate({ key, required: NO_REQUIREMENTS, labels, selector }, (variable) => variable);
  return typeof value === "boolean" ? value : { key, required: requirementsOf(labels, selector), labels, selector };
}

function requirementsOf(labels: UnknownLabels, node: SelectorNode): Requirement[] {
  if (node.op === Op.and) return node.operands.flatMap((operand) => requirementsOf(labels, operand));
  if (node.op !== Op.equal && node.op !== Op.in) return [];
  const [value, ...alternatives] = operandsOf(node);
  const variable = labels.read(node.label, (each) => each);
  if (value === undefined || alternatives.length > 0 || typeof variable !== "object") return [];
  // A label may instead be inherited, from a namespace that a variable chooses or if its own variable is absent.
  const isOwn = variable.id === labels.variableOf(node.label) && labels.read(node.label, () => undefined) !== value;
  return isOwn ? [{ variable, value }] : [];
}

/** Returns a condition's value, or the first variable on which it depends. */
export function evaluate(condition: Condition, valueOf: (variable: Variable) => Reading): boolean | Variable {
  if (typeof condition === "boolean") return condition;
  for (const { variable, value } of condition.required) {
    const actual = valueOf(variable);
    if (actual !== value && typeof actual !== "object") return false;
  }
  if ("not" in condition) return negate(evaluate(condition.not, valueOf));
  if ("all" in condition) return evaluateAll(condition, valueOf);
  const visit = (node: SelectorNode): boolean | Variable => {
    if (node.op === Op.not) return negate(visit(node.operands[0]));
    if (node.op === Op.and || node.op === Op.or) return combine(node.operands, node.op === Op.or, visit);
    if (!isTerm(node)) return true;
    const value = condition.labels.read(node.label, valueOf);
    return typeof value === "object" ? value : evaluateNode(node, { get: () => value });
  };
  return visit(condition.selector);
}

function evaluateAll(conjunction: Conjunction, valueOf: (variable: Variable) => Reading): boolean | Variable {
  const valueOfOperand = (operand: Condition): boolean | Variable => evaluate(operand, valueOf);
  if (conjunction.all.length < MIN_INDEXED_OPERANDS) return combine(conjunction.all, false, valueOfOperand);
  conjunction.index ??= indexOperands(conjunction.all);
  const candidates = [conjunction.index.others];
  let isDecided = true;
  for (const [variable, operands] of conjunction.index.byValue) {
    const reading = valueOf(variable);
    isDecided &&= typeof reading !== "object";
    candidates.push(operands.get(reading) ?? []);
  }
  // Any other operand is true or, while its variable is open, undecided.
  const result = combine(candidates, false, (operands) => combine(operands, false, valueOfOperand));
  if (result === false || (result === true && isDecided)) return result;
  const values = conjunction.all.values().map(valueOfOperand);
  return values.find((value) => typeof value === "object") ?? true;
}

function indexOperands(operands: readonly Condition[]): OperandIndex {
  const byValue = new Map<Variable, Map<Reading, Condition[]>>();
  const others: Condition[] = [];
  for (const operand of operands) {
    const isNegation = typeof operand !== "boolean" && "not" in operand;
    const requirement = isNegation ? requiredBy(operand.not).at(-1) : undefined;
    if (requirement === undefined) {
      others.push(operand);
      continue;
    }
    const ofVariable = getOrInsert(byValue, requirement.variable, () => new Map<Reading, Condition[]>());
    getOrInsert(ofVariable, requirement.value, () => []).push(operand);
  }
  return { byValue, others };
}

function negate(value: boolean | Variable): boolean | Variable {
  return typeof value === "boolean" ? !value : value;
}

/** Evaluates a conjunction, which `false` decides, or a disjunction, which `true` decides. */
export function combine<T>(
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

export type Term = Extract<SelectorNode, { label: string }>;

/** Returns the texts with which a term compares its label. */
export function operandsOf(term: Term): Iterable<string> {
  if (term.op === Op.has) return [];
  if (term.op === Op.in || term.op === Op.notIn) return term.values;
  return "value" in term ? [term.value] : [];
}

export function isTerm(node: SelectorNode): node is Term {
  return ![Op.all, Op.global, Op.and, Op.or, Op.not].some((op) => op === node.op);
}
