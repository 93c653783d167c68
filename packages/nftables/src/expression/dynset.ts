import type { ExpressionCodec } from "./codec.ts";

/** Changes a set from the packet path, with a register's value as the element. */
export interface DynsetExpression {
  readonly name: "dynset";
  readonly sreg: number;
  readonly set: string;
  /** The operation, from {@link DYNSET_OP}. */
  readonly op: number;
  /** The element's lifetime, or 0 for the set's default. */
  readonly timeoutMs: number;
  readonly flags: number;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_dynset_ops, nft_dynset_attributes. */
export const DYNSET_OP = { update: 1, delete: 2 } as const;
const NFTA_DYNSET = { SET_NAME: 1, OP: 3, SREG_KEY: 4, TIMEOUT: 6, PAD: 8, FLAGS: 9 } as const;

export const DYNSET_CODEC: ExpressionCodec<DynsetExpression> = {
  attributes: NFTA_DYNSET,
  write(writer, dynset) {
    writer.attrString(NFTA_DYNSET.SET_NAME, dynset.set);
    writer.attrU32be(NFTA_DYNSET.OP, dynset.op);
    writer.attrU32be(NFTA_DYNSET.SREG_KEY, dynset.sreg);
    if (dynset.timeoutMs > 0) writer.attrU64be(NFTA_DYNSET.TIMEOUT, dynset.timeoutMs);
  },
  read: (attributes) => ({
    name: "dynset",
    sreg: attributes.find(NFTA_DYNSET.SREG_KEY)?.u32be() ?? 0,
    set: attributes.find(NFTA_DYNSET.SET_NAME)?.string() ?? "",
    op: attributes.find(NFTA_DYNSET.OP)?.u32be() ?? 0,
    timeoutMs: Number(attributes.find(NFTA_DYNSET.TIMEOUT)?.u64be() ?? 0),
    flags: attributes.find(NFTA_DYNSET.FLAGS)?.u32be() ?? 0,
  }),
  key: ({ flags, op, set, sreg, timeoutMs }) => `dynset ${op} ${sreg} @${set} ${timeoutMs} flags ${flags}`,
};
