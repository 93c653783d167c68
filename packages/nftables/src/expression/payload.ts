import type { ExpressionCodec } from "./codec.ts";

/** Copies packet header bytes into a register, or from a register into the packet. */
export interface PayloadExpression {
  readonly name: "payload";
  readonly direction: "load" | "write";
  readonly register: number;
  readonly base: "link" | "network" | "transport" | "inner";
  readonly offset: number;
  readonly length: number;
  /** The byte offset, in the same header, of the checksum to update after a write, if any. */
  readonly checksumOffset?: number;
  /** Set if a write changes the pseudo header, so that the transport checksum must be updated too. */
  readonly isPseudoHeader?: true;
}

type Base = PayloadExpression["base"];
/** Names for the kernel's `enum nft_payload_bases`, indexed by value. */
const BASES: readonly Base[] = ["link", "network", "transport", "inner"];
/** Constants from linux/netfilter/nf_tables.h: enum nft_payload_attributes. */
const NFTA_PAYLOAD = {
  DREG: 1,
  BASE: 2,
  OFFSET: 3,
  LEN: 4,
  SREG: 5,
  CSUM_TYPE: 6,
  CSUM_OFFSET: 7,
  CSUM_FLAGS: 8,
} as const;
const NFT_PAYLOAD_CSUM_INET = 1;
const NFT_PAYLOAD_L4CSUM_PSEUDOHDR = 1;

export const PAYLOAD_CODEC: ExpressionCodec<PayloadExpression> = {
  attributes: NFTA_PAYLOAD,
  write(writer, payload) {
    const load = payload.direction === "load";
    writer.attrU32be(load ? NFTA_PAYLOAD.DREG : NFTA_PAYLOAD.SREG, payload.register);
    writer.attrU32be(NFTA_PAYLOAD.BASE, BASES.indexOf(payload.base));
    writer.attrU32be(NFTA_PAYLOAD.OFFSET, payload.offset);
    writer.attrU32be(NFTA_PAYLOAD.LEN, payload.length);
    if (load) return;
    writer.attrU32be(NFTA_PAYLOAD.CSUM_TYPE, payload.checksumOffset === undefined ? 0 : NFT_PAYLOAD_CSUM_INET);
    writer.attrU32be(NFTA_PAYLOAD.CSUM_OFFSET, payload.checksumOffset ?? 0);
    writer.attrU32be(NFTA_PAYLOAD.CSUM_FLAGS, payload.isPseudoHeader ? NFT_PAYLOAD_L4CSUM_PSEUDOHDR : 0);
  },
  read: (attributes) => ({
    name: "payload",
    direction: attributes.find(NFTA_PAYLOAD.SREG) ? "write" : "load",
    register: (attributes.find(NFTA_PAYLOAD.SREG) ?? attributes.find(NFTA_PAYLOAD.DREG))?.u32be() ?? 0,
    base: BASES[attributes.find(NFTA_PAYLOAD.BASE)?.u32be() ?? 0] ?? "inner",
    offset: attributes.find(NFTA_PAYLOAD.OFFSET)?.u32be() ?? 0,
    length: attributes.find(NFTA_PAYLOAD.LEN)?.u32be() ?? 0,
    ...(attributes.find(NFTA_PAYLOAD.CSUM_TYPE)?.u32be() === NFT_PAYLOAD_CSUM_INET && {
      checksumOffset: attributes.find(NFTA_PAYLOAD.CSUM_OFFSET)?.u32be() ?? 0,
    }),
    ...(attributes.find(NFTA_PAYLOAD.CSUM_FLAGS)?.u32be() === NFT_PAYLOAD_L4CSUM_PSEUDOHDR && { isPseudoHeader: true }),
  }),
  key(payload) {
    const { direction, register, base, offset, length, checksumOffset } = payload;
    const checksum = checksumOffset === undefined ? "" : ` csum ${checksumOffset}`;
    return `payload ${direction} ${register} ${base} ${offset} ${length}${checksum}${payload.isPseudoHeader ? " pseudo" : ""}`;
  },
};
