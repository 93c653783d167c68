import type { ExpressionCodec } from "./codec.ts";

/** Loads packet metadata, such as the mark or interface name, into a register, or sets it from a register. */
export interface MetaExpression {
  readonly name: "meta";
  /** The metadata field, from {@link META_KEY}. */
  readonly key: number;
  readonly direction: "load" | "set";
  readonly register: number;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_meta_keys. */
export const META_KEY = {
  length: 0,
  priority: 2,
  mark: 3,
  iif: 4,
  oif: 5,
  iifname: 6,
  oifname: 7,
  iiftype: 8,
  skuid: 10,
  nfproto: 15,
  l4proto: 16,
} as const;

/** Constants from linux/netfilter/nf_tables.h: enum nft_meta_attributes. */
const NFTA_META = { DREG: 1, KEY: 2, SREG: 3 } as const;

export const META_CODEC: ExpressionCodec<MetaExpression> = {
  attributes: NFTA_META,
  write(writer, meta) {
    writer.attrU32be(NFTA_META.KEY, meta.key);
    writer.attrU32be(meta.direction === "load" ? NFTA_META.DREG : NFTA_META.SREG, meta.register);
  },
  read: (attributes) => ({
    name: "meta",
    key: attributes.find(NFTA_META.KEY)?.u32be() ?? -1,
    direction: attributes.find(NFTA_META.SREG) ? "set" : "load",
    register: (attributes.find(NFTA_META.SREG) ?? attributes.find(NFTA_META.DREG))?.u32be() ?? 0,
  }),
  key: (meta) => `meta ${meta.direction} ${meta.key} ${meta.register}`,
};
