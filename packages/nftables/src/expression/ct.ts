import type { Codec } from "./codec.ts";

/**
 * Loads or sets a conntrack field. If the packet has no conntrack entry, loading any field but `state` ends the rule.
 */
export interface CtExpression {
  readonly name: "ct";
  /** The conntrack field, from {@link CT_KEY}. */
  readonly key: number;
  readonly register: number;
  readonly direction: "load" | "set";
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_ct_keys. */
export const CT_KEY = { state: 0, direction: 1, status: 2, mark: 3 } as const;

/** Constants from linux/netfilter/nf_tables.h: enum nft_ct_attributes. */
const NFTA_CT = { DREG: 1, KEY: 2, SREG: 4 } as const;

export const CT_CODEC: Codec<CtExpression> = {
  attributes: NFTA_CT,
  write(writer, ct) {
    writer.attrU32be(NFTA_CT.KEY, ct.key);
    writer.attrU32be(ct.direction === "load" ? NFTA_CT.DREG : NFTA_CT.SREG, ct.register);
  },
  read: (attributes) => ({
    name: "ct",
    key: attributes.find(NFTA_CT.KEY)?.u32be() ?? -1,
    register: (attributes.find(NFTA_CT.SREG) ?? attributes.find(NFTA_CT.DREG))?.u32be() ?? 0,
    direction: attributes.find(NFTA_CT.SREG) ? "set" : "load",
  }),
  key: (ct) => `ct ${ct.direction} ${ct.key} ${ct.register}`,
};
