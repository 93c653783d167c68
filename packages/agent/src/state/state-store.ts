import { existsSync } from "node:fs";
import { mkdir, unlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import pLimit from "p-limit";
import { type CancelTimer, hasCode, messageOf, pushAll } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import type { KindPosition } from "@bulrush/proto";
import type { Logger } from "@bulrush/runtime";
import { AgentError } from "../errors.ts";
import { bytesOf } from "./record.ts";
import {
  BASE_FILE,
  deltaRecords,
  journalName,
  listJournals,
  positionRecord,
  readState,
  setStateAside,
  STARTING_FILE,
  type FilePosition,
  TEMPORARY_FILE,
  type UpdateHandler,
} from "./state-files.ts";
import { StateWriter, type StateWriterOptions } from "./state-writer.ts";

/** Limits the memory used by queued writes while the disk hangs. */
const MAX_PENDING_BYTES = 64 * 1024 * 1024;
/** Delay before journal writes are synced to disk, which bounds the changes lost in a power failure. */
const SYNC_INTERVAL_MS = 1000;
const WRITE_TEST_BYTES = 16 * 1024;

interface StateStoreOptions extends StateWriterOptions {
  readonly logger: Logger;
}

/** The status of the state store, for metrics. */
export interface StateReport {
  readonly saving: boolean;
  /** The error that stopped the state from being saved, or "" if there was none. */
  readonly detail: string;
  readonly bytes: number;
}

interface RestoreResult {
  /** The Unix time in milliseconds of the last update. */
  readonly atMs: number;
  readonly position: readonly KindPosition[];
  /** True if the files can be neither extended nor removed, so that an earlier run may have gone on without them. */
  readonly isReadOnly: boolean;
}

type State = { readonly phase: "idle" } | Saving | { readonly phase: "failed"; readonly reason: string };

/**
 * The phase in which the state store saves updates to disk. It lasts from `begin` or `restore` until the first failure.
 */
interface Saving {
  readonly phase: "saving";
  readonly writer: StateWriter;
  /** Sequence number of the last delta that was encoded. */
  sequence: number;
  /** Total size of the deltas that are queued or being written. */
  pendingBytes: number;
  /**
   * The encoded updates of the most recently queued disk write. Further updates join this batch until the write starts.
   */
  batch?: Batch | undefined;
  cancelSync?: CancelTimer | undefined;
}

/** Journal records, and the sequence number of the last delta among or before them. */
interface Batch {
  readonly records: Buffer[];
  sequence: number;
}

/**
 * Saves datastore updates to disk, so that a host can enforce policy after a reboot even if Typha or the datastore is
 * down.
 *
 * No method throws. On the first failure, the store logs it, removes the saved state and stops saving until the next
 * `begin`. If several agents use one state directory, the agent that started last owns it.
 *
 * Invariant: the files hold a prefix of the updates passed to `begin` and `append`, and never part of one `append`.
 */
export class StateStore {
  readonly #options: StateStoreOptions;
  readonly #queue = pLimit(1);
  #state: State = { phase: "idle" };
  readonly #savedPositions = new WeakSet<KindPosition>();
  /** True from `begin` until `done`. No journal is open then, and the base ends with the position anyway. */
  #isWritingBase = false;
  /** Returns the stream's position, which must cover the updates that have been passed to the store. */
  position: () => readonly KindPosition[] = () => [];
  /** Called when saving fails, and when it starts again. */
  onChange: () => void = () => {};

  constructor(options: StateStoreOptions) {
    this.#options = options;
  }

  report(): StateReport {
    const state = this.#state;
    if (state.phase === "saving") return { saving: true, detail: "", bytes: state.writer.bytes };
    return { saving: false, detail: state.phase === "failed" ? state.reason : "", bytes: 0 };
  }

  /**
   * Sets the agent's saved state aside if the previous run failed to start from it, that is, called `attemptStart` but
   * not `confirmStart`. Call this method before `restore`.
   */
  async checkPreviousStart(): Promise<void> {
    if ([BASE_FILE, STARTING_FILE].every((name) => existsSync(join(this.#options.directory, name))))
      await this.setAside("The previous start from the saved state failed");
  }

  /**
   * Writes a marker file to record that the agent is starting from its saved state. The next run uses the file to
   * detect a failed start, even after an OOM kill.
   */
  attemptStart(): Promise<void> {
    const marker = join(this.#options.directory, STARTING_FILE);
    // Ignore a failure to write the marker file. On a full disk, `restore` cannot start a journal and deletes the saved
    // state, so that state still cannot cause a crash loop.
    return this.#queue(() => writeFile(marker, "", { mode: 0o600 }).catch(() => {}));
  }

  /**
   * Removes the startup marker file, so that the agent's next run does not suspect the saved state of causing a crash.
   */
  confirmStart(): Promise<void> {
    return this.#queue(() => unlink(join(this.#options.directory, STARTING_FILE)).catch(() => {}));
  }

  /** Keeps the saved state from being restored, and stops saving until the next `begin`. */
  setAside(reason: string): Promise<void> {
    const { directory, logger } = this.#options;
    const state = this.#state;
    this.#state = { phase: "failed", reason };
    logger.warn("Renaming the saved state files so that the agent does not restore them", { directory, reason });
    if (state.phase === "saving") state.cancelSync?.();
    void this.#queue(async () => {
      await setStateAside(directory).catch((error: unknown) =>
        logger.warn("Failed to rename the saved state", { error }),
      );
      if (state.phase === "saving") await state.writer.discard();
    });
    return this.confirmStart();
  }

  /** Returns true if saving the agent's state failed earlier, but the state directory is now writable. */
  canResume(): Promise<boolean> {
    const { directory } = this.#options;
    const path = join(directory, TEMPORARY_FILE);
    return this.#queue(async () => {
      if (this.#state.phase !== "failed") return false;
      try {
        await mkdir(directory, { recursive: true, mode: 0o700 });
        // Delete the journal files. They are useless without their base snapshot, and take disk space that a new
        // snapshot needs.
        for (const generation of await listJournals(directory)) await unlink(join(directory, journalName(generation)));
        await writeFile(path, Buffer.alloc(WRITE_TEST_BYTES), { mode: 0o600, flush: true });
        return true;
      } catch {
        return false;
      } finally {
        await unlink(path).catch(() => {});
      }
    });
  }

  /**
   * Passes the updates that a previous run saved to `onUpdates`, in order, and resumes saving after them.
   *
   * @returns Undefined if there is no usable state. In that case, the caller must discard the updates that it received.
   */
  async restore(onUpdates: UpdateHandler): Promise<RestoreResult | undefined> {
    const { directory, hostname, logger } = this.#options;
    if (this.#state.phase === "failed") return undefined;
    try {
      const { atMs, gaps, position, ...files } = await readState(directory, hostname, onUpdates);
      if (gaps.length > 0) logger.warn("Gap in state journal sequence", { directory, journals: gaps });
      this.#startSaving({ ...files, generation: files.generation + 1 });
      await this.#run((writer) => writer.startJournal());
      const isReadOnly = !this.report().saving && existsSync(join(directory, BASE_FILE));
      return { atMs, position, isReadOnly };
    } catch (error) {
      if (!hasCode(error, "ENOENT")) logger.warn("Ignoring unusable saved state", { directory, error });
      return undefined;
    }
  }

  /** Passes all updates saved so far to `onUpdates`. Returns false if the state cannot be read in full. */
  async reread(onUpdates: UpdateHandler): Promise<boolean> {
    const { directory, hostname } = this.#options;
    await this.#run(async (writer) =>
      writer.verifyReadUpTo((await readState(directory, hostname, onUpdates)).sequence),
    );
    return this.#state.phase === "saving";
  }

  /**
   * Starts replacing the agent's saved state. Pass the full datastore contents to the returned `write` function, then
   * call `done` before the next `append`.
   */
  begin(): { write(updates: readonly Update[]): Promise<void>; done(): Promise<void> } {
    const { directory, logger } = this.#options;
    if (this.#state.phase !== "saving") this.#startSaving({ generation: 0, sequence: 0, baseBytes: 0 });
    this.#isWritingBase = true;
    void this.#run((writer) => writer.startBase());
    return {
      write: (updates) => this.#run((writer) => writer.writeBase(updates)),
      done: () => {
        this.#isWritingBase = false;
        return this.#run(async (writer) => {
          const keys = await writer.commitBase();
          logger.info("Saved a snapshot of the agent's state to disk", { directory, keys, bytes: writer.bytes });
        });
      },
    };
  }

  /** Appends the stream's position and any datastore updates to the saved state, without waiting for the disk write. */
  append(updates: readonly Update[]): void {
    const state = this.#state;
    const { clock } = this.#options;
    if (state.phase !== "saving" || (updates.length === 0 && this.#isWritingBase)) return;
    try {
      const changed = this.position().filter((position) => !this.#savedPositions.has(position));
      const records = changed.map(positionRecord);
      if (updates.length > 0) pushAll(records, deltaRecords(++state.sequence, updates, clock.nowMs()));
      if (records.length === 0) return;
      for (const position of changed) this.#savedPositions.add(position);
      state.pendingBytes += bytesOf(records);
      if (state.pendingBytes > MAX_PENDING_BYTES)
        throw new Error(`The state write queue is full: ${state.pendingBytes} bytes are waiting for the disk`);
      state.batch ??= this.#queueBatch(state);
      pushAll(state.batch.records, records);
      state.batch.sequence = state.sequence;
      // Every node gets a new position with each pod of the cluster. Losing one only makes Typha repeat a little.
      if (updates.length === 0) return;
      state.cancelSync ??= clock.after(SYNC_INTERVAL_MS, () => {
        state.cancelSync = undefined;
        void this.#run((writer) => writer.sync());
      });
    } catch (error) {
      // Record the failure immediately instead of queuing it, because a hung disk may be blocking the write queue.
      this.#fail(state, error);
      void this.#queue(() => state.writer.discard());
    }
  }

  /**
   * Resolves when all updates appended so far have been written to the state files, where other processes can read
   * them.
   */
  flush(): Promise<void> {
    return this.#queue(() => {});
  }

  /** Writes pending changes to the disk and closes the files. */
  async close(): Promise<void> {
    this.append([]);
    if (this.#state.phase === "saving") this.#state.cancelSync?.();
    await this.#run((writer) => writer.close());
    this.#state = { phase: "idle" };
  }

  #startSaving(position: FilePosition): void {
    const writer = new StateWriter(this.#options, position, () => this.position().map(positionRecord));
    this.#state = { phase: "saving", writer, sequence: position.sequence, pendingBytes: 0 };
    this.onChange();
  }

  #queueBatch(state: Saving): Batch {
    const batch: Batch = { records: [], sequence: state.sequence };
    void this.#run(async (writer) => {
      if (state.batch === batch) state.batch = undefined;
      await writer.append(batch.records, batch.sequence);
      state.pendingBytes -= bytesOf(batch.records);
    });
    return batch;
  }

  /** Queues an operation on the agent's state files. The operation is skipped if an earlier one fails. */
  #run(task: (writer: StateWriter) => Promise<void>): Promise<void> {
    const state = this.#state;
    if (state.phase !== "saving") return this.flush();
    state.batch = undefined;
    return this.#queue(async () => {
      try {
        if (this.#state === state) await task(state.writer);
      } catch (error) {
        this.#fail(state, error);
        await state.writer.discard();
      }
    });
  }

  #fail(state: Saving, cause: unknown): void {
    if (this.#state !== state) return;
    this.#state = { phase: "failed", reason: messageOf(cause) };
    state.cancelSync?.();
    const { directory, logger } = this.#options;
    const error =
      cause instanceof AgentError ? cause : new AgentError("AGENT_STATE_WRITE", messageOf(cause), { cause });
    logger.error("Failed to save state; the next start will need Typha or the datastore", { directory, error });
    this.onChange();
  }
}
