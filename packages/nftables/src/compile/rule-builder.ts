import { align4 } from "@bulrush/netlink";
import { maskAndXor } from "../expression/bitwise.ts";
import type { Expression } from "../expression/expression.ts";
import { META_KEY } from "../expression/meta.ts";
import { invalid } from "../invalid.ts";
import type { TableFamily } from "../state.ts";
import type { Literal, Operand } from "../statement.ts";
import { REG_1, registerAt } from "../wire/register.ts";
import type { AnonymousSet } from "./anonymous-set.ts";
import { type OperandShape, operandParts, operandShape } from "./operand-shape.ts";

/** The compiler state for one rule: the output so far and the protocols that the rule has already matched. */
export interface RuleBuilder {
  /** The IP protocol that the rule's iptables extension requires, if it has one. */
  xtProtocol?: number | undefined;
  readonly family: TableFamily;
  readonly expressions: Expression[];
  readonly sets: AnonymousSet[];
  l4proto: number | undefined;
  nfproto: number | undefined;
  etherType?: Literal;
}

/** Loads an operand starting at register 1, aligning each field of a concatenation to 4 bytes. */
export function loadOperand(builder: RuleBuilder, operand: Operand): void {
  const shapes = operandParts(operand).map(operandShape);
  for (const shape of shapes) requireProtocols(builder, shape);
  let word = 0;
  for (const shape of shapes) {
    const register = registerAt(word);
    const xor = shape.constant;
    builder.expressions.push(shape.load(register));
    if (xor !== undefined) builder.expressions.push(maskAndXor(register, new Uint8Array(4), xor));
    if (shape.mask !== undefined)
      builder.expressions.push(maskAndXor(register, shape.mask, new Uint8Array(shape.bytes)));
    word += align4(shape.bytes) / 4;
  }
}

/** Adds the implicit protocol matches that a header field requires, unless the rule already has them. */
function requireProtocols(builder: RuleBuilder, shape: OperandShape): void {
  if (shape.network !== undefined) requireNetwork(builder, shape.network);
  if (shape.transport !== undefined && builder.l4proto !== shape.transport) {
    if (builder.l4proto !== undefined)
      throw invalid("match: an earlier match conflicts with transport protocol", shape.transport);
    matchMeta(builder, META_KEY.l4proto, shape.transport);
    builder.l4proto = shape.transport;
  }
}

function requireNetwork(builder: RuleBuilder, network: 4 | 6): void {
  const nfproto = network === 4 ? 2 : 10;
  if (builder.family === "inet") {
    if (builder.nfproto === nfproto) return;
    if (builder.nfproto !== undefined) throw invalid("match: an earlier match conflicts with IP version", network);
    matchMeta(builder, META_KEY.nfproto, nfproto);
    builder.nfproto = nfproto;
  } else if (builder.family === "bridge") {
    if (builder.etherType !== (network === 4 ? "ip" : "ip6"))
      throw invalid("match: a bridge table requires a preceding ether type match for IP version", network);
  } else if ((builder.family === "ip" ? 4 : builder.family === "ip6" ? 6 : 0) !== network)
    throw invalid(`match: the ${builder.family} family does not support IP version`, network);
}

function matchMeta(builder: RuleBuilder, key: number, value: number): void {
  builder.expressions.push(
    { name: "meta", direction: "load", key, register: REG_1 },
    { name: "cmp", sreg: REG_1, op: "eq", data: Uint8Array.of(value) },
  );
}
