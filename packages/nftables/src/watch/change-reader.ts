import { type MessageReader, NFGEN_BYTES } from "@bulrush/netlink";
import {
  FAMILY_NAME,
  NFT_MSG,
  NFT_SUBSYSTEM,
  NFTA_GEN_ID,
  NFTA_GEN_PROC_NAME,
  NFTA_GEN_PROC_PID,
} from "../wire/message-type.ts";
import type { NftChange } from "./nft-watch.ts";

/** The attribute type of the table name, which is 1 in the messages of every object type. */
const NFTA_TABLE = 1;

/** A committed transaction, as its NEWGEN message identifies it. */
export interface Commit extends NftChange {
  /** The ruleset generation that the transaction created. */
  readonly generation: number | undefined;
  /** The netlink port of the socket that sent the transaction. */
  readonly port: number;
}

/**
 * Groups nftables notifications into transactions. The kernel sends one message per changed object, followed by a
 * NEWGEN message that identifies the committing process.
 *
 * Invariant: `#tables` holds the tables changed since the last NEWGEN message.
 */
export class ChangeReader {
  #tables = new Set<string>();

  /**
   * Reads one datagram of nftables notifications and returns the transactions whose notifications are now complete.
   * Throws NETLINK_MALFORMED for a malformed message.
   */
  read(reader: MessageReader): Commit[] {
    const changes: Commit[] = [];
    // Where the last decoded message starts. kube-proxy changes thousands of objects of one table in a row.
    let decodedAt: number | undefined;
    while (reader.next()) {
      if (reader.type >> 8 !== NFT_SUBSYSTEM) continue;
      if (reader.type === NFT_MSG.NEWGEN) {
        const generation = reader.attributes(NFGEN_BYTES).find(NFTA_GEN_ID)?.u32be();
        changes.push({ tables: this.#tables, by: programOf(reader), generation, port: reader.port });
        this.#tables = new Set();
        decodedAt = undefined;
      } else if (decodedAt === undefined || !hasSameTable(reader, decodedAt)) {
        decodedAt = reader.bodyStart;
        const table = tableOf(reader);
        if (table !== undefined) this.#tables.add(table);
      }
    }
    return changes;
  }

  /** Discards the partially received transaction. Call this method after notifications are lost. */
  reset(): void {
    this.#tables = new Set();
  }
}

/** Returns true if a message starts with the same family and table name as the earlier body at `offset`. */
function hasSameTable({ bodyEnd, bodyStart, view }: MessageReader, offset: number): boolean {
  const attribute = bodyStart + NFGEN_BYTES;
  if (attribute + 4 > bodyEnd || view.getUint16(attribute + 2, true) !== NFTA_TABLE) return false;
  const length = NFGEN_BYTES + view.getUint16(attribute, true);
  if (bodyStart + length > bodyEnd) return false;
  for (let i = 0; i < length; i++) if (view.getUint8(bodyStart + i) !== view.getUint8(offset + i)) return false;
  return true;
}

function tableOf(message: MessageReader): string | undefined {
  const family = FAMILY_NAME.get(message.u8(0));
  if (family === undefined) return undefined;
  const table = message.attributes(NFGEN_BYTES).find(NFTA_TABLE);
  return table && `${family} ${table.string()}`;
}

function programOf(message: MessageReader): string {
  const attributes = message.attributes(NFGEN_BYTES);
  const name = attributes.find(NFTA_GEN_PROC_NAME)?.string();
  return name ? `${name} (${attributes.find(NFTA_GEN_PROC_PID)?.u32be() ?? 0})` : "";
}
