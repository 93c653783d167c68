import { FAMILY_NUMBER } from "../wire/message-type.ts";
import type { ExpressionCodec } from "./codec.ts";
import { NAT_IMPLIED } from "./masq.ts";

/** Applies SNAT or DNAT, using addresses and ports held in registers. */
export interface NatExpression {
  readonly name: "nat";
  readonly type: "snat" | "dnat";
  readonly family: 4 | 6;
  /** The register that holds the first address of the NAT range. */
  readonly firstAddressRegister: number;
  readonly lastAddressRegister: number;
  /** The register that holds the first port of the NAT range, or 0 if no ports are specified. */
  readonly firstPortRegister: number;
  readonly lastPortRegister: number;
  /** NF_NAT_RANGE_* flags, excluding the flags implied by the address and ports. Bulrush always uses 0. */
  readonly flags: number;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_nat_attributes. */
const NFTA_NAT = { TYPE: 1, FAMILY: 2, ADDR_MIN: 3, ADDR_MAX: 4, PROTO_MIN: 5, PROTO_MAX: 6, FLAGS: 7 } as const;
const NFT_NAT_DNAT = 1;

export const NAT_CODEC: ExpressionCodec<NatExpression> = {
  attributes: NFTA_NAT,
  write(writer, nat) {
    writer.attrU32be(NFTA_NAT.TYPE, nat.type === "dnat" ? NFT_NAT_DNAT : 0);
    writer.attrU32be(NFTA_NAT.FAMILY, nat.family === 4 ? FAMILY_NUMBER.ip : FAMILY_NUMBER.ip6);
    writer.attrU32be(NFTA_NAT.ADDR_MIN, nat.firstAddressRegister);
    writer.attrU32be(NFTA_NAT.ADDR_MAX, nat.lastAddressRegister);
    if (nat.firstPortRegister === 0) return;
    writer.attrU32be(NFTA_NAT.PROTO_MIN, nat.firstPortRegister);
    writer.attrU32be(NFTA_NAT.PROTO_MAX, nat.lastPortRegister);
  },
  read: (attributes) => ({
    name: "nat",
    type: attributes.find(NFTA_NAT.TYPE)?.u32be() === NFT_NAT_DNAT ? "dnat" : "snat",
    family: attributes.find(NFTA_NAT.FAMILY)?.u32be() === FAMILY_NUMBER.ip6 ? 6 : 4,
    firstAddressRegister: attributes.find(NFTA_NAT.ADDR_MIN)?.u32be() ?? 0,
    lastAddressRegister: attributes.find(NFTA_NAT.ADDR_MAX)?.u32be() ?? 0,
    firstPortRegister: attributes.find(NFTA_NAT.PROTO_MIN)?.u32be() ?? 0,
    lastPortRegister: attributes.find(NFTA_NAT.PROTO_MAX)?.u32be() ?? 0,
    flags: (attributes.find(NFTA_NAT.FLAGS)?.u32be() ?? 0) & ~NAT_IMPLIED,
  }),
  key(nat) {
    const ports = nat.firstPortRegister === 0 ? "" : ` ports ${nat.firstPortRegister} ${nat.lastPortRegister}`;
    const addresses = `${nat.firstAddressRegister} ${nat.lastAddressRegister}`;
    return `nat ${nat.type} ${nat.family} ${addresses}${ports} flags ${nat.flags}`;
  },
};
