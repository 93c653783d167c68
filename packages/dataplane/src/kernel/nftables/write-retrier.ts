import { CodedError, type CpuClock, sleep } from "@bulrush/base";
import { DataplaneError } from "../../api/errors.ts";
import type { Log } from "../../api/handle.ts";
import type { DataplaneCounters } from "../../api/status.ts";
import { isTooLarge } from "./transaction-runner.ts";

/** The maximum number of attempts to write the nftables ruleset in one `apply()` call. */
const MAX_ATTEMPTS = 10;
/** The attempt number from which a failing ruleset write rebuilds the nftables tables from scratch. */
const REBUILD_FROM_ATTEMPT = 7;
/** The attempt number from which a rebuild deletes the old tables, because they may be impossible to read or empty. */
const DELETE_FROM_ATTEMPT = 9;
/**
 * The number of failed nftables writes after which kernel drift is ruled out as the cause. Later attempts omit the
 * parts of the ruleset that the kernel rejects.
 */
const SKIP_FROM_ATTEMPT = 3;
const INITIAL_BACKOFF_MS = 1;

/** The treatment of a table that another replaces. Deleting needs no read-back, but drops all queued packets. */
export type Disposal = "empty" | "delete";

export interface RetryOptions {
  readonly clock: CpuClock;
  readonly counters: DataplaneCounters;
  /** Aborts the backoff between nftables write attempts. `apply()` then throws the signal's reason. */
  readonly signal: AbortSignal;
  readonly log: Log;
}

/** The ruleset write that a {@link WriteRetrier} repeats. */
interface RetriedWrite {
  /** Makes one attempt, which rebuilds the tables if `rebuild` is given. Only a CodedError leads to another. */
  readonly attempt: (rebuild: Disposal | undefined) => void;
  /** Called after every failed attempt. */
  readonly onFailure: () => void;
  /** Called after `onFailure` once drift is ruled out, so that later attempts can omit what the kernel rejected. */
  readonly omitRejected: (error: CodedError, isRebuild: boolean) => void;
}

/**
 * A ruleset write can fail because of drift, a missing kernel feature or its size. This class repeats the write with
 * exponential backoff, and moves to more drastic remedies as the attempts fail.
 */
export class WriteRetrier {
  readonly #options: RetryOptions;
  readonly #write: RetriedWrite;

  constructor(options: RetryOptions, write: RetriedWrite) {
    this.#options = options;
    this.#write = write;
  }

  /**
   * Repeats the write until it succeeds. The first attempt is synchronous.
   *
   * @throws DataplaneError DATAPLANE_PROGRAM if every attempt fails.
   */
  async run(): Promise<void> {
    const { clock, counters, log, signal } = this.#options;
    let backoffMs = INITIAL_BACKOFF_MS;
    for (let attempt = 1; ; attempt++) {
      const isRebuild = attempt >= REBUILD_FROM_ATTEMPT;
      const disposal = attempt >= DELETE_FROM_ATTEMPT ? "delete" : "empty";
      try {
        this.#write.attempt(isRebuild ? disposal : undefined);
        return;
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        this.#write.onFailure();
        counters.applyFailures++;
        log("warn", "Failed to apply nftables transaction", { attempt, error: error.message, ...error.data });
        if (attempt >= SKIP_FROM_ATTEMPT) this.#write.omitRejected(error, isRebuild);
        if (attempt === MAX_ATTEMPTS) {
          const message = `Failed to apply nftables transaction after ${MAX_ATTEMPTS} attempts: ${error.message}`;
          throw new DataplaneError(message, {
            code: "DATAPLANE_PROGRAM",
            op: "Apply nftables transaction",
            cause: error,
          });
        }
        // If the nftables transaction is too large for the socket buffer, skip ahead to rebuilding the table. An
        // incremental retry would be just as large, whereas a rebuild can be split into smaller transactions.
        if (isTooLarge(error)) attempt = Math.max(attempt, REBUILD_FROM_ATTEMPT - 1);
      }
      await sleep(clock, backoffMs, signal);
      backoffMs *= 2;
    }
  }
}
