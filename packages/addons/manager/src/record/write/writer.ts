import { existsSync, renameSync, rmSync, statSync } from "node:fs";
import { assert } from "@bulrush/base";
import { type Cidr, CidrTrie, maskCidr, parseCidr } from "@bulrush/ip";
import type { WatchBatch } from "../naming/cluster-watch.ts";
import { addUnseenLeases, applyEvents, endMissingLeases } from "../naming/leases.ts";
import type { PodRangeTries } from "../naming/namer.ts";
import { addWatchPeriod, lastWatchedMs, loadWatchPeriods } from "../naming/watch-periods.ts";
import { isDamage, SQLITE_CORRUPT } from "../storage/damage.ts";
import { type Database, type DatabaseLocation, openDatabase } from "../storage/database.ts";
import { migrate } from "../storage/migrations.ts";
import { divideSpace, limitJournal, type SqliteSpace, usedBytes } from "../storage/sqlite-space.ts";
import { initialState, transact, type DatabaseTransaction } from "../storage/transaction.ts";
import { type CleanUpStep, startCleanUp } from "./clean-up.ts";
import { importLegacyRows } from "./import-legacy.ts";
import { DEFAULT_LIMIT_BYTES, evictIfTooLarge } from "./storage-limit.ts";
import { storeChanges } from "./store-changes.ts";
import { type StoredUploads, storeUploads, type Upload } from "./store-uploads.ts";
import { Tickets } from "./tickets.ts";

/** How often the size of a PostgreSQL record is estimated, or that of SQLite's volume is read again. */
const SIZE_CHECK_INTERVAL_MS = 60_000;
/** A commit evicts at most this often, so that it ends in time. That frees far more than it adds. */
const MAX_EVICTIONS = 15;

/** The input of one transaction. */
export interface WriteBatch extends WatchBatch {
  readonly nowMs: number;
  /** Empty unless `watchedFromMs` is set. */
  readonly uploads: readonly Upload[];
  /** Set if a reader has found the file corrupt. */
  readonly isDamaged: boolean;
  /** Unless this is set, the result has no flows and gaps. */
  readonly isExported: boolean;
}

export interface Committed extends StoredUploads {
  /** When a corrupt file was replaced, if that file is still there. */
  readonly replacedMs: number | undefined;
  /** The namespace or node that lost data to make room for this batch. */
  readonly evictedOwner: string | undefined;
}

/**
 * Makes all changes to the record. On SQLite every call blocks, so the manager runs it in a worker. Calls must not
 * overlap. After any of them rejects, the next batch must start a snapshot.
 */
export class Writer {
  readonly #location: DatabaseLocation;
  readonly #ranges: PodRangeTries = { networks: new CidrTrie(), sites: new CidrTrie() };
  #tickets = new Tickets();
  #db: Database | undefined;
  /** Undefined on PostgreSQL. */
  #space: SqliteSpace | undefined;
  #schema: "unknown" | "importing" | "current" = "unknown";
  /** The leases of the snapshot in progress. */
  #foundIds: Set<string> | undefined;
  #hasSnapshot = false;
  #nextCleanUpStep: CleanUpStep | undefined;
  #sizeCheckedMs = -Infinity;

  constructor(location: DatabaseLocation) {
    this.#location = location;
  }

