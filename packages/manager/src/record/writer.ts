import { randomUUID } from "node:crypto";
import { existsSync, renameSync, rmSync, statSync } from "node:fs";
import { assert, pushAll } from "@bulrush/base";
import { type Cidr, CidrTrie, maskCidr, parseCidr } from "@bulrush/ip";
import { endsOf, type FlowGap, type FlowUpload, type RecordedFlow } from "@bulrush/proto/flows";
import { cleanUp } from "./clean-up.ts";
import type { WatchBatch } from "./cluster-watch.ts";
import { enterUpload, type Ledger, ledgerOf, saveLedgers } from "./coverage.ts";
import { isDamage, SQLITE_CORRUPT } from "./damage.ts";
import { type Database, loadJson, type Location, type Meta, migrate, openDatabase, save, write } from "./database.ts";
import { storeFlows } from "./flow-rows.ts";
import { type NamedFlow, nameFlows, type PodRanges, type Report } from "./naming.ts";
import { addUnseenRuns, addWatch, applyChanges, endMissing, peerExpander } from "./tenures.ts";

/** The pause before waiting flows are tried again, and how much of them one batch tries. */
const RETRY = { afterMs: 1500, bytes: 4 * 1024 * 1024, reports: 500 } as const;

/** An upload by the manager's clock. */
export type Upload = FlowUpload & Pick<Report, "isAuthenticated">;

export interface Batch extends WatchBatch {
  readonly nowMs: number;
  /** Empty unless `watchedFromMs` is set. */
  readonly uploads: readonly Upload[];
  /** Set if a reader has found the file corrupt. */
  readonly isDamaged: boolean;
  /** Unless this is set, the result has no flows and gaps. */
  readonly isExported: boolean;
}

export interface Committed {
  /** The flows that got their names in this batch, before they were merged, and the uploads' gaps. */
  readonly flows: readonly RecordedFlow[];
  readonly gaps: readonly FlowGap[];
  /** When a corrupt file was replaced, if that file is still there. */
  readonly replacedMs: number | undefined;
}

/** Makes all changes to the record. On SQLite every call blocks, so the manager runs it in a worker. Calls must not overlap. */
export class Writer {
  readonly #location: Location;
  readonly #ranges: PodRanges = { networks: new CidrTrie(), sites: new CidrTrie() };
  #db: Database | undefined;
  #isMigrated = false;
  /** The tenures of the snapshot in progress. */
  #found: Set<string> | undefined;
  #hasSnapshot = false;

  constructor(location: Location) {
    this.#location = location;
  }

  /** Stores a batch in one transaction. If it rejects, the next batch must start a snapshot. */
  commit(batch: Batch): Promise<Committed> {
    return this.#write(batch.nowMs, batch.isDamaged, async (db, meta) => {
      await this.#follow(db, meta, batch);
      const isReplaced = meta.lostFromMs !== undefined && existsSync(`${this.#location.file}.corrupt`);
      const replacedMs = isReplaced ? meta.createdMs : undefined;
      if (batch.watchedFromMs === undefined) return { flows: [], gaps: [], replacedMs };
      addWatch(meta, batch.watchedFromMs, batch.nowMs);
      return { ...(await this.#record(db, meta, batch)), replacedMs };
    });
  }

  /** Deletes what has expired. */
  cleanUp(nowMs: number): Promise<void> {
    return this.#write(nowMs, false, (db, meta) => cleanUp(db, meta, nowMs));
  }

  async close(): Promise<void> {
    await this.#db?.destroy();
    this.#db = undefined;
  }

