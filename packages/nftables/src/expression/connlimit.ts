import type { ExpressionCodec } from "./codec.ts";

/** Matches while the rule has at most `count` live connections, or more than `count` if `over` is set. */
export interface ConnlimitExpression {
  readonly name: "connlimit";
  readonly count: number;
  readonly over: boolean;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_connlimit_attributes, nft_connlimit_flags. */
const NFTA_CONNLIMIT = { COUNT: 1, FLAGS: 2 } as const;
const NFT_CONNLIMIT_F_INV = 1;

export const CONNLIMIT_CODEC: ExpressionCodec<ConnlimitExpression> = {
  attributes: NFTA_CONNLIMIT,
  write(writer, connlimit) {
    writer.attrU32be(NFTA_CONNLIMIT.COUNT, connlimit.count);
    writer.attrU32be(NFTA_CONNLIMIT.FLAGS, connlimit.over ? NFT_CONNLIMIT_F_INV : 0);
  },
  read: (attributes) => ({
    name: "connlimit",
    count: attributes.find(NFTA_CONNLIMIT.COUNT)?.u32be() ?? 0,
    over: ((attributes.find(NFTA_CONNLIMIT.FLAGS)?.u32be() ?? 0) & NFT_CONNLIMIT_F_INV) !== 0,
  }),
  key: (connlimit) => `connlimit${connlimit.over ? " over" : ""} ${connlimit.count}`,
};
