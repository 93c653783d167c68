import { type MessageReader, type MessageWriter, NFGEN_BYTES } from "@bulrush/netlink";
import type { KeyField } from "../state.ts";
import { DATATYPE_VERDICT } from "../wire/datatype.ts";
import { typeofUserData } from "./typeof-key.ts";
import { setUserData } from "./user-data.ts";

/** Constants from linux/netfilter/nf_tables.h: enum nft_set_attributes, nft_set_desc_attributes, nft_set_flags. */
const NFTA_SET = {
  TABLE: 1,
  NAME: 2,
  FLAGS: 3,
  KEY_TYPE: 4,
  KEY_LEN: 5,
  DATA_TYPE: 6,
  DESC: 9,
  ID: 10,
  USERDATA: 13,
} as const;
const NFTA_SET_DESC_SIZE = 1;
export const SET_FLAG = { anonymous: 1, constant: 2, interval: 4, map: 8, timeout: 16, dynamic: 32 } as const;

/** The definition of a set or map in kernel form. */
interface KernelSet {
  readonly name: string;
  /** A bitmask of {@link SET_FLAG}. Sets created by other programs may have additional bits. */
  readonly flags: number;
  readonly keyDatatype: number;
  readonly keyBytes: number;
  /** Whether the set is a verdict map. */
  readonly verdicts: boolean;
  readonly size: number | undefined;
}

/** Writes the attributes that identify a set. In a dump request, an empty name selects all sets in the table. */
export function writeSetRef(writer: MessageWriter, table: string, name: string): void {
  writer.attrString(NFTA_SET.TABLE, table);
  if (name !== "") writer.attrString(NFTA_SET.NAME, name);
}

/** A set to create, with the byte order in which nft lists its keys and, for a named set, their fields. */
export type NewSet = KernelSet & { readonly keyOrder: "big" | "host"; readonly key?: readonly KeyField[] };

export function writeSet(writer: MessageWriter, table: string, set: NewSet, id: number): void {
  writeSetRef(writer, table, set.name);
  writer.attrU32be(NFTA_SET.FLAGS, set.flags);
  writer.attrU32be(NFTA_SET.KEY_TYPE, set.keyDatatype);
  writer.attrU32be(NFTA_SET.KEY_LEN, set.keyBytes);
  if (set.verdicts) writer.attrU32be(NFTA_SET.DATA_TYPE, DATATYPE_VERDICT);
  if (set.size !== undefined) {
    const desc = writer.nest(NFTA_SET.DESC);
    writer.attrU32be(NFTA_SET_DESC_SIZE, set.size);
    writer.endNest(desc);
  }
  writer.attrU32be(NFTA_SET.ID, id);
  writer.attrBytes(NFTA_SET.USERDATA, Uint8Array.of(...setUserData(set.keyOrder), ...typeofUserData(set.key ?? [])));
}

export interface DecodedSet extends KernelSet {
  readonly table: string;
}

export function readSet(message: MessageReader): DecodedSet {
  const attributes = message.attributes(NFGEN_BYTES);
  return {
    table: attributes.find(NFTA_SET.TABLE)?.string() ?? "",
    name: attributes.find(NFTA_SET.NAME)?.string() ?? "",
    flags: attributes.find(NFTA_SET.FLAGS)?.u32be() ?? 0,
    keyDatatype: attributes.find(NFTA_SET.KEY_TYPE)?.u32be() ?? 0,
    keyBytes: attributes.find(NFTA_SET.KEY_LEN)?.u32be() ?? 0,
    verdicts: attributes.find(NFTA_SET.DATA_TYPE)?.u32be() === DATATYPE_VERDICT,
    size: attributes.find(NFTA_SET.DESC)?.nested().find(NFTA_SET_DESC_SIZE)?.u32be(),
  };
}
