import { setImmediate } from "node:timers/promises";
import { deserialize } from "node:v8";
import { type Clock, messageOf, pushAll, withTimeout } from "@bulrush/base";
import { type FlowQuery, type FlowRecord, matchesQuery, type RecordedFlow } from "@bulrush/proto/flows";
import type { Logger } from "@bulrush/service";
import { SerialQueue } from "../serial-queue.ts";
import { answerQuery, type Unsaved } from "./answer-query.ts";
import { FlowThread } from "./flow-thread.ts";
import type { WorkerReply, WorkerRequest } from "./flow-worker.ts";
import { type Gap, GapList, overLimit } from "./gaps.ts";
import { Quota } from "./quota.ts";
import { addTotals, HOUR_MS, MINUTE_MS, RETENTION_MS, type Totals, weightOf } from "./totals.ts";

/** The total weight of the unsaved flows. See {@link Quota}. */
const CAPACITY = 16_000;
const QUERY_TIMEOUT_MS = 4000;
const MAX_WAITING_QUERIES = 16;

interface FlowStoreOptions {
  /** Empty to keep flows only in memory. */
  readonly directory: string;
  readonly node: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the period in which this process has recorded. */
  readonly period: () => Pick<Unsaved, "fromMs" | "toMs">;
  /** Receives the gap since the previous process, which the store has already recorded. */
  readonly onDowntime: (gaps: readonly Gap[]) => void;
}

/** Sums flows in memory and moves them to the database. Without a usable disk, it keeps the flows of the last hour. */
export class FlowStore {
  /** The number of flows that the limits excluded. */
  dropped = 0;
  /** The number of reads and writes that failed. */
  errors = 0;
  readonly gaps: GapList = new GapList();
  readonly #options: FlowStoreOptions;
  readonly #thread: FlowThread;
  readonly #calls = new SerialQueue();
  readonly #totals = new Map<string, Totals>();
  #quota = new Quota(CAPACITY);
  #saving: Unsaved | undefined;
  /** The monotonic time at which the last save ended, or Infinity during one. */
  #savedAtMs: number;
  #isFull = false;
  #hasSaved = false;
  #saveError: string | undefined;
  #waitingQueries = 0;

  constructor(options: FlowStoreOptions) {
    this.#options = options;
    this.#thread = new FlowThread(options.clock);
    this.#savedAtMs = options.clock.monotonicMs();
  }

