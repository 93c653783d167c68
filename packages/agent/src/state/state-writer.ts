import { type FileHandle, mkdir, open, rename, unlink } from "node:fs/promises";
import { join } from "node:path";
import { assert, type Clock, copyString, maxOf } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import { AgentError } from "../errors.ts";
import { bytesOf, writeRecords } from "./record.ts";
import {
  BASE_FILE,
  endRecord,
  headerRecord,
  journalName,
  listJournals,
  MAX_RECORD_UPDATES,
  readBase,
  readHeader,
  readJournals,
  recordsOf,
  snapshotRecord,
  type FilePosition,
  TEMPORARY_FILE,
  type UpdateHandler,
} from "./state-files.ts";

/** Size of the base file, checked after it is written. Saving a larger state fails with `AGENT_STATE_WRITE`. */
const MAX_BASE_BYTES = 2 * 1024 * 1024 * 1024;
const DEFAULT_MIN_JOURNAL_BYTES = 4 * 1024 * 1024;

export interface StateWriterOptions {
  /** The state directory. If missing, it is created with access for this user only. */
  readonly directory: string;
  readonly hostname: string;
  readonly clock: Clock;
  /**
   * Journal size above which the journal is compacted, provided that it also exceeds half the size of the base
   * snapshot. Defaults to 4 MiB.
   */
  readonly minJournalBytes?: number;
}

type OpenFile =
  | { readonly kind: "base"; readonly handle: FileHandle; keys: number }
  | { readonly kind: "journal"; readonly handle: FileHandle; bytes: number };

/**
 * Writes the state files, with at most one open at a time. Calls must not overlap; after a failure, call `discard`.
 *
 * ```
 *  (closed) ── startBase ──> base ── commitBase ──> journal <── startJournal ── (closed)
 *                             ^──── startBase, compaction ──┘
 * ```
 */
export class StateWriter {
  readonly #options: StateWriterOptions;
  readonly #positionRecords: () => Buffer[];
  #position: FilePosition;
  #file: OpenFile | undefined;

  /** @param positionRecords Returns the records of the stream's current position. */
  constructor(options: StateWriterOptions, position: FilePosition, positionRecords: () => Buffer[]) {
    this.#positionRecords = positionRecords;
    this.#options = options;
    this.#position = position;
  }

  /** The size of the agent's saved state on disk: the base snapshot plus the current journal. */
  get bytes(): number {
    return this.#position.baseBytes + (this.#file?.kind === "journal" ? this.#file.bytes : 0);
  }

