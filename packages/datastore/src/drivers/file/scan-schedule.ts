import type { CancelTimer, Clock } from "@bulrush/base";

export interface ScanTimes {
  /** Delay between the last file event and the scan that it triggers. */
  readonly debounceMs: number;
  /** Interval between scans when there are no file events. */
  readonly rescanIntervalMs: number;
}

/** The longest that a burst of file events can postpone a directory scan, as a multiple of the debounce time. */
const MAX_DEBOUNCE_FACTOR = 10;

/**
 * Runs directory scans one at a time: after file events, when a scan requests a recheck, and periodically.
 *
 * Invariant: between `start` and `stop`, either one scan is running or exactly one timer is pending.
 */
export class ScanSchedule {
  readonly #clock: Clock;
  readonly #times: ScanTimes;
  readonly #scan: () => Promise<number | undefined>;
  #firstScan: Promise<void> | undefined;
  #running: Promise<void> | undefined;
  #cancel: CancelTimer | undefined;
  /** Monotonic time of the next scan if no file event arrives. */
  #plannedMs = Infinity;
  /** Monotonic time of the first file event since the last scan started. */
  #firstHintMs: number | undefined;
  /** Monotonic time of the debounced scan that file events have requested. */
  #hintedMs = Infinity;
  #isStopped = false;

  /** @param scan Runs a scan and returns the milliseconds until a recheck is needed, or undefined. Must not reject. */
  constructor(clock: Clock, times: ScanTimes, scan: () => Promise<number | undefined>) {
    this.#clock = clock;
    this.#times = times;
    this.#scan = scan;
  }

  /** Starts scanning and resolves when the first scan completes. Idempotent. */
  start(): Promise<void> {
    this.#firstScan ??= this.#run();
    return this.#firstScan;
  }

  /** Requests a debounced scan because a file may have changed. */
  hint(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#firstHintMs ??= nowMs;
    const latestMs = this.#firstHintMs + this.#times.debounceMs * MAX_DEBOUNCE_FACTOR;
    this.#hintedMs = Math.min(latestMs, nowMs + this.#times.debounceMs);
    if (this.#running === undefined) this.#arm();
  }

  /** Stops scheduling scans and waits for a running scan to finish. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel?.();
    await this.#running;
  }

  #arm(): void {
    this.#cancel?.();
    if (this.#isStopped) return;
    const dueMs = Math.min(this.#plannedMs, this.#hintedMs);
    this.#cancel = this.#clock.after(Math.max(0, dueMs - this.#clock.monotonicMs()), () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#cancel?.();
    this.#hintedMs = Infinity;
    this.#firstHintMs = undefined;
    // A file event during the scan triggers another scan, because this scan may already have passed that file.
    const scan = this.#scan();
    this.#running = scan.then(() => undefined);
    const recheckMs = await scan;
    this.#running = undefined;
    this.#plannedMs = this.#clock.monotonicMs() + Math.min(recheckMs ?? Infinity, this.#times.rescanIntervalMs);
    this.#arm();
  }
}
