import { readValue, writeValue } from "../wire/data-value.ts";
import { hex } from "../wire/bytes.ts";
import type { ExpressionCodec } from "./codec.ts";

/** Matches if `register op data` is true, comparing `data.length` bytes lexicographically. */
export interface CmpExpression {
  readonly name: "cmp";
  readonly sreg: number;
  readonly op: CmpOp;
  readonly data: Uint8Array;
}

type CmpOp = "eq" | "neq" | "lt" | "lte" | "gt" | "gte";

/** Names for the kernel's `enum nft_cmp_ops`, indexed by value. */
const OPS: readonly CmpOp[] = ["eq", "neq", "lt", "lte", "gt", "gte"];
/** Constants from linux/netfilter/nf_tables.h: enum nft_cmp_attributes. */
const NFTA_CMP = { SREG: 1, OP: 2, DATA: 3 } as const;

export const CMP_CODEC: ExpressionCodec<CmpExpression> = {
  attributes: NFTA_CMP,
  write(writer, cmp) {
    writer.attrU32be(NFTA_CMP.SREG, cmp.sreg);
    writer.attrU32be(NFTA_CMP.OP, OPS.indexOf(cmp.op));
    writeValue(writer, NFTA_CMP.DATA, cmp.data);
  },
  read: (attributes) => ({
    name: "cmp",
    sreg: attributes.find(NFTA_CMP.SREG)?.u32be() ?? 0,
    op: OPS[attributes.find(NFTA_CMP.OP)?.u32be() ?? 0] ?? "eq",
    data: readValue(attributes.find(NFTA_CMP.DATA)),
  }),
  key: (cmp) => `cmp ${cmp.op} ${cmp.sreg} ${hex(cmp.data)}`,
};
