import { compareCodePoints } from "@bulrush/base";
import { SelectorError } from "./errors.ts";

/** Selector operators. They are numeric so that the evaluator's switch can compile to a jump table. */
export const Op = {
  all: 0,
  global: 1,
  has: 2,
  equal: 3,
  notEqual: 4,
  contains: 5,
  startsWith: 6,
  endsWith: 7,
  in: 8,
  notIn: 9,
  and: 10,
  or: 11,
  not: 12,
} as const;

export type Op = (typeof Op)[keyof typeof Op];

/** An `all()` or `global()` node. Both evaluate to true; policy translation gives `global()` its special meaning. */
export interface ConstantNode {
  readonly op: typeof Op.all | typeof Op.global;
  readonly depth: number;
}

/** The syntax tree node of a `has(label)` selector expression. */
export interface HasNode {
  readonly op: typeof Op.has;
  readonly label: string;
  readonly depth: number;
}

/** The operators that compare a label with a single value. */
export type ValueOp =
  | typeof Op.equal
  | typeof Op.notEqual
  | typeof Op.contains
  | typeof Op.startsWith
  | typeof Op.endsWith;

/** A comparison of a label with a single value, such as `label == "value"`. */
export interface ValueNode {
  readonly op: ValueOp;
  readonly label: string;
  readonly value: string;
  readonly depth: number;
}

/** The syntax tree node of a `label in {...}` or `label not in {...}` selector expression. */
export interface SetNode {
  readonly op: typeof Op.in | typeof Op.notIn;
  readonly label: string;
  /** The label values listed in the `in` or `not in` expression, sorted by code point. */
  readonly values: ReadonlySet<string>;
  readonly depth: number;
}

/** An `&&` or `||` group with at least two operands, in source order. */
export interface GroupNode {
  readonly op: typeof Op.and | typeof Op.or;
  readonly operands: readonly SelectorNode[];
  readonly depth: number;
}

/** A negation. Its operand is never another negation. */
export interface NotNode {
  readonly op: typeof Op.not;
  readonly operands: readonly [SelectorNode];
  readonly depth: number;
}

/**
 * A node of a selector's syntax tree. `depth` is the maximum nesting of `&&` and `||` groups in its subtree.
 *
 * Nodes are immutable and created only by this module. They all have the same object shape, with unused fields left
 * empty, so that property reads in the evaluator stay monomorphic.
 */
export type SelectorNode = ConstantNode | HasNode | ValueNode | SetNode | GroupNode | NotNode;

const NO_VALUES: ReadonlySet<string> = new Set();
const NO_NODES: readonly SelectorNode[] = [];

function createNode(op: Op, label = "", value = "", values = NO_VALUES, operands = NO_NODES, depth = 0): SelectorNode {
  return { op, label, value, values, operands, depth } as SelectorNode;
}

/** Maximum length of a label name, in characters. */
export const MAX_LABEL_LENGTH = 512;

function unwritable(subject: string, expected: string): SelectorError {
  return new SelectorError("SELECTOR_UNWRITABLE", `Cannot write ${subject} in a selector: expected ${expected}`);
}

function checkLabel(label: string): string {
  if (!/^[A-Za-z0-9_./-]{1,512}$/.test(label))
    throw unwritable(`label name "${label.slice(0, 40)}"`, "1 to 512 letters, digits and _ . / -");
  return label;
}

function checkValue(value: string): string {
  if (value.includes('"') && value.includes("'"))
    throw unwritable(`value ${value.slice(0, 40)}`, "only one kind of quote");
  return value;
}

/** Creates the syntax tree node for `has(label)`. The caller must have validated the label. */
export function parsedHas(label: string): SelectorNode {
  return createNode(Op.has, label);
}

/** Creates a comparison node without validation. The caller must have validated the label and value. */
export function parsedValue(op: ValueOp, label: string, value: string): SelectorNode {
  return createNode(op, label, value);
}

/** Creates a set node without validation. The caller must have validated the label and values. */
export function parsedSet(op: SetNode["op"], label: string, values: readonly string[]): SelectorNode {
  return createNode(op, label, "", new Set(values.toSorted(compareCodePoints)));
}

/** The shared `all()` node. */
export const ALL: SelectorNode = createNode(Op.all);

/** The shared `global()` node. */
export const GLOBAL: SelectorNode = createNode(Op.global);

/** Creates a `has(label)` node. Throws SELECTOR_UNWRITABLE if the label name is invalid. */
export function hasLabel(label: string): SelectorNode {
  return parsedHas(checkLabel(label));
}

/** Creates a comparison such as `label == "value"`. Throws SELECTOR_UNWRITABLE for an invalid label name or value. */
export function compareLabel(op: ValueOp, label: string, value: string): SelectorNode {
  return parsedValue(op, checkLabel(label), checkValue(value));
}

/** Creates an `in` or `not in` node. Throws SELECTOR_UNWRITABLE for an invalid label name or value. */
export function labelInSet(op: SetNode["op"], label: string, values: Iterable<string>): SelectorNode {
  return parsedSet(op, checkLabel(label), Array.from(values, checkValue));
}

function group(op: GroupNode["op"], operands: readonly SelectorNode[]): SelectorNode {
  const [first] = operands;
  if (operands.length === 1 && first !== undefined) return first;
  let depth = 0;
  for (const operand of operands) if (operand.depth > depth) depth = operand.depth;
  return createNode(op, "", "", NO_VALUES, operands, depth + 1);
}

/**
 * Combines operands with `&&`. Returns a single operand unchanged, and `all()` for no operands. The caller must not
 * modify the array afterward.
 */
export function andNode(operands: readonly SelectorNode[]): SelectorNode {
  return operands.length === 0 ? ALL : group(Op.and, operands);
}

/**
 * Combines operands with `||`. Returns a single operand unchanged, and `!all()` for no operands. The caller must not
 * modify the array afterward.
 */
export function orNode(operands: readonly SelectorNode[]): SelectorNode {
  return operands.length === 0 ? notNode(ALL) : group(Op.or, operands);
}

/** Negates a selector expression, canceling a double negation. */
export function notNode(operand: SelectorNode): SelectorNode {
  if (operand.op === Op.not) return operand.operands[0];
  return createNode(Op.not, "", "", NO_VALUES, [operand], operand.depth);
}
