import { readValue, writeValue } from "../wire/data-value.ts";
import { hex } from "../wire/bytes.ts";
import type { ExpressionCodec } from "./codec.ts";

/** Computes `dreg = (sreg & mask) ^ xor` over the length of the mask. */
export interface BitwiseExpression {
  readonly name: "bitwise";
  readonly sreg: number;
  readonly dreg: number;
  readonly mask: Uint8Array;
  readonly xor: Uint8Array;
  /** The operation from enum nft_bitwise_ops. Bulrush writes only 0 (mask and XOR); other programs may use shifts. */
  readonly op: number;
}

/** Returns the expression that changes a register in place. Without `xor`, it only clears the bits outside `mask`. */
export function maskAndXor(
  register: number,
  mask: Uint8Array,
  xor: Uint8Array = new Uint8Array(mask.length),
): BitwiseExpression {
  return { name: "bitwise", sreg: register, dreg: register, mask, xor, op: 0 };
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_bitwise_attributes. */
const NFTA_BITWISE = { SREG: 1, DREG: 2, LEN: 3, MASK: 4, XOR: 5, OP: 6 } as const;

export const BITWISE_CODEC: ExpressionCodec<BitwiseExpression> = {
  attributes: NFTA_BITWISE,
  write(writer, bitwise) {
    writer.attrU32be(NFTA_BITWISE.SREG, bitwise.sreg);
    writer.attrU32be(NFTA_BITWISE.DREG, bitwise.dreg);
    writer.attrU32be(NFTA_BITWISE.LEN, bitwise.mask.length);
    writeValue(writer, NFTA_BITWISE.MASK, bitwise.mask);
    writeValue(writer, NFTA_BITWISE.XOR, bitwise.xor);
  },
  read: (attributes) => ({
    name: "bitwise",
    sreg: attributes.find(NFTA_BITWISE.SREG)?.u32be() ?? 0,
    dreg: attributes.find(NFTA_BITWISE.DREG)?.u32be() ?? 0,
    mask: readValue(attributes.find(NFTA_BITWISE.MASK)),
    xor: readValue(attributes.find(NFTA_BITWISE.XOR)),
    op: attributes.find(NFTA_BITWISE.OP)?.u32be() ?? 0,
  }),
  key(bitwise) {
    const op = bitwise.op === 0 ? "" : ` op ${bitwise.op}`;
    return `bitwise ${bitwise.sreg} ${bitwise.dreg} ${hex(bitwise.mask)} ${hex(bitwise.xor)}${op}`;
  },
};
