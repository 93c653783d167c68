/** A manager without a volume leaves its flow record behind when it moves. Only the agent remains on that node. */
import { existsSync } from "node:fs";
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, maxOf, sleep } from "@bulrush/base";
import type { Logger } from "@bulrush/runtime";

const HOUR_MS = 3_600_000;
/** The manager keeps a flow for 30 days, and then until the end of the day. */
const EXPIRY_MS = 31 * 24 * HOUR_MS;

export class AbandonedRecord {
  readonly #directory: string;
  #seenWriteMs: number | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Checks every hour until `signal` aborts. Never rejects. */
  async run(clock: Clock, logger: Logger, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        if (await this.deleteIfExpired(clock.nowMs())) logger.info("Deleted an abandoned flow record");
      } catch (error) {
        logger.warn("Failed to delete an abandoned flow record", { error });
      }
      await sleep(clock, HOUR_MS, signal).catch(() => {});
    }
  }

  /**
   * Returns whether it deleted the record. Two checks must find the same last write, because the record of a running
   * manager also looks old just after a long power-off or a jump of the clock.
   */
  async deleteIfExpired(nowMs: number): Promise<boolean> {
    const names = existsSync(this.#directory) ? await readdir(this.#directory) : [];
    const paths = names.map((name) => join(this.#directory, name));
    const stats = await Promise.all(paths.map((path) => stat(path)));
    const lastWriteMs = maxOf(stats.map(({ mtimeMs }) => mtimeMs));
    const isUnchanged = lastWriteMs === this.#seenWriteMs;
    this.#seenWriteMs = lastWriteMs;
    if (paths.length === 0 || !isUnchanged || nowMs - lastWriteMs < EXPIRY_MS) return false;
    for (const path of paths) await rm(path, { recursive: true });
    return true;
  }
}
