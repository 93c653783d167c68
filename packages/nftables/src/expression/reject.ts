import type { ExpressionCodec } from "./codec.ts";

/** Drops the packet and replies with an ICMP error or a TCP reset. */
export interface RejectExpression {
  readonly name: "reject";
  /** The reply type. `icmp` uses the codes of the table's family (ip or ip6); `icmpx` uses the generic inet codes. */
  readonly type: RejectType;
  /** The ICMP code, or 0 for a TCP reset. */
  readonly code: number;
}

type RejectType = "icmp" | "tcp-reset" | "icmpx";
/** Names for the kernel's `enum nft_reject_types`, indexed by value. */
const TYPES: readonly RejectType[] = ["icmp", "tcp-reset", "icmpx"];
/** Constants from linux/netfilter/nf_tables.h: enum nft_reject_attributes. */
const NFTA_REJECT = { TYPE: 1, CODE: 2 } as const;

export const REJECT_CODEC: ExpressionCodec<RejectExpression> = {
  attributes: NFTA_REJECT,
  write(writer, reject) {
    writer.attrU32be(NFTA_REJECT.TYPE, TYPES.indexOf(reject.type));
    writer.attrU8(NFTA_REJECT.CODE, reject.code);
  },
  read: (attributes) => ({
    name: "reject",
    type: TYPES[attributes.find(NFTA_REJECT.TYPE)?.u32be() ?? 0] ?? "icmp",
    code: attributes.find(NFTA_REJECT.CODE)?.u8() ?? 0,
  }),
  key: (reject) => `reject ${reject.type} ${reject.code}`,
};
