import { unreachable } from "@bulrush/base";
import { addressBytes, maskCidr, parseCidr } from "@bulrush/ip";
import { maskAndXor } from "../expression/bitwise.ts";
import { invalid } from "../invalid.ts";
import type { Operand, Statement } from "../statement.ts";
import { bigEndian, littleEndian } from "../wire/bytes.ts";
import { REG_1 } from "../wire/register.ts";
import { anonymousIntervals, anonymousSet, isSingle } from "./anonymous-set.ts";
import { loadOperand, type RuleBuilder } from "./rule-builder.ts";
import { type OperandShape, operandShape } from "./operand-shape.ts";

type Match = Extract<Statement, { kind: "match" }>;
type SingleOperand = Exclude<Operand, { kind: "concat" }>;

export const ANONYMOUS_SET_NAME = "__set%d";

/** Compiles a match into expressions that load the operand into register 1 and compare it. */
export function compileMatch(builder: RuleBuilder, match: Match): void {
  const { left, right, op } = match;
  if (right.kind === "set") {
    loadOperand(builder, left);
    builder.expressions.push({ name: "lookup", sreg: REG_1, set: right.name, map: false, inverted: op === "!=" });
    return;
  }
  if (left.kind === "concat") throw invalid("match: a concatenation requires a named set, but got", right.kind);
  const negated = op === "!=";
  switch (right.kind) {
    case "value":
      compileValue(builder, left, right.value, negated);
      return;
    case "cidr":
      compileCidr(builder, left, right.cidr, negated);
      return;
    case "prefix":
      compilePrefix(builder, left, right.prefix, negated);
      return;
    case "masked":
      compileMasked(builder, left, right, negated);
      return;
    case "range": {
      const shape = loadSingle(builder, left);
      if (shape.order !== "big") throw invalid("range on a host-byte-order field, starting at", right.first);
      const first = shape.encode(right.first);
      const last = shape.encode(right.last);
      if (right.first > right.last) throw invalid("range", `${right.first}-${right.last}`);
      compareRange(builder, first, last, negated);
      return;
    }
    case "anonymous":
      compileAnonymous(builder, left, right.elements, negated);
      return;
    default:
      unreachable(right);
  }
}

function loadSingle(builder: RuleBuilder, left: SingleOperand): OperandShape {
  loadOperand(builder, left);
  return operandShape(left);
}

function compare(builder: RuleBuilder, data: Uint8Array, negated: boolean): void {
  builder.expressions.push({ name: "cmp", sreg: REG_1, op: negated ? "neq" : "eq", data });
}

function compareRange(builder: RuleBuilder, first: Uint8Array, last: Uint8Array, negated: boolean): void {
  if (negated) builder.expressions.push({ name: "range", sreg: REG_1, op: "neq", from: first, to: last });
  else
    builder.expressions.push(
      { name: "cmp", sreg: REG_1, op: "gte", data: first },
      { name: "cmp", sreg: REG_1, op: "lte", data: last },
    );
}

function compileValue(builder: RuleBuilder, left: SingleOperand, value: string | number, negated: boolean): void {
  const data = loadSingle(builder, left).encode(value);
  compare(builder, data, negated);
  if (!negated) recordProtocol(builder, left, data[0] ?? 0);
  if (!negated && left.kind === "payload" && left.field === "ether type") builder.etherType = value;
}

/** Records a matched protocol, so that later statements in the rule do not add an implicit protocol match. */
function recordProtocol(builder: RuleBuilder, left: SingleOperand, value: number): void {
  if (left.kind !== "meta") return;
  if (left.key === "l4proto") builder.l4proto = value;
  else if (left.key === "nfproto") builder.nfproto = value;
}

/** Compiles a CIDR match. A byte-aligned prefix compares only its own bytes; other lengths, including /0, use a mask. */
function compileCidr(builder: RuleBuilder, left: SingleOperand, text: string, negated: boolean): void {
  const cidr = parseCidr(text);
  if (cidr === undefined) throw invalid("CIDR", text);
  const shape = operandShape(left);
  const address = addressBytes(maskCidr(cidr));
  if (shape.bytes !== address.length || shape.order !== "big")
    throw invalid("match: the operand is not an address in the same family as CIDR", text);
  loadOperand(builder, left);
  const wholeBytes = cidr.prefixLength / 8;
  if (cidr.prefixLength > 0 && Number.isInteger(wholeBytes)) {
    const load = builder.expressions.at(-1);
    if (load?.name === "payload") builder.expressions.splice(-1, 1, { ...load, length: wholeBytes });
    compare(builder, address.subarray(0, wholeBytes), negated);
    return;
  }
  const bits = new Uint8Array(address.length);
  for (let i = 0; i < cidr.prefixLength; i++) bits[i >>> 3] = (bits[i >>> 3] ?? 0) | (0x80 >>> (i & 7));
  builder.expressions.push(maskAndXor(REG_1, bits));
  compare(builder, address, negated);
}

function compilePrefix(builder: RuleBuilder, left: SingleOperand, prefix: string, negated: boolean): void {
  const shape = loadSingle(builder, left);
  const bytes = Buffer.from(prefix, "utf8");
  if (shape.bytes !== 16 || shape.order !== "host" || bytes.length === 0 || bytes.length > 15)
    throw invalid("interface prefix", prefix);
  compare(builder, Uint8Array.from(bytes), negated);
}

function compileMasked(
  builder: RuleBuilder,
  left: SingleOperand,
  right: { readonly mask: number; readonly value: number },
  negated: boolean,
): void {
  const shape = loadSingle(builder, left);
  const encode = (value: number): Uint8Array =>
    shape.order === "big" ? bigEndian(value >>> 0, shape.bytes) : littleEndian(value >>> 0, shape.bytes);
  if (shape.bytes > 4 || (shape.bytes < 4 && right.mask >>> (shape.bytes * 8) !== 0))
    throw invalid("mask", `0x${right.mask.toString(16)}`);
  builder.expressions.push(maskAndXor(REG_1, encode(right.mask)));
  compare(builder, encode(right.value), negated);
}

function compileAnonymous(
  builder: RuleBuilder,
  left: SingleOperand,
  elements: Extract<Match["right"], { kind: "anonymous" }>["elements"],
  negated: boolean,
): void {
  const shape = loadSingle(builder, left);
  const intervals = anonymousIntervals(shape, elements);
  const [only] = intervals;
  // A set with a single element compiles to a plain comparison, as in nft.
  if (intervals.length === 1 && only !== undefined) {
    if (!isSingle(only)) compareRange(builder, only.first, only.last, negated);
    else {
      compare(builder, only.first, negated);
      if (!negated) recordProtocol(builder, left, only.first[0] ?? 0);
    }
    return;
  }
  const setId = builder.sets.push(anonymousSet(shape, intervals)) - 1;
  builder.expressions.push({
    name: "lookup",
    sreg: REG_1,
    set: ANONYMOUS_SET_NAME,
    setId,
    map: false,
    inverted: negated,
  });
}
