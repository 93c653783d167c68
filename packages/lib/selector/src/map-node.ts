import { unreachable } from "@bulrush/base";
import { andNode, compareLabel, hasLabel, labelInSet, notNode, Op, orNode, type SelectorNode } from "./node.ts";

/** Returns a syntax tree with `replace` applied to every node in post-order. Unchanged subtrees are shared. */
export function mapNode(node: SelectorNode, replace: (node: SelectorNode) => SelectorNode): SelectorNode {
  if (node.op !== Op.and && node.op !== Op.or && node.op !== Op.not) return replace(node);
  const operands = node.operands.map((operand) => mapNode(operand, replace));
  if (operands.every((operand, i) => operand === node.operands[i])) return replace(node);
  if (node.op === Op.and) return replace(andNode(operands));
  if (node.op === Op.or) return replace(orNode(operands));
  return replace(notNode(operands[0] as SelectorNode));
}

/**
 * Returns a syntax tree with `prefix` added to every label name. Throws SELECTOR_UNWRITABLE if a name becomes invalid.
 */
export function prefixNode(node: SelectorNode, prefix: string): SelectorNode {
  return mapNode(node, (current) => {
    switch (current.op) {
      case Op.has:
        return hasLabel(prefix + current.label);
      case Op.equal:
      case Op.notEqual:
      case Op.contains:
      case Op.startsWith:
      case Op.endsWith:
        return compareLabel(current.op, prefix + current.label, current.value);
      case Op.in:
      case Op.notIn:
        return labelInSet(current.op, prefix + current.label, current.values);
      case Op.all:
      case Op.global:
      case Op.and:
      case Op.or:
      case Op.not:
        return current;
      default:
        return unreachable(current);
    }
  });
}
