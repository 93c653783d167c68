import { unreachable } from "@bulrush/base";
import { Op, type SelectorNode } from "./node.ts";

/** A source of labels for selector evaluation, such as a `Map` or an object that also resolves inherited labels. */
export interface LabelReader {
  /** Returns a label's value, or `undefined` if it is missing. A label with an empty value is present. */
  get(name: string): string | undefined;
}

/**
 * Returns true if the labels satisfy the selector. A term on a missing label is false, except for `!=` and `not in`.
 * Does not allocate. The parser's nesting limit bounds the recursion depth.
 */
export function evaluateNode(node: SelectorNode, labels: LabelReader): boolean {
  switch (node.op) {
    case Op.all:
    case Op.global:
      return true;
    case Op.has:
      return labels.get(node.label) !== undefined;
    case Op.equal:
      return labels.get(node.label) === node.value;
    case Op.notEqual:
      return labels.get(node.label) !== node.value;
    case Op.contains:
      return labels.get(node.label)?.includes(node.value) === true;
    case Op.startsWith:
      return labels.get(node.label)?.startsWith(node.value) === true;
    case Op.endsWith:
      return labels.get(node.label)?.endsWith(node.value) === true;
    case Op.in: {
      const value = labels.get(node.label);
      return value !== undefined && node.values.has(value);
    }
    case Op.notIn: {
      const value = labels.get(node.label);
      return value === undefined || !node.values.has(value);
    }
    case Op.and: {
      const { operands } = node;
      for (let i = 0; i < operands.length; i++) if (!evaluateNode(operands[i] as SelectorNode, labels)) return false;
      return true;
    }
    case Op.or: {
      const { operands } = node;
      for (let i = 0; i < operands.length; i++) if (evaluateNode(operands[i] as SelectorNode, labels)) return true;
      return false;
    }
    case Op.not:
      return !evaluateNode(node.operands[0], labels);
    default:
      return unreachable(node);
  }
}
