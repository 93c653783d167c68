import type { ExpressionCodec } from "./codec.ts";

/**
 * Loads or sets a conntrack field. If the packet has no conntrack entry, loading any field but `state` ends the rule.
 */
export interface CtExpression {
  readonly name: "ct";
  /** The conntrack field, from {@link CT_KEY}. */
  readonly key: number;
  readonly register: number;
  readonly direction: "load" | "set";
  /** For an address or port, the tuple that holds it: 0 for the original direction and 1 for the reply. */
  readonly tuple?: number | undefined;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_ct_keys. */
export const CT_KEY = {
  state: 0,
  direction: 1,
  status: 2,
  mark: 3,
  sport: 11,
  dport: 12,
  saddr4: 19,
  daddr4: 20,
  saddr6: 21,
  daddr6: 22,
  id: 23,
} as const;

/** Constants from linux/netfilter/nf_tables.h: enum nft_ct_attributes. */
const NFTA_CT = { DREG: 1, KEY: 2, DIRECTION: 3, SREG: 4 } as const;

export const CT_CODEC: ExpressionCodec<CtExpression> = {
  attributes: NFTA_CT,
  write(writer, ct) {
    writer.attrU32be(NFTA_CT.KEY, ct.key);
    if (ct.tuple !== undefined) writer.attrBytes(NFTA_CT.DIRECTION, Uint8Array.of(ct.tuple));
    writer.attrU32be(ct.direction === "load" ? NFTA_CT.DREG : NFTA_CT.SREG, ct.register);
  },
  read: (attributes) => ({
    name: "ct",
    key: attributes.find(NFTA_CT.KEY)?.u32be() ?? -1,
    register: (attributes.find(NFTA_CT.SREG) ?? attributes.find(NFTA_CT.DREG))?.u32be() ?? 0,
    direction: attributes.find(NFTA_CT.SREG) ? "set" : "load",
    tuple: attributes.find(NFTA_CT.DIRECTION)?.bytes()[0],
  }),
  key: (ct) => `ct ${ct.direction} ${ct.key} ${ct.register}${ct.tuple === undefined ? "" : ` tuple ${ct.tuple}`}`,
};
