import type { Logger } from "@bulrush/service";
import { jsonFileWriter, readJsonFile } from "./json-file.ts";
import { ADDRESSES_FILE } from "./state-files.ts";

/** After a crash, Typha repeats the address changes of about this long. */
const SAVE_INTERVAL_MS = 30_000;

/**
 * Remembers up to when the dataplane has received Typha's address changes, so that a new stream replays the rest.
 *
 * The time of the saved state cannot serve. It is by this node's clock, it stands still while the node's scope is
 * quiet, and it advances with a snapshot before the replay that follows it is applied.
 */
export class AddressCheckpoint {
  readonly #write: (atMs: number | undefined) => Promise<void>;
  /** The oldest delivery that awaits the dataplane. Waiting for the newest one might never end under churn. */
  #pending: { readonly sequence: number; readonly atMs: number } | undefined;
  #atMs: number | undefined;
  #savedMs = -Infinity;

  /** @param directory The state directory, or "" to keep the checkpoint only in memory. */
  constructor(directory: string, logger: Logger) {
    const saved = readJsonFile(directory, ADDRESSES_FILE);
    if (typeof saved === "number" && Number.isSafeInteger(saved) && saved >= 0) this.#atMs = saved;
    this.#write = jsonFileWriter(directory, ADDRESSES_FILE, this.#atMs, (error) =>
      logger.warn("Failed to save the time of the last address change", { error }),
    );
  }

  /** Unix time in milliseconds by Typha's clock, if known. */
  get atMs(): number | undefined {
    return this.#atMs;
  }

  /** Records that the updates up to `sequence` include the address changes up to `atMs`, if that is known. */
  onDelivered(sequence: number, atMs: number | undefined): void {
    // Another replica may have lower sequence numbers.
    if (atMs !== undefined && sequence <= (this.#pending?.sequence ?? Infinity)) this.#pending = { sequence, atMs };
  }

  onApplied(sequence: number): void {
    if (this.#pending === undefined || sequence < this.#pending.sequence) return;
    this.#atMs = Math.floor(this.#pending.atMs);
    this.#pending = undefined;
    if (this.#atMs - this.#savedMs >= SAVE_INTERVAL_MS) void this.save();
  }

  /** Never rejects. Pass `atMs` only if the dataplane has received every change up to that time. */
  save(atMs?: number): Promise<void> {
    if (atMs !== undefined) this.#atMs = Math.floor(atMs);
    this.#savedMs = this.#atMs ?? -Infinity;
    return this.#write(this.#atMs);
  }
}
