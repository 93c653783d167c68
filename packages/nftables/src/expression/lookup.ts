import { REG_VERDICT } from "../wire/register.ts";
import type { ExpressionCodec } from "./codec.ts";

/** Tests whether a register's value is in a set. For a verdict map, applies the verdict of the matching element. */
export interface LookupExpression {
  readonly name: "lookup";
  readonly sreg: number;
  /** The set name. An anonymous set is written as the template "__set%d" and read back with its generated name. */
  readonly set: string;
  /** The ID of an anonymous set created earlier in the same batch. */
  readonly setId?: number;
  /** Whether the set is a verdict map. */
  readonly map: boolean;
  readonly inverted: boolean;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_lookup_attributes, nft_lookup_flags. */
const NFTA_LOOKUP = { SET: 1, SREG: 2, DREG: 3, FLAGS: 5 } as const;
/** Only written: the kernel never lists a set ID. */
const NFTA_LOOKUP_SET_ID = 4;
const NFT_LOOKUP_F_INV = 1;

export const LOOKUP_CODEC: ExpressionCodec<LookupExpression> = {
  attributes: NFTA_LOOKUP,
  write(writer, lookup) {
    writer.attrString(NFTA_LOOKUP.SET, lookup.set);
    writer.attrU32be(NFTA_LOOKUP.SREG, lookup.sreg);
    if (lookup.map) writer.attrU32be(NFTA_LOOKUP.DREG, REG_VERDICT);
    if (lookup.setId !== undefined) writer.attrU32be(NFTA_LOOKUP_SET_ID, lookup.setId);
    if (lookup.inverted) writer.attrU32be(NFTA_LOOKUP.FLAGS, NFT_LOOKUP_F_INV);
  },
  read: (attributes) => ({
    name: "lookup",
    sreg: attributes.find(NFTA_LOOKUP.SREG)?.u32be() ?? 0,
    set: attributes.find(NFTA_LOOKUP.SET)?.string() ?? "",
    map: attributes.find(NFTA_LOOKUP.DREG) !== undefined,
    inverted: ((attributes.find(NFTA_LOOKUP.FLAGS)?.u32be() ?? 0) & NFT_LOOKUP_F_INV) !== 0,
  }),
  key: (lookup, setText) =>
    `lookup ${lookup.sreg} ${setText(lookup)}${lookup.map ? " map" : ""}${lookup.inverted ? " inverted" : ""}`,
};
