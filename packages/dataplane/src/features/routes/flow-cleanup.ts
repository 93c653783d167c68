import type { ApplyContext } from "../../core/reconciler.ts";

/** Tries of one address: the first, and three more. */
const MAX_TRIES = 4;

/** Addresses of one call: so many that the rest of the dataplane never waits long. */
const BATCH = 256;

/**
 * Addresses whose last workload has gone, and whose tracked flows have to go too before the next workload gets the
 * address: else it would inherit what its predecessor was allowed.
 *
 *     route deleted ──add()──> pending ──run(): flows deleted──> free for the next route
 *                                 │  ^ fails, 3 times at most
 *                                 └──┘
 *
 * After the last try the address is free as well, and the log says so: a kernel that cannot list its flows must not
 * keep pods from the network for good.
 *
 * Invariant: `#pending` counts the failed tries of each address that waits.
 */
export class FlowCleanup {
  readonly #pending = new Map<string, number>();
  #failedLast = false;

  get size(): number {
    return this.#pending.size;
  }

  /** True when the next run should follow at once. After a failure it should not. */
  get hasMore(): boolean {
    return this.#pending.size > 0 && !this.#failedLast;
  }

  add(addresses: Iterable<string>): void {
    for (const address of addresses) this.#pending.set(address, 0);
  }

  /** True while the address must not be routed to anybody. */
  isPending(address: string): boolean {
    return this.#pending.has(address);
  }

  /** Cleans up one batch; the rest waits for the next call. Never throws. */
  run(context: ApplyContext): void {
    const batch = [...this.#pending.keys()].slice(0, BATCH);
    if (batch.length === 0) return;
    try {
      this.#failedLast = false;
      context.kernel.conntrack.deleteFlowsOf(batch);
      for (const address of batch) this.#pending.delete(address);
    } catch (error) {
      this.#failedLast = true;
      context.fail(`delete conntrack entries of ${batch[0]}${batch.length > 1 ? " and other addresses" : ""}`, error);
      for (const address of batch) this.#pending.set(address, (this.#pending.get(address) ?? 0) + 1);
      const addresses = batch.filter((address) => this.#pending.get(address) === MAX_TRIES);
      for (const address of addresses) this.#pending.delete(address);
      if (addresses.length > 0)
        context.log("warn", "Gave up deleting conntrack entries; the next workload may inherit them", { addresses });
    }
  }
}
