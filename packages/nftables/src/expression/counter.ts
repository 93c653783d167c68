import type { ExpressionCodec } from "./codec.ts";

/** Counts the packets and bytes that reach this point in the rule. */
export interface CounterExpression {
  readonly name: "counter";
  readonly packets: bigint;
  readonly bytes: bigint;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_counter_attributes. */
const NFTA_COUNTER = { BYTES: 1, PACKETS: 2, PAD: 3 } as const;

export const COUNTER_CODEC: ExpressionCodec<CounterExpression> = {
  attributes: NFTA_COUNTER,
  write(writer, counter) {
    writer.attrU64be(NFTA_COUNTER.BYTES, counter.bytes);
    writer.attrU64be(NFTA_COUNTER.PACKETS, counter.packets);
  },
  read: (attributes) => ({
    name: "counter",
    packets: attributes.find(NFTA_COUNTER.PACKETS)?.u64be() ?? 0n,
    bytes: attributes.find(NFTA_COUNTER.BYTES)?.u64be() ?? 0n,
  }),
  // The values are omitted because they do not affect the rule's behavior.
  key: () => "counter",
};
