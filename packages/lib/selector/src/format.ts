import { unreachable } from "@bulrush/base";
import { Op, type SelectorNode } from "./node.ts";

const OPERATORS = {
  [Op.equal]: " == ",
  [Op.notEqual]: " != ",
  [Op.contains]: " contains ",
  [Op.startsWith]: " starts with ",
  [Op.endsWith]: " ends with ",
  [Op.in]: " in ",
  [Op.notIn]: " not in ",
};

function quote(value: string): string {
  return value.includes('"') ? `'${value}'` : `"${value}"`;
}

/**
 * Returns a selector's canonical text, with long operator spellings, sorted sets, parenthesized groups and single
 * spaces around binary operators. Parsing the result reproduces the same syntax tree.
 */
export function formatNode(node: SelectorNode): string {
  // The result is a long-lived map key. Use join() because concatenation creates V8 ropes that retain their parts.
  return partsOf(node).join("");
}

function partsOf(node: SelectorNode): string[] {
  switch (node.op) {
    case Op.all:
      return ["all()"];
    case Op.global:
      return ["global()"];
    case Op.has:
      return ["has(", node.label, ")"];
    case Op.equal:
    case Op.notEqual:
    case Op.contains:
    case Op.startsWith:
    case Op.endsWith:
      return [node.label, OPERATORS[node.op], quote(node.value)];
    case Op.in:
    case Op.notIn:
      return [node.label, OPERATORS[node.op], "{", Array.from(node.values, quote).join(", "), "}"];
    case Op.and:
    case Op.or:
      return ["(", node.operands.map(formatNode).join(node.op === Op.and ? " && " : " || "), ")"];
    case Op.not:
      return ["!", formatNode(node.operands[0])];
    default:
      return unreachable(node);
  }
}