  /** Creates the tables, or does one step of their upgrade. Returns the number of converted rows, which is 0 at the end. */
  migrateStep(nowMs: number): Promise<number> {
    return this.#guard(async (db) => {
      if (this.#schema === "current") return 0;
      if (this.#schema === "unknown")
        await migrate(db, { ...initialState(nowMs), lost_from_ms: this.#lostFromMs(nowMs) });
      const rows = await transact(db, nowMs, importLegacyRows);
      this.#schema = rows > 0 ? "importing" : "current";
      return rows;
    });
  }

  /** Stores a batch in one transaction. */
  async commit(batch: WriteBatch): Promise<Committed> {
    const { nowMs } = batch;
    while (this.#schema !== "current") await this.migrateStep(nowMs);
    return this.#guard(async (db) => {
      if (batch.isDamaged)
        throw Object.assign(new Error("a query found the database corrupt"), { errcode: SQLITE_CORRUPT });
      const evictedOwner = await this.#makeRoom(db, batch);
      return transact(db, nowMs, async (tx) => {
        const stored = await this.#store(tx, batch);
        const isReplaced = tx.state.lost_from_ms !== null && this.#lostFromMs(nowMs) !== null;
        return { ...stored, evictedOwner, replacedMs: isReplaced ? tx.state.created_ms : undefined };
      });
    });
  }

  /** Starts or continues a cleanup. Returns true if it is complete. */
  cleanUpStep(nowMs: number): Promise<boolean> {
    return this.#guard(async (db) => {
      this.#nextCleanUpStep = await transact(db, nowMs, this.#nextCleanUpStep ?? startCleanUp);
      return this.#nextCleanUpStep === undefined;
    });
  }

  async close(): Promise<void> {
    const db = this.#db;
    this.#db = undefined;
    await db?.destroy();
  }

  async #store(tx: DatabaseTransaction, batch: WriteBatch): Promise<StoredUploads> {
    const { nowMs, watchedFromMs, starting, uploads, isExported } = batch;
    const earlierPeriods = await loadWatchPeriods(tx.db);
    await this.#followCluster(tx, batch, lastWatchedMs(earlierPeriods));
    if (watchedFromMs === undefined) return { receipts: [], flows: [], gaps: [] };
    const watchPeriods = await addWatchPeriod(tx, earlierPeriods, watchedFromMs);
    const cluster = { ranges: this.#ranges, starting, watchPeriods, firstWatchMs: tx.state.first_watch_ms ?? 0, nowMs };
    return storeUploads(tx, uploads, { cluster, tickets: this.#tickets, isExported });
  }

  async #followCluster(tx: DatabaseTransaction, batch: WatchBatch, watchedMs: number): Promise<void> {
    if (batch.startsSnapshot) {
      this.#foundIds = new Set();
      this.#hasSnapshot = true;
    }
    // A worker that has replaced another one lacks the networks.
    assert(this.#hasSnapshot || (batch.watchedFromMs === undefined && !batch.endsSnapshot), "a snapshot is needed");
    for (const { kind, cidr } of batch.newRanges) this.#ranges[kind].set(maskCidr(parseCidr(cidr) as Cidr), true);
    this.#tickets.follow(batch, tx.nowMs);
    await storeChanges(tx.db, batch.changes);
    const leaseIds = await applyEvents(tx.db, batch.events, watchedMs);
    if (this.#foundIds === undefined) return;
    for (const id of leaseIds) this.#foundIds.add(id);
    if (!batch.endsSnapshot) return;
    await endMissingLeases(tx, this.#foundIds, watchedMs);
    await addUnseenLeases(tx, watchedMs);
    this.#foundIds = undefined;
  }

  /** Evicts while the record may be too large, and returns the last owner that lost data. */
  async #makeRoom(db: Database, { nowMs, uploads }: WriteBatch): Promise<string | undefined> {
    const limitBytes = this.#space?.dataBytes ?? this.#location.limitBytes ?? DEFAULT_LIMIT_BYTES.postgres;
    const isCheckDue = Math.abs(nowMs - this.#sizeCheckedMs) >= SIZE_CHECK_INTERVAL_MS;
    let evictedOwner: string | undefined;
    for (let evictions = 0; evictions < MAX_EVICTIONS; evictions++) {
      const measuredBytes = this.#space && (await usedBytes(db));
      const isFull = measuredBytes !== undefined && measuredBytes > limitBytes;
      const mayBeFull = isFull || (measuredBytes === undefined && isCheckDue);
      const owner = mayBeFull
        ? await transact(db, nowMs, (tx) => evictIfTooLarge(tx, limitBytes, measuredBytes))
        : undefined;
      if (owner !== undefined) {
        evictedOwner = owner;
        continue;
      }
      // A batch without uploads still passes, because its events may end the leases that fill the record.
      if (isFull && uploads.length > 0)
        throw new Error("its volume or the setting StorageLimit is too small for this cluster");
      if (isCheckDue) {
        this.#sizeCheckedMs = nowMs;
        this.#space = undefined;
      }
      break;
    }
    return evictedOwner;
  }

  /** Opens the database for `work`. After a failure, it assumes nothing, because the database may have been replaced. */
  async #guard<T>(work: (db: Database) => Promise<T>): Promise<T> {
    const { url, file } = this.#location;
    try {
      return await work(await this.#open());
    } catch (error) {
      this.#schema = "unknown";
      this.#hasSnapshot = false;
      this.#tickets = new Tickets();
      this.#space = undefined;
      // The server may have become a standby, and only a new connection reaches the primary.
      if (url !== "") await this.close().catch(() => {});
      // SQLite stays open otherwise, because readers cannot open a file on a full disk alone.
      if (url === "" && isDamage(error)) {
        await this.close().catch(() => {});
        for (const suffix of ["-wal", "-shm"]) rmSync(file + suffix, { force: true });
        renameSync(file, `${file}.corrupt`);
      }
      throw error;
    }
  }

  async #open(): Promise<Database> {
    const { url, file, limitBytes = DEFAULT_LIMIT_BYTES.sqlite } = this.#location;
    if (url === "" && this.#db !== undefined && !existsSync(file)) {
      await this.close();
      throw new Error(`${file} was deleted`);
    }
    this.#db ??= await openDatabase(this.#location, "writer");
    if (url !== "") return this.#db;
    this.#space ??= await divideSpace(this.#db, file, limitBytes);
    await limitJournal(this.#db, file, this.#space);
    return this.#db;
  }

  /** Returns when the corrupt file beside the database was created, or null if there is none. */
  #lostFromMs(nowMs: number): number | null {
    const { url, file } = this.#location;
    const corrupt = url === "" ? statSync(`${file}.corrupt`, { throwIfNoEntry: false }) : undefined;
    return corrupt === undefined ? null : Math.min(nowMs, Math.floor(corrupt.birthtimeMs || corrupt.mtimeMs));
  }
}