  /** Starts a base snapshot in a temporary file. The previous state stays valid until {@link commitBase}. */
  async startBase(): Promise<void> {
    const { directory } = this.#options;
    await this.close();
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const generation = maxOf([this.#position.generation, ...(await listJournals(directory))]) + 1;
    this.#position = { ...this.#position, generation };
    this.#file = { kind: "base", handle: await open(join(directory, TEMPORARY_FILE), "w", 0o600), keys: 0 };
    await writeRecords(this.#file.handle, [this.#header()]);
  }

  /** Adds updates to the base snapshot, skipping deletions. */
  async writeBase(updates: readonly Update[]): Promise<void> {
    const file = this.#file;
    assert(file?.kind === "base", "no base is being written");
    const present = updates.filter(({ value }) => value !== undefined);
    await writeRecords(file.handle, recordsOf(present, snapshotRecord));
    file.keys += present.length;
  }

  /**
   * Atomically replaces the saved state with the newly written snapshot, and starts a journal for later changes.
   * Returns the number of keys in the snapshot.
   */
  async commitBase(): Promise<number> {
    const { directory } = this.#options;
    const file = this.#file;
    assert(file?.kind === "base", "no base is being written");
    await writeRecords(file.handle, [...this.#positionRecords(), endRecord(file.keys)]);
    const { size } = await file.handle.stat();
    if (size > MAX_BASE_BYTES)
      throw new AgentError("AGENT_STATE_WRITE", `The agent's state is too large to save: ${size} bytes`);
    await this.close();
    await rename(join(directory, TEMPORARY_FILE), join(directory, BASE_FILE));
    this.#position = { ...this.#position, baseBytes: size };
    for (const generation of await listJournals(directory))
      if (generation < this.#position.generation) await unlink(join(directory, journalName(generation)));
    await this.startJournal();
    return file.keys;
  }

  async startJournal(): Promise<void> {
    const path = join(this.#options.directory, journalName(this.#position.generation));
    // Unlink instead of truncating, so that another agent that still has the journal open cannot corrupt the new file.
    await unlink(path).catch(() => {});
    const header = this.#header();
    this.#file = { kind: "journal", handle: await open(path, "wx", 0o600), bytes: header.length };
    await writeRecords(this.#file.handle, [header]);
  }

  /** Appends records to the journal, up to the delta `sequence`. Compacts the journal if it has grown too large. */
  async append(records: readonly Buffer[], sequence: number): Promise<void> {
    const file = this.#file;
    assert(file?.kind === "journal", "no journal is open");
    await writeRecords(file.handle, records);
    file.bytes += bytesOf(records);
    this.#position = { ...this.#position, sequence };
    const { minJournalBytes = DEFAULT_MIN_JOURNAL_BYTES } = this.#options;
    if (file.bytes > Math.max(minJournalBytes, this.#position.baseBytes / 2)) await this.#compact();
  }

  /**
   * Checks that `sequence`, the last delta read back from disk, is also the last delta written.
   * @throws AgentError AGENT_STATE_CORRUPT if the sequence numbers differ.
   */
  verifyReadUpTo(sequence: number): void {
    const written = this.#position.sequence;
    if (sequence !== written)
      throw new AgentError(
        "AGENT_STATE_CORRUPT",
        `Only ${sequence} of ${written} changes can be read from the saved state`,
      );
  }

  async sync(): Promise<void> {
    await this.#file?.handle.datasync();
  }

  async close(): Promise<void> {
    await this.sync();
    await this.#file?.handle.close();
    this.#file = undefined;
  }

  /** Removes the base snapshot, so that the next run cannot restore stale state. Never throws. */
  async discard(): Promise<void> {
    await this.#file?.handle.close().catch(() => {});
    this.#file = undefined;
    for (const name of [BASE_FILE, TEMPORARY_FILE]) await unlink(join(this.#options.directory, name)).catch(() => {});
  }

  /**
   * Merges the journals into a new base snapshot. The journals can hold most of the state, for example after a node
   * became wide, so they are read twice and only their paths stay in memory.
   */
  async #compact(): Promise<void> {
    const { directory, hostname } = this.#options;
    const header = await readHeader(directory, hostname);
    const replay = async (onUpdates: UpdateHandler): Promise<void> =>
      this.verifyReadUpTo((await readJournals(directory, header, onUpdates)).sequence);
    const lastIndexes = new Map<string, number>();
    let index = 0;
    await replay((updates) => {
      for (const { path } of updates) lastIndexes.set(copyString(path), index++);
    });
    await this.startBase();
    await readBase(directory, hostname, (updates) =>
      this.writeBase(updates.filter(({ path }) => !lastIndexes.has(path))),
    );
    // Most deltas are too small to compress on their own.
    const newest: Update[] = [];
    index = 0;
    await replay(async (updates) => {
      for (const update of updates) if (lastIndexes.get(update.path) === index++) newest.push(update);
      if (newest.length >= MAX_RECORD_UPDATES / 2) await this.writeBase(newest.splice(0));
    });
    await this.writeBase(newest);
    await this.commitBase();
  }

  #header(): Buffer {
    const { generation, sequence } = this.#position;
    return headerRecord({ hostname: this.#options.hostname, generation, sequence, atMs: this.#options.clock.nowMs() });
  }
}
