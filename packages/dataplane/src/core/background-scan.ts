import type { Host } from "./reconciler.ts";

/** Number of kernel entries after which a scan lets other work run. They take about 2 ms. */
const ENTRIES_PER_STEP = 400;
/** A part of a dump costs time even if a filter has dropped its entries. */
const MIN_ENTRIES_PER_PART = 50;

/** Work that yields wherever other work may run. It returns false if its owner must read the kernel again. */
export type Scan = Generator<void, boolean>;

/** Calls `visit` for each entry of a dump, and yields between steps. A small dump takes one step. */
export function* visitInSteps<T>(parts: Iterable<readonly T[]>, visit: (entry: T) => void): Generator<void, void> {
  let entries = 0;
  for (const part of parts) {
    for (const entry of part) visit(entry);
    entries += Math.max(part.length, MIN_ENTRIES_PER_PART);
    if (entries < ENTRIES_PER_STEP) continue;
    entries = 0;
    yield;
  }
}

/**
 * Reads large kernel tables between applies, so that no update waits for a periodic check. The tables can change
 * during a scan, so a difference is only a reason for the owner to read them again at once, in an apply.
 */
export class BackgroundScan {
  readonly #host: Pick<Host, "requestApply" | "signal">;
  #isRunning = false;

  constructor(host: Pick<Host, "requestApply" | "signal">) {
    this.#host = host;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /**
   * Runs the first step now, and each further step in its own event loop iteration. Does nothing while a scan is
   * running. Calls `onDoubt` if the scan returns false or throws, and then requests an apply unless that happened in
   * the first step.
   */
  start(scan: Scan, onDoubt: () => void): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const step = (isFirst: boolean): void => {
      let result: IteratorResult<void, boolean>;
      try {
        result = this.#host.signal.aborted ? scan.return(true) : scan.next();
      } catch {
        // The owner's own read reports an error that persists.
        result = { done: true, value: false };
      }
      if (result.done !== true) return void setImmediate(step, false);
      this.#isRunning = false;
      if (result.value) return;
      onDoubt();
      if (!isFirst) this.#host.requestApply();
    };
    step(true);
  }
}