  async #write<T>(nowMs: number, isDamaged: boolean, change: (db: Database, meta: Meta) => Promise<T>): Promise<T> {
    const { url, file } = this.#location;
    try {
      if (isDamaged) throw Object.assign(new Error("a query found the database corrupt"), { errcode: SQLITE_CORRUPT });
      if (url === "" && this.#db !== undefined && !existsSync(file)) {
        await this.close();
        throw new Error(`${file} was deleted`);
      }
      this.#db ??= await openDatabase(this.#location, "writer");
      if (!this.#isMigrated) await migrate(this.#db);
      this.#isMigrated = true;
      const lost = url === "" ? statSync(`${file}.corrupt`, { throwIfNoEntry: false }) : undefined;
      const lostFromMs = lost && Math.min(nowMs, Math.floor(lost.birthtimeMs || lost.mtimeMs));
      const initial = { createdMs: nowMs, steadyMs: nowMs, flows: 0, watches: [], ...(lostFromMs && { lostFromMs }) };
      return await write(this.#db, initial, change);
    } catch (error) {
      // The connection stays open otherwise, because readers cannot open a file on a full disk alone.
      [this.#isMigrated, this.#hasSnapshot] = [false, false];
      if (url === "" && isDamage(error)) {
        await this.close().catch(() => (this.#db = undefined));
        for (const suffix of ["-wal", "-shm"]) rmSync(file + suffix, { force: true });
        renameSync(file, `${file}.corrupt`);
      }
      throw error;
    }
  }

  async #follow(db: Database, meta: Meta, batch: Batch): Promise<void> {
    if (batch.startsSnapshot) [this.#found, this.#hasSnapshot] = [new Set(), true];
    // A worker that has replaced another one lacks the networks.
    assert(this.#hasSnapshot || (batch.watchedFromMs === undefined && !batch.endsSnapshot), "a snapshot is needed");
    for (const [kind, text = ""] of batch.ranges.map((range) => range.split(" ")))
      this.#ranges[kind as keyof PodRanges].set(maskCidr(parseCidr(text) as Cidr), true);
    for (const id of await applyChanges(db, meta, batch.changes)) this.#found?.add(id);
    if (!batch.endsSnapshot || this.#found === undefined) return;
    await endMissing(db, meta, this.#found, batch.nowMs);
    await addUnseenRuns(db, meta, batch.nowMs);
    this.#found = undefined;
  }

  async #record(db: Database, meta: Meta, { nowMs, uploads, starting, isExported }: Batch) {
    const reports = await takeWaiting(db, nowMs);
    const nodes = uploads.map(({ node }) => node);
    const ledgers = await loadJson<Ledger>(db, "ledgers", nodes);
    const gaps: FlowGap[] = [];
    for (const upload of uploads) {
      // No node can move the start back, which would lower the coverage of all others.
      meta.startMs ??= Math.max(meta.createdMs, Math.min(upload.fromMs, nowMs));
      const entered = enterUpload(ledgerOf(ledgers, upload.node, upload.fromMs), upload);
      if (entered === undefined) continue;
      pushAll(gaps, entered);
      reports.push(upload);
    }
    await saveLedgers(db, ledgers);
    const ranges = this.#ranges;
    const { named, waiting } = await nameFlows(db, reports, { ...meta, nowMs, starting, ranges });
    const rows = waiting.map((report) => {
      const json = JSON.stringify(report);
      return { id: randomUUID(), due_ms: nowMs + RETRY.afterMs, size: json.length, json };
    });
    await save(db, "waiting", rows, ["json"]);
    const flows = await storeFlows(db, meta, named, ranges);
    if (!isExported) return { flows: [], gaps: [] };
    const expand = await peerExpander(db, flows.flatMap(endsOf));
    const withLabels = (flow: NamedFlow) => ({
      ...flow,
      source: expand(flow.source),
      destination: expand(flow.destination),
    });
    return { flows: flows.map(withLabels), gaps };
  }
}

/** Removes and returns the reports that are due. It takes more than a batch can add, so the table stays small. */
async function takeWaiting(db: Database, nowMs: number): Promise<Report[]> {
  const due = db.selectFrom("waiting").select(["id", "size"]).where("due_ms", "<=", nowMs);
  let bytes = 0;
  const ids = (await due.orderBy("due_ms").limit(RETRY.reports).execute())
    .filter(({ size }) => (bytes += size) - size < RETRY.bytes)
    .map(({ id }) => id);
  if (ids.length === 0) return [];
  const rows = await db.deleteFrom("waiting").where("id", "in", ids).returning("json").execute();
  return rows.map(({ json }) => JSON.parse(json) as Report);
}
