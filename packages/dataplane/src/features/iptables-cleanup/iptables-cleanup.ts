import { CodedError, messageOf } from "@bulrush/base";
import type { TableFamily } from "@bulrush/nftables";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { planRemoval } from "./plan-removal.ts";

/** The iptables-nft tables that Felix writes to. */
const TABLES = ["raw", "mangle", "nat", "filter"] as const;
const FAMILIES: readonly TableFamily[] = ["ip", "ip6"];
/** Matches Felix's chain names. Used as a quick check for leftovers before reading a whole table. */
const FELIX_CHAIN_NAME = /^(cali|califw|felix)-/;
const RETRY_MS = 10_000;
const MAX_ATTEMPTS = 6;

/**
 * Removes the rules that a previous Felix left in the iptables-nft tables, once after startup. Must run after Bulrush's
 * own rules are programmed. Other programs' rules are not touched. Gives up after six failed attempts.
 */
export class IptablesCleanup implements Reconciler {
  #attemptsLeft = MAX_ATTEMPTS;
  #dueMs = -Infinity;

  apply(context: ApplyContext): void {
    if (this.#attemptsLeft > 0 && context.nowMs >= this.#dueMs) this.#cleanAll(context);
    if (this.#attemptsLeft > 0) context.requeueAt(this.#dueMs);
  }

  #cleanAll(context: ApplyContext): void {
    this.#attemptsLeft--;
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
      this.#attemptsLeft = 0;
      return;
    }
    context.log("warn", "Failed to remove the iptables rules of an earlier Felix", {
      failed,
      attemptsLeft: this.#attemptsLeft,
    });
    this.#dueMs = context.nowMs + RETRY_MS;
  }

  #clean({ kernel: { nft }, log }: ApplyContext, family: TableFamily, name: string): void {
    const hasLeftovers = nft
      .rules(family, name)
      .some(
        ({ chain, comment = "", target = "" }) =>
          FELIX_CHAIN_NAME.test(chain) || FELIX_CHAIN_NAME.test(target) || comment.startsWith("cali:"),
      );
    if (!hasLeftovers) return;
    const generation = nft.generation();
    const table = nft.readTable(family, name);
    if (table === undefined) return;
    const removal = planRemoval(table);
    if (removal.isEmpty) return;
    // Rule handles are valid only for the ruleset generation that was read, so the transaction must fail if another
    // process has changed the ruleset since.
    nft.run(removal, { expectedGeneration: generation });
    log("info", "Removed the iptables rules of an earlier Felix", {
      table: `${family} ${name}`,
      operations: removal.operations.length,
    });
  }
}
