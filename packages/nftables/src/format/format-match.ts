import { anonymousIntervals, isSingle } from "../compile/anonymous-set.ts";
import { operandShape } from "../compile/operand-shape.ts";
import { CT_STATE, CT_STATUS, type Literal, type Operand, type Right, type Statement } from "../statement.ts";
import { formatLiteral, hex32, quoted } from "./format-literal.ts";

type Match = Extract<Statement, { kind: "match" }>;

/** nft's names of the bits of `ct state` and `ct status`, low bits first. */
const CT_BITS = { state: CT_STATE, status: CT_STATUS };

export function formatOperand(operand: Operand): string {
  switch (operand.kind) {
    case "payload":
      if (operand.field === "icmpv6 taddr") return "@th,64,128";
      return operand.field === "icmp type-code" ? "@th,0,16" : operand.field;
    case "meta":
      return operand.key === "iifname" || operand.key === "oifname" ? operand.key : `meta ${operand.key}`;
    case "ct":
      return `ct ${operand.key}`;
    case "raw": {
      const bytes = `@th,${operand.offset * 8},${operand.bytes * 8}`;
      return operand.mask === undefined ? bytes : `${bytes} & ${hex32(operand.mask)}`;
    }
    case "constant":
      return `meta mark & 0x00000000 | ${hex32(operand.value)}`;
    case "fib":
      return `fib ${operand.flags.join(" . ")} ${operand.result}`;
    case "concat":
      return operand.parts.map(formatOperand).join(" . ");
  }
}

export function formatMatch(match: Match): string {
  const left = formatOperand(match.left);
  const { right } = match;
  if (right.kind === "masked") return formatMasked(match.left, left, match.op, right);
  // Without an explicit ==, nft treats a bitmask value as "any of these bits is set".
  const isBits = match.left.kind === "ct" && (match.left.key === "state" || match.left.key === "status");
  const operator = match.op === "!=" ? " !=" : isBits && right.kind === "value" ? " ==" : "";
  return `${left}${operator} ${formatRight(match.left, right)}`;
}

function formatRight(operand: Operand, right: Exclude<Right, { kind: "masked" }>): string {
  switch (right.kind) {
    case "value":
      return formatLiteral(operand, right.value);
    case "cidr":
      return right.cidr.replace(right.cidr.includes(":") ? /\/128$/ : /\/32$/, "");
    case "prefix":
      return quoted(`${right.prefix}*`);
    case "range":
      return `${right.first}-${right.last}`;
    case "set":
      return `@${right.name}`;
    case "anonymous":
      return formatAnonymous(operand, right.elements);
  }
}

function formatMasked(
  operand: Operand,
  left: string,
  op: "==" | "!=",
  right: { readonly mask: number; readonly value: number },
): string {
  if (operand.kind === "ct" && (operand.key === "state" || operand.key === "status") && right.value === 0) {
    const names = bitNames(CT_BITS[operand.key], right.mask);
    if (op === "!=" && names !== undefined) return `${left} ${names.join(",")}`;
    return `${left} & ${names?.length === 1 ? names[0] : `0x${right.mask.toString(16)}`} ${op} 0`;
  }
  return `${left} & ${hex32(right.mask)} ${op} ${hex32(right.value)}`;
}

/** Returns the names of the bits in `mask`, or `undefined` if the mask is empty or has an unnamed bit. */
function bitNames(bits: Readonly<Record<string, number>>, mask: number): string[] | undefined {
  const found: string[] = [];
  let rest = mask;
  for (const [name, bit] of Object.entries(bits))
    if ((rest & bit) !== 0) {
      found.push(name);
      rest &= ~bit;
    }
  return rest === 0 && found.length > 0 ? found : undefined;
}

/** Formats an anonymous set with its elements sorted and merged, as they are programmed in the kernel. */
function formatAnonymous(operand: Operand, elements: Extract<Right, { kind: "anonymous" }>["elements"]): string {
  if (operand.kind === "concat") return "{ }";
  const shape = operandShape(operand);
  // Values are sorted by their encoded bytes but printed in their original form.
  const literals = elements.filter((element): element is Literal => typeof element !== "object");
  const textOf = (bytes: Uint8Array): string => {
    const literal = literals.find((value) => Buffer.compare(shape.encode(value), bytes) === 0);
    return formatLiteral(operand, literal ?? bytes.reduce((sum, byte) => sum * 256 + byte, 0));
  };
  const texts = anonymousIntervals(shape, elements).map((interval) =>
    isSingle(interval) ? textOf(interval.first) : `${textOf(interval.first)}-${textOf(interval.last)}`,
  );
  return texts.length === 1 ? (texts[0] ?? "") : `{ ${texts.join(", ")} }`;
}
