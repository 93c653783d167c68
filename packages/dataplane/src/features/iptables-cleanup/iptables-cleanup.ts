import { CodedError, messageOf } from "@bulrush/base";
import type { TableFamily } from "@bulrush/nftables";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { planRemoval } from "./plan-removal.ts";

/** The tables that iptables-nft makes, in the families that the reference system used. */
const TABLES = ["raw", "mangle", "nat", "filter"] as const;
const FAMILIES: readonly TableFamily[] = ["ip", "ip6"];
/** A sign that there may be something of ours, in a listing that is cheaper than the whole table. */
const OWN_NAME = /^(cali|califw|felix)-/;
const RETRY_MS = 10_000;
const MAX_TRIES = 6;

/**
 * Removes, once after a start, what a Felix before us has left in the tables of iptables-nft. To be run when our own
 * rules are in force. Nothing of others is touched; what does not work is tried again a few times, and then left.
 */
export class IptablesCleanup implements Reconciler {
  #triesLeft = MAX_TRIES;
  #dueMs = -Infinity;

  apply(context: ApplyContext): void {
    if (this.#triesLeft > 0 && context.nowMs >= this.#dueMs) this.#cleanAll(context);
    if (this.#triesLeft > 0) context.requeueAt(this.#dueMs);
  }

  #cleanAll(context: ApplyContext): void {
    this.#triesLeft--;
    const failed: string[] = [];
    for (const family of FAMILIES)
      for (const name of TABLES)
        try {
          this.#clean(context, family, name);
        } catch (error) {
          if (!(error instanceof CodedError)) throw error;
          failed.push(`${family} ${name}: ${messageOf(error)}`);
        }
    if (failed.length === 0) {
      this.#triesLeft = 0;
      return;
    }
    context.log("warn", "Failed to remove the iptables rules of an earlier Felix", {
      failed,
      triesLeft: this.#triesLeft,
    });
    this.#dueMs = context.nowMs + RETRY_MS;
  }

  #clean({ kernel: { nft }, log }: ApplyContext, family: TableFamily, name: string): void {
    const seen = nft
      .rules(family, name)
      .some(
        ({ chain, comment = "", target = "" }) =>
          OWN_NAME.test(chain) || OWN_NAME.test(target) || comment.startsWith("cali:"),
      );
    if (!seen) return;
    const generation = nft.generation();
    const table = nft.readTable(family, name);
    if (table === undefined) return;
    const removal = planRemoval(table);
    if (removal.isEmpty) return;
    // Handles are those of this generation: whoever changes the table meanwhile makes us look again.
    nft.run(removal, { expectedGeneration: generation });
    log("info", "Removed rules of an earlier Felix", {
      table: `${family} ${name}`,
      operations: removal.operations.length,
    });
  }
}
