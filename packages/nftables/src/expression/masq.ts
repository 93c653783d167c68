import type { ExpressionCodec } from "./codec.ts";

/** Rewrites the connection's source address to an address of the outgoing interface. */
export interface MasqExpression {
  readonly name: "masq";
  /** NF_NAT_RANGE_* flags, such as fully-random (0x10), excluding the flags implied by the port range. */
  readonly flags: number;
  /** The register that holds the first port of the range, or 0 if the kernel chooses the port. */
  readonly firstPortRegister: number;
  readonly lastPortRegister: number;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_masq_attributes. */
const NFTA_MASQ = { FLAGS: 1, PROTO_MIN: 2, PROTO_MAX: 3 } as const;
/** NF_NAT_RANGE_ flags, linux/netfilter/nf_nat.h */
const MAP_IPS = 1;
const PROTO_SPECIFIED = 2;
/** The flags that the kernel sets by itself. */
export const NAT_IMPLIED: number = MAP_IPS | PROTO_SPECIFIED;
export const NAT_FULLY_RANDOM = 0x10;

export const MASQ_CODEC: ExpressionCodec<MasqExpression> = {
  attributes: NFTA_MASQ,
  write(writer, masq) {
    const ports = masq.firstPortRegister !== 0;
    const flags = masq.flags | (ports ? PROTO_SPECIFIED : 0);
    if (flags !== 0) writer.attrU32be(NFTA_MASQ.FLAGS, flags);
    if (!ports) return;
    writer.attrU32be(NFTA_MASQ.PROTO_MIN, masq.firstPortRegister);
    writer.attrU32be(NFTA_MASQ.PROTO_MAX, masq.lastPortRegister);
  },
  read: (attributes) => ({
    name: "masq",
    flags: (attributes.find(NFTA_MASQ.FLAGS)?.u32be() ?? 0) & ~NAT_IMPLIED,
    firstPortRegister: attributes.find(NFTA_MASQ.PROTO_MIN)?.u32be() ?? 0,
    lastPortRegister: attributes.find(NFTA_MASQ.PROTO_MAX)?.u32be() ?? 0,
  }),
  key(masq) {
    const ports = masq.firstPortRegister === 0 ? "" : ` ports ${masq.firstPortRegister} ${masq.lastPortRegister}`;
    return `masq ${masq.flags}${ports}`;
  },
};
