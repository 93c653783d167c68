import { type MessageReader, NFGEN_BYTES } from "@bulrush/netlink";
import { FAMILY_NAME, NFT_MSG, NFT_SUBSYSTEM, NFTA_GEN_PROC_NAME, NFTA_GEN_PROC_PID } from "../wire/message-type.ts";
import type { NftChange } from "./nft-watch.ts";

/** The attribute type of the table name, which is 1 in the messages of every object type. */
const NFTA_TABLE = 1;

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
  read(reader: MessageReader): NftChange[] {
    const changes: NftChange[] = [];
    while (reader.next()) {
      if (reader.type >> 8 !== NFT_SUBSYSTEM) continue;
      if (reader.type === NFT_MSG.NEWGEN) {
        changes.push({ tables: this.#tables, by: programOf(reader) });
        this.#tables = new Set();
      } else {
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
