import { readValue, writeValue } from "../wire/data-value.ts";
import { hex } from "../wire/bytes.ts";
import type { ExpressionCodec } from "./codec.ts";

/** Matches if the register's value is inside (`eq`) or outside (`neq`) an inclusive range. */
export interface RangeExpression {
  readonly name: "range";
  readonly sreg: number;
  readonly op: "eq" | "neq";
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_range_attributes, nft_range_ops. */
const NFTA_RANGE = { SREG: 1, OP: 2, FROM: 3, TO: 4 } as const;
const NFT_RANGE_NEQ = 1;

export const RANGE_CODEC: ExpressionCodec<RangeExpression> = {
  attributes: NFTA_RANGE,
  write(writer, range) {
    writer.attrU32be(NFTA_RANGE.SREG, range.sreg);
    writer.attrU32be(NFTA_RANGE.OP, range.op === "neq" ? NFT_RANGE_NEQ : 0);
    writeValue(writer, NFTA_RANGE.FROM, range.from);
    writeValue(writer, NFTA_RANGE.TO, range.to);
  },
  read: (attributes) => ({
    name: "range",
    sreg: attributes.find(NFTA_RANGE.SREG)?.u32be() ?? 0,
    op: attributes.find(NFTA_RANGE.OP)?.u32be() === NFT_RANGE_NEQ ? "neq" : "eq",
    from: readValue(attributes.find(NFTA_RANGE.FROM)),
    to: readValue(attributes.find(NFTA_RANGE.TO)),
  }),
  key: (range) => `range ${range.op} ${range.sreg} ${hex(range.from)} ${hex(range.to)}`,
};
