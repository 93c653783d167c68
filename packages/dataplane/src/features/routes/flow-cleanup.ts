import type { ApplyContext } from "../../core/reconciler.ts";

/** Maximum number of attempts to delete an address's conntrack entries. */
const MAX_ATTEMPTS = 4;

/** Maximum number of addresses per conntrack cleanup, so that it never blocks the dataplane for long. */
const BATCH_SIZE = 256;

/**
 * Deletes the conntrack entries of released workload addresses, so that the next workload with the same address does
 * not inherit established connections.
 *
 *     route deleted ──add()──> pending ──run(): flows deleted──> free for the next route
 *                                 │  ^ up to 3 retries
 *                                 └──┘
 *
 * After the last failed attempt, the address is freed anyway and a warning is logged. A kernel that cannot list its
 * flows must not keep pods off the network permanently.
 *
 * Invariant: `#pending` counts the failed attempts for each pending address.
 */
export class FlowCleanup {
  readonly #pending = new Map<string, number>();
  #failedLast = false;

  get size(): number {
    return this.#pending.size;
  }

  /**
   * True if {@link run} should be called again immediately: more addresses need conntrack cleanup, and the last run
   * succeeded.
   */
  get hasMore(): boolean {
    return this.#pending.size > 0 && !this.#failedLast;
  }

  add(addresses: Iterable<string>): void {
    for (const address of addresses) this.#pending.set(address, 0);
  }

  /** Returns true while the address awaits conntrack cleanup and must not be routed. */
  isPending(address: string): boolean {
    return this.#pending.has(address);
  }

  /** Deletes the conntrack entries of one batch of pending addresses. Never throws. */
  run(context: ApplyContext): void {
    const batch = [...this.#pending.keys()].slice(0, BATCH_SIZE);
    if (batch.length === 0) return;
    try {
      this.#failedLast = false;
      context.kernel.conntrack.deleteFlowsOf(batch);
      for (const address of batch) this.#pending.delete(address);
    } catch (error) {
      this.#failedLast = true;
      context.fail(`delete conntrack entries of ${batch[0]}${batch.length > 1 ? " and other addresses" : ""}`, error);
      for (const address of batch) this.#pending.set(address, (this.#pending.get(address) ?? 0) + 1);
      const addresses = batch.filter((address) => this.#pending.get(address) === MAX_ATTEMPTS);
      for (const address of addresses) this.#pending.delete(address);
      if (addresses.length > 0)
        context.log("warn", "Gave up deleting conntrack entries; the next workload may inherit them", { addresses });
    }
  }
}