  add(added: Totals): void {
    const old = this.#totals.get(added.key);
    if (old !== undefined || this.#quota.admit(added, weightOf(added)))
      this.#totals.set(added.key, addTotals(old, added));
    else {
      this.dropped++;
      this.#isFull = true;
      this.gaps.add(overLimit(added.namespace, added.flow));
    }
  }

  isSaveDue(): boolean {
    const { size } = this.#totals;
    const elapsedMs = this.#options.clock.monotonicMs() - this.#savedAtMs;
    if (this.#isFull) return elapsedMs >= MINUTE_MS / 2;
    if (size === 0 && this.#hasSaved) return elapsedMs >= 15 * MINUTE_MS;
    // A save rewrites every active flow, so a busy node saves less often.
    return elapsedMs >= Math.min(MINUTE_MS + size * 500, 5 * MINUTE_MS);
  }

  /** Writes the unsaved flows and gaps. Never rejects, and stays pending while the disk is stalled. */
  save(): Promise<void> {
    const { clock, directory, logger, onDowntime } = this.#options;
    this.#savedAtMs = Infinity;
    return this.#calls.run(async () => {
      const unsaved = (this.#saving = this.#unsaved(this.#takeTotals(), this.gaps.take()));
      let reply = directory === "" ? { error: "StateDir is none" } : await this.#call({ directory, unsaved });
      if (reply.isSetAside)
        reply = await this.#call({ directory, unsaved: { ...unsaved, gaps: [...unsaved.gaps, ...this.gaps.list()] } });
      const { saved, error } = reply;
      if (error !== this.#saveError && directory !== "") {
        if (error === undefined) logger.info("Resumed saving flows", { directory });
        else logger.warn("Failed to save flows; keeping those of the last hour in memory", { directory, error });
      }
      this.#saveError = error;
      this.#saving = undefined;
      this.#savedAtMs = clock.monotonicMs();
      if (saved === undefined) return this.#keepRecent(unsaved);
      this.#hasSaved = true;
      this.dropped += saved.dropped;
      onDowntime(saved.downtime);
    });
  }

  /** Answers from memory alone, with a gap, if the database fails or is slow. `extra` counts only for this answer. */
  async query(query: FlowQuery, extra?: Pick<Unsaved, "totals" | "gaps">): Promise<FlowRecord> {
    const { clock, directory } = this.#options;
    const anyTime = { ...query, sinceMs: 0, untilMs: Infinity };
    const inMemory = (...gaps: Gap[]): Unsaved => {
      const totals = [...(this.#saving?.totals ?? []), ...this.#totals.values(), ...(extra?.totals ?? [])];
      return this.#unsaved(
        totals.filter(({ flow }) => matchesQuery(flow, anyTime)),
        [...(this.#saving?.gaps ?? []), ...this.gaps.list(), ...(extra?.gaps ?? []), ...gaps],
      );
    };
    if (directory === "") return answerQuery(query, inMemory());
    try {
      if (this.#waitingQueries >= MAX_WAITING_QUERIES) throw new Error("too many queries are waiting for the disk");
      this.#waitingQueries++;
      const { answer, error } = await withTimeout(clock, QUERY_TIMEOUT_MS, (signal) =>
        this.#calls.run(async (): Promise<WorkerReply> => {
          this.#waitingQueries--;
          return signal.aborted ? {} : this.#call({ directory, query, unsaved: inMemory() });
        }),
      );
      if (answer === undefined) throw new Error(error);
      const flows: RecordedFlow[] = [];
      for (const page of answer.pages) pushAll(flows, deserialize(await setImmediate(page)) as RecordedFlow[]);
      return { ...answer.record, flows };
    } catch (error) {
      const gap = this.#historyGap("no-answer", `Cannot read the saved flows: ${messageOf(error)}`);
      return answerQuery(query, inMemory(gap));
    }
  }

  /** Ends the worker thread, without saving. */
  close(): void {
    this.#thread.stop();
  }

  async #call(request: WorkerRequest): Promise<WorkerReply> {
    const { directory, logger } = this.#options;
    const reply = await this.#thread.call(request);
    if (reply.error !== undefined) this.errors++;
    if (reply.isSetAside) {
      logger.warn("Set aside the corrupt flow record and started a new one", { directory, error: reply.error });
      this.gaps.add(this.#historyGap("storage", "The saved flows were corrupt"));
    }
    return reply;
  }

  #historyGap(kind: Gap["kind"], message: string): Gap {
    const toMs = Math.floor(this.#options.clock.nowMs());
    return { kind, fromMs: Math.max(0, toMs - RETENTION_MS), toMs, message };
  }

  #unsaved(totals: readonly Totals[], gaps: readonly Gap[]): Unsaved {
    const { clock, node, period } = this.#options;
    return { ...period(), node, nowMs: Math.floor(clock.nowMs()), totals, gaps };
  }

  #takeTotals(): Totals[] {
    const totals = [...this.#totals.values()];
    this.#totals.clear();
    this.#isFull = false;
    this.#quota = new Quota(CAPACITY);
    return totals;
  }

  /** Takes back what a save could not write. */
  #keepRecent({ totals, gaps, nowMs }: Unsaved): void {
    const message = `Cannot save flows: ${this.#saveError}`;
    const newer = this.#takeTotals();
    for (const gap of gaps) this.gaps.add(gap);
    for (const each of totals) {
      const buckets = each.buckets.filter(([fromMs, toMs]) => {
        const isRecent = Math.abs(nowMs - toMs) <= HOUR_MS;
        if (!isRecent) this.gaps.add({ kind: "storage", fromMs, toMs, message });
        return isRecent;
      });
      if (buckets.length > 0) this.add({ ...each, buckets });
    }
    for (const each of newer) this.add(each);
  }
}
