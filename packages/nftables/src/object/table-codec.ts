import { type MessageReader, type MessageWriter, NFGEN_BYTES } from "@bulrush/netlink";

/** Constants from linux/netfilter/nf_tables.h: enum nft_table_attributes, nft_table_flags. */
const NFTA_TABLE = { NAME: 1, FLAGS: 2, USE: 3 } as const;
const NFT_TABLE_F_DORMANT = 1;

/** Writes a table's attributes. If `dormant` is undefined, the flags attribute is omitted. */
export function writeTable(writer: MessageWriter, name: string, dormant?: boolean): void {
  writer.attrString(NFTA_TABLE.NAME, name);
  if (dormant !== undefined) writer.attrU32be(NFTA_TABLE.FLAGS, dormant ? NFT_TABLE_F_DORMANT : 0);
}

export function readTableName(message: MessageReader): string | undefined {
  return message.attributes(NFGEN_BYTES).find(NFTA_TABLE.NAME)?.string();
}

/** Returns whether the table is dormant, which means that its base chains receive no packets. */
export function readIsDormant(message: MessageReader): boolean {
  const flags = message.attributes(NFGEN_BYTES).find(NFTA_TABLE.FLAGS)?.u32be() ?? 0;
  return (flags & NFT_TABLE_F_DORMANT) !== 0;
}

/** Returns the number of chains, named sets, stateful objects and flowtables in the table. */
export function readObjectCount(message: MessageReader): number {
  return message.attributes(NFGEN_BYTES).find(NFTA_TABLE.USE)?.u32be() ?? 0;
}
