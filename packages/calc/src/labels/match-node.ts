import { pushAll, unreachable } from "@bulrush/base";
import { Op, type SelectorNode } from "@bulrush/selector";
import { internLabel, type LabelKey, type LabelSet, lookupLabel } from "./label-set.ts";

/**
 * Maximum number of values in an `in` or `not in` term that are scanned linearly. Hashing a string costs as much as
 * several comparisons.
 */
const MAX_LISTED = 8;

/**
 * A compiled selector node with interned labels. All nodes have the same object shape, so that property
 * reads in the evaluator stay monomorphic.
 */
export class MatchNode {
  readonly op: Op;
  readonly key: LabelKey;
  readonly value: string;
  /** The values of an `in` or `not in` term, if there are at most MAX_LISTED. */
  readonly valueList: readonly string[];
  /** The values of an `in` or `not in` term, if there are more than MAX_LISTED. */
  readonly valueSet: ReadonlySet<string> | undefined;
  readonly operands: readonly MatchNode[];

  constructor(op: Op, key: LabelKey, value: string, values: ReadonlySet<string>, operands: readonly MatchNode[]) {
    this.op = op;
    this.key = key;
    this.value = value;
    this.valueList = values.size === 0 || values.size > MAX_LISTED ? EMPTY_VALUE_LIST : [...values];
    this.valueSet = values.size > MAX_LISTED ? values : undefined;
    this.operands = operands;
  }
}

const EMPTY_VALUE_LIST: readonly string[] = [];
const NO_VALUES: ReadonlySet<string> = new Set();
const NO_OPERANDS: readonly MatchNode[] = [];

/** Compiles a selector syntax tree for use with {@link matches}. */
export function compileSelector(node: SelectorNode): MatchNode {
  switch (node.op) {
    case Op.all:
    case Op.global:
      return new MatchNode(node.op, "", "", NO_VALUES, NO_OPERANDS);
    case Op.has:
      return new MatchNode(node.op, internLabel(node.label), "", NO_VALUES, NO_OPERANDS);
    case Op.equal:
    case Op.notEqual:
    case Op.contains:
    case Op.startsWith:
    case Op.endsWith:
      return new MatchNode(node.op, internLabel(node.label), internLabel(node.value), NO_VALUES, NO_OPERANDS);
    case Op.in:
    case Op.notIn:
      return new MatchNode(node.op, internLabel(node.label), "", node.values, NO_OPERANDS);
    case Op.and:
    case Op.or:
    case Op.not: {
      const operands: MatchNode[] = [];
      for (const operand of node.operands) {
        const compiled = compileSelector(operand);
        // Flatten nested groups with the same operator, which are common in translated policies.
        if (compiled.op === node.op && node.op !== Op.not) pushAll(operands, compiled.operands);
        else operands.push(compiled);
      }
      // Copy the array to release its spare capacity.
      return new MatchNode(node.op, "", "", NO_VALUES, operands.slice());
    }
    default:
      return unreachable(node);
  }
}

/** An object with its own labels and labels inherited from profiles. */
export interface Labeled {
  readonly labels: LabelSet;
  readonly parents: readonly { readonly labels: LabelSet }[];
}

/** Returns the item's own value for a label, or else the value from the first profile that has the label. */
function effectiveLabel(item: Labeled, key: LabelKey): string | undefined {
  const { parents } = item;
  let value = lookupLabel(item.labels, key);
  for (let p = 0; value === undefined && p < parents.length; p++)
    value = lookupLabel((parents[p] as { readonly labels: LabelSet }).labels, key);
  return value;
}

function hasValue(node: MatchNode, value: string): boolean {
  const { valueList, valueSet } = node;
  if (valueSet !== undefined) return valueSet.has(value);
  for (let i = 0; i < valueList.length; i++) if (valueList[i] === value) return true;
  return false;
}

/**
 * Evaluates a leaf node: a label condition or a constant. This is separate from the recursive `matches` so that V8 can
 * inline it. Relies on leaf operators preceding group operators in {@link Op}.
 */
function matchesTerm(node: MatchNode, item: Labeled): boolean {
  const { op } = node;
  if (op <= Op.global) return true;
  const value = effectiveLabel(item, node.key);
  if (value === undefined) return op === Op.notEqual || op === Op.notIn;
  switch (op) {
    case Op.has:
      return true;
    case Op.equal:
      return value === node.value;
    case Op.in:
      return hasValue(node, value);
    case Op.notEqual:
      return value !== node.value;
    case Op.notIn:
      return !hasValue(node, value);
    case Op.contains:
      return value.includes(node.value);
    case Op.startsWith:
      return value.startsWith(node.value);
    case Op.endsWith:
      return value.endsWith(node.value);
    default:
      return unreachable(op as never);
  }
}

/** Returns true if the labels of `item` satisfy the selector. Does not allocate. */
export function matches(node: MatchNode, item: Labeled): boolean {
  const { op, operands } = node;
  if (op < Op.and) return matchesTerm(node, item);
  if (op === Op.not) return !matches(operands[0] as MatchNode, item);
  const shortCircuitResult = op === Op.or;
  for (let i = 0; i < operands.length; i++) {
    const operand = operands[i] as MatchNode;
    if ((operand.op < Op.and ? matchesTerm(operand, item) : matches(operand, item)) === shortCircuitResult)
      return shortCircuitResult;
  }
  return !shortCircuitResult;
}
