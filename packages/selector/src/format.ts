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

function writeGroup(operands: readonly SelectorNode[], joiner: string, out: string[]): void {
  out.push("(");
  for (const [index, operand] of operands.entries()) {
    if (index > 0) out.push(joiner);
    writeNode(operand, out);
  }
  out.push(")");
}

/**
 * Returns a selector's canonical text, with long operator spellings, sorted sets, parenthesized groups and single
 * spaces around binary operators. Parsing the result reproduces the same syntax tree.
 */
export function formatNode(node: SelectorNode): string {
  // The result is a long-lived map key. Use join() because concatenation creates V8 ropes that retain their parts.
  const out: string[] = [];
  writeNode(node, out);
  return out.join("");
}

function writeNode(node: SelectorNode, out: string[]): void {
  switch (node.op) {
    case Op.all:
      out.push("all()");
      return;
    case Op.global:
      out.push("global()");
      return;
    case Op.has:
      out.push("has(", node.label, ")");
      return;
    case Op.equal:
    case Op.notEqual:
    case Op.contains:
    case Op.startsWith:
    case Op.endsWith:
      out.push(node.label, OPERATORS[node.op], quote(node.value));
      return;
    case Op.in:
    case Op.notIn:
      out.push(node.label, OPERATORS[node.op], "{", Array.from(node.values, quote).join(", "), "}");
      return;
    case Op.and:
      return writeGroup(node.operands, " && ", out);
    case Op.or:
      return writeGroup(node.operands, " || ", out);
    case Op.not:
      out.push("!");
      return writeNode(node.operands[0], out);
    default:
      return unreachable(node);
  }
}
