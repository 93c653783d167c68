import type { Codec } from "./codec.ts";

/** Offloads the packet's connection to a flowtable in the same table. */
export interface FlowOffloadExpression {
  readonly name: "flow_offload";
  readonly flowtable: string;
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_offload_attributes. */
const NFTA_FLOW = { TABLE_NAME: 1 } as const;

export const FLOW_OFFLOAD_CODEC: Codec<FlowOffloadExpression> = {
  attributes: NFTA_FLOW,
  write(writer, offload) {
    writer.attrString(NFTA_FLOW.TABLE_NAME, offload.flowtable);
  },
  read: (attributes) => ({
    name: "flow_offload",
    flowtable: attributes.find(NFTA_FLOW.TABLE_NAME)?.string() ?? "",
  }),
  key: (offload) => `flow_offload ${offload.flowtable}`,
};
