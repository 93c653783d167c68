/**
 * Divides a volume between the SQLite file and its journal. A full volume would stop every upload, and even a deletion
 * needs room in the journal, so the record starts to evict well before that:
 *
 * ```
 *  |─────────── data, up to `dataBytes` ───────────|─ headroom ─|─ journal ─|─ file system ─|
 * ```
 */
import { statfsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { sql } from "kysely";
import type { Database } from "./database.ts";

const MIB = 1024 * 1024;
const PAGE_BYTES = 4096;
/** A file system keeps the rest for its own use, and for root. */
const USABLE_SHARE = 0.92;
const JOURNAL = { share: 0.25, maxBytes: 512 * MIB, checkpointBytes: 32 * MIB } as const;
/** The room for what one transaction adds before the next eviction. */
const HEADROOM = { share: 0.2, maxBytes: 128 * MIB } as const;

export interface SqliteSpace {
  /** The record evicts when its pages in use exceed this size. */
  readonly dataBytes: number;
  readonly journalBytes: number;
}

/** Sets the journal's limits for the smaller of `limitBytes` and the file's volume, and returns the shares. */
export async function divideSpace(db: Database, file: string, limitBytes: number): Promise<SqliteSpace> {
  const { blocks, bsize } = statfsSync(dirname(file));
  // Some network file systems report no size.
  const volumeBytes = blocks * bsize || Infinity;
  // Other programs' files are not subtracted. On a shared disk, their growth would then erase the record.
  const corruptBytes = statSync(`${file}.corrupt`, { throwIfNoEntry: false })?.size ?? 0;
  const usableBytes = USABLE_SHARE * Math.max(MIB, Math.min(limitBytes, volumeBytes) - corruptBytes);
  const journalBytes = Math.min(JOURNAL.share * usableBytes, JOURNAL.maxBytes);
  const headroomBytes = Math.min(HEADROOM.share * usableBytes, HEADROOM.maxBytes);
  const checkpointPages = Math.ceil(Math.min(journalBytes / 8, JOURNAL.checkpointBytes) / PAGE_BYTES);
  await sql`PRAGMA wal_autocheckpoint = ${sql.lit(checkpointPages)}`.execute(db);
  await sql`PRAGMA journal_size_limit = ${sql.lit(2 * checkpointPages * PAGE_BYTES)}`.execute(db);
  return { dataBytes: usableBytes - journalBytes - headroomBytes, journalBytes };
}

/** Returns the size of the pages in use. The file does not shrink, but reuses its free pages. */
export async function usedBytes(db: Database): Promise<number> {
  const { rows } = await sql<{ bytes: number }>`
    SELECT (page_count - freelist_count) * page_size AS bytes
    FROM pragma_page_count, pragma_freelist_count, pragma_page_size`.execute(db);
  return rows[0]?.bytes ?? 0;
}

/** Empties a journal that overlapping readers have kept from being reused. Rejects if they do not finish in time. */
export async function limitJournal(db: Database, file: string, { journalBytes }: SqliteSpace): Promise<void> {
  const sizeBytes = statSync(`${file}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  if (sizeBytes < journalBytes / 3) return;
  const { rows } = await sql<{ busy: number }>`PRAGMA wal_checkpoint(TRUNCATE)`.execute(db);
  if (rows[0]?.busy) throw new Error(`the journal of ${file} is full, because a reader keeps a transaction open`);
}
