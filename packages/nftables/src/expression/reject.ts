import type { AttributeReader, MessageWriter } from "@bulrush/netlink";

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

export function writeReject(writer: MessageWriter, reject: RejectExpression): void {
  writer.attrU32be(NFTA_REJECT.TYPE, TYPES.indexOf(reject.type));
  writer.attrU8(NFTA_REJECT.CODE, reject.code);
}

export function readReject(attributes: AttributeReader): RejectExpression {
  let type: RejectType = "icmp";
  let code = 0;
  while (attributes.next()) {
    if (attributes.type === NFTA_REJECT.TYPE) type = TYPES[attributes.u32be()] ?? "icmp";
    else if (attributes.type === NFTA_REJECT.CODE) code = attributes.u8();
  }
  return { name: "reject", type, code };
}

export function rejectKey(reject: RejectExpression): string {
  return `reject ${reject.type} ${reject.code}`;
}
