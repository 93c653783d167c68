import type { ExpressionCodec } from "./codec.ts";

/** Matches while traffic is under the rate limit, or above the limit if `over` is set. */
export interface LimitExpression {
  readonly name: "limit";
  readonly rate: number;
  /** The length of the rate's time unit in seconds. */
  readonly unitSeconds: number;
  readonly burst: number;
  readonly over: boolean;
  /** Whether the rate counts bytes instead of packets. Bulrush writes only packet limits. */
  readonly bytes: boolean;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_limit_attributes, nft_limit_type, nft_limit_flags. */
const NFTA_LIMIT = { RATE: 1, UNIT: 2, BURST: 3, TYPE: 4, FLAGS: 5, PAD: 6 } as const;
const NFT_LIMIT_PKT_BYTES = 1;
const NFT_LIMIT_F_INV = 1;

export const LIMIT_CODEC: ExpressionCodec<LimitExpression> = {
  attributes: NFTA_LIMIT,
  write(writer, limit) {
    writer.attrU64be(NFTA_LIMIT.RATE, limit.rate);
    writer.attrU64be(NFTA_LIMIT.UNIT, limit.unitSeconds);
    writer.attrU32be(NFTA_LIMIT.BURST, limit.burst);
    writer.attrU32be(NFTA_LIMIT.TYPE, limit.bytes ? NFT_LIMIT_PKT_BYTES : 0);
    writer.attrU32be(NFTA_LIMIT.FLAGS, limit.over ? NFT_LIMIT_F_INV : 0);
  },
  read: (attributes) => ({
    name: "limit",
    rate: Number(attributes.find(NFTA_LIMIT.RATE)?.u64be() ?? 0),
    unitSeconds: Number(attributes.find(NFTA_LIMIT.UNIT)?.u64be() ?? 0),
    burst: attributes.find(NFTA_LIMIT.BURST)?.u32be() ?? 0,
    over: ((attributes.find(NFTA_LIMIT.FLAGS)?.u32be() ?? 0) & NFT_LIMIT_F_INV) !== 0,
    bytes: attributes.find(NFTA_LIMIT.TYPE)?.u32be() === NFT_LIMIT_PKT_BYTES,
  }),
  key(limit) {
    const unit = limit.bytes ? " bytes" : "";
    return `limit${limit.over ? " over" : ""} ${limit.rate}/${limit.unitSeconds} burst ${limit.burst}${unit}`;
  },
};
