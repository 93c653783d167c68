import { evaluateNode, type LabelReader } from "./evaluate.ts";
import { formatNode } from "./format.ts";
import { Op, type SelectorNode } from "./node.ts";
import type { Selector } from "./selector.ts";

/** A term that prevents a selector from matching. */
export interface TermMismatch {
  /** Canonical text of the term, without the negations around it. */
  readonly term: string;
  /** The result that the selector requires of this term. The term evaluated to the opposite. */
  readonly expected: boolean;
  /** The label that the term reads; `undefined` for `all()` and `global()`. */
  readonly label: string | undefined;
  /** The label's value, or `undefined` if the label is missing. */
  readonly actual: string | undefined;
  /** A human-readable explanation, such as `a == "b" does not hold: a is "c"`. */
  readonly message: string;
}

/**
 * Returns the terms that prevent a selector from matching, in source order: the failing operands of an `&&` and all
 * operands of a failing `||`. Returns an empty array if the selector matches.
 */
export function explainMismatch(selector: Selector, labels: LabelReader): readonly TermMismatch[] {
  const out: TermMismatch[] = [];
  if (!evaluateNode(selector.root, labels)) collect(selector.root, true, labels, out);
  return out;
}

/** Appends the mismatching terms under `node` to `out`. The node must evaluate to the opposite of `expected`. */
function collect(node: SelectorNode, expected: boolean, labels: LabelReader, out: TermMismatch[]): void {
  if (node.op === Op.not) {
    collect(node.operands[0], !expected, labels, out);
    return;
  }
  if (node.op === Op.and || node.op === Op.or) {
    for (const operand of node.operands)
      if (evaluateNode(operand, labels) !== expected) collect(operand, expected, labels, out);
    return;
  }
  const term = formatNode(node);
  const label = ("label" in node && node.label) || undefined;
  const actual = label === undefined ? undefined : labels.get(label);
  const state = label === undefined ? "" : `: ${label} is ${actual === undefined ? "missing" : JSON.stringify(actual)}`;
  out.push({ term, expected, label, actual, message: `${term} ${expected ? "does not hold" : "holds"}${state}` });
}
