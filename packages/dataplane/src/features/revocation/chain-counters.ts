import type { NftConnection } from "@bulrush/nftables";
import type { DesiredTables } from "../../kernel/nftables/tables.ts";

/** Follows the counters of a chain's first rules, summed over the IP families. */
export class ChainCounters {
  readonly #nft: Pick<NftConnection, "rules">;
  readonly #tables: DesiredTables;
  readonly #chain: string;
  /** The last values, by table family. */
  readonly #last = new Map<string, readonly number[]>();

  constructor(nft: Pick<NftConnection, "rules">, tables: DesiredTables, chain: string) {
    this.#nft = nft;
    this.#tables = tables;
    this.#chain = chain;
  }

  /** Returns the packets that each rule has counted since the last call, or nothing if the chain is missing. Throws an NftError. */
  read(): number[] {
    const added: number[] = [];
    for (const { family, name } of this.#tables.values()) {
      const values = this.#nft.rules(family, name, this.#chain).map(({ counter }) => Number(counter?.packets ?? 0));
      for (const [index, value] of values.entries()) {
        const before = this.#last.get(family)?.[index] ?? 0;
        // A lower value means that the rule was created again.
        added[index] = (added[index] ?? 0) + value - (value < before ? 0 : before);
      }
      this.#last.set(family, values);
    }
    return added;
  }
}
