import type { ExpressionCodec } from "./codec.ts";

/** Looks up the packet's source or destination address in the routing table. */
export interface FibExpression {
  readonly name: "fib";
  readonly dreg: number;
  /** The lookup result to load, from {@link FIB_RESULT}. */
  readonly result: number;
  /** The packet fields to use in the route lookup, as a bitmask of {@link FIB_FLAG}. */
  readonly flags: number;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_fib_result. */
export const FIB_RESULT = { oif: 1, type: 3 } as const;
/** Constants from linux/netfilter/nf_tables.h: enum nft_fib_flags. */
export const FIB_FLAG = { saddr: 1, daddr: 2, mark: 4, iif: 8, oif: 16 } as const;

/** Constants from linux/netfilter/nf_tables.h: enum nft_fib_attributes. */
const NFTA_FIB = { DREG: 1, RESULT: 2, FLAGS: 3 } as const;

export const FIB_CODEC: ExpressionCodec<FibExpression> = {
  attributes: NFTA_FIB,
  write(writer, fib) {
    writer.attrU32be(NFTA_FIB.DREG, fib.dreg);
    writer.attrU32be(NFTA_FIB.RESULT, fib.result);
    writer.attrU32be(NFTA_FIB.FLAGS, fib.flags);
  },
  read: (attributes) => ({
    name: "fib",
    dreg: attributes.find(NFTA_FIB.DREG)?.u32be() ?? 0,
    result: attributes.find(NFTA_FIB.RESULT)?.u32be() ?? 0,
    flags: attributes.find(NFTA_FIB.FLAGS)?.u32be() ?? 0,
  }),
  key: (fib) => `fib ${fib.dreg} ${fib.result} ${fib.flags}`,
};
