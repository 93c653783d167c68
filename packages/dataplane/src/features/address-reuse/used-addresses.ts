/**
 * Finding the flows of one address walks the whole conntrack table, which takes too long on a busy node to do for every
 * new pod. This module remembers which addresses may have flows of an earlier owner. One scan of the table, in the
 * background, finds the owners that this process never saw.
 */
import { crc32 } from "node:zlib";
import { messageOf, putRecent } from "@bulrush/base";
import { BackgroundScan, type Scan } from "../../core/background-scan.ts";
import type { Host } from "../../core/reconciler.ts";

/** The size of the hash filter. With 100,000 distinct addresses in the table, 2.4% of all others count as used. */
const FILTER_BITS = 2 ** 22;
/** Maximum number of deleted addresses to remember. A forgotten one counts as used. */
const MAX_DELETED = 8192;

/**
 * A set of canonical addresses in bounded memory. It may contain an address that was never added, but misses none.
 *
 * Invariant: `#parts` is set exactly while `#state` is `scanning`.
 */
export class UsedAddresses {
  readonly #host: Host;
  readonly #background: BackgroundScan;
  readonly #filter = new Uint8Array(FILTER_BITS / 8);
  /** Addresses share the bits of the filter, so a deletion cannot clear one. */
  readonly #deleted = new Map<string, true>();
  #state: "incomplete" | "scanning" | "complete" | "failed" = "incomplete";
  #parts: Generator<ReadonlySet<string>> | undefined;

  constructor(host: Host) {
    this.#host = host;
    this.#background = new BackgroundScan(host);
  }

  add(address: string): void {
    const { index, mask } = positionOf(address);
    this.#filter[index] = (this.#filter[index] ?? 0) | mask;
    this.#deleted.delete(address);
  }

  /** Records that the address has neither an owner nor flows. */
  delete(address: string): void {
    if (this.has(address)) putRecent(this.#deleted, address, true, MAX_DELETED);
  }

  has(address: string): boolean {
    const { index, mask } = positionOf(address);
    return ((this.#filter[index] ?? 0) & mask) !== 0 && !this.#deleted.has(address);
  }

  /** Records that addresses may have had owners that this set lacks, so that another scan is needed. */
  invalidate(): void {
    this.#parts?.return(undefined);
    this.#parts = undefined;
    this.#state = "incomplete";
  }

  /** Starts to add the addresses of all flows in the background, if a scan is needed. */
  startScan(): void {
    if (this.#state !== "incomplete") return;
    this.#state = "scanning";
    this.#parts = this.#host.kernel.conntrack.addresses();
    this.#background.start(this.#scan(), () => {});
  }

  /** Finishes a running scan at once. Returns false unless a valid scan has completed. A failed one can then start again. */
  finishScan(): boolean {
    while (this.#parts !== undefined) this.#readPart(this.#parts);
    if (this.#state === "failed") this.#state = "incomplete";
    return this.#state === "complete";
  }

  *#scan(): Scan {
    while (this.#parts !== undefined) {
      this.#readPart(this.#parts);
      yield;
    }
    return true;
  }

  #readPart(parts: Generator<ReadonlySet<string>>): void {
    try {
      const part = parts.next();
      if (!part.done) {
        for (const address of part.value) this.add(address);
        return;
      }
      this.#state = "complete";
    } catch (error) {
      // The next pod's purge reports an error that persists.
      this.#host.log("debug", "Failed to list the addresses that have flows", { error: messageOf(error) });
      this.#state = "failed";
    }
    this.#parts = undefined;
  }
}

function positionOf(address: string): { readonly index: number; readonly mask: number } {
  const bit = crc32(address) % FILTER_BITS;
  return { index: bit >> 3, mask: 1 << (bit & 7) };
}
