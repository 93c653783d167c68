import { randomUUID } from "node:crypto";
import { Backoff, type Clock, Throttle } from "@bulrush/base";
import type { NodeProblem } from "@bulrush/proto";
import { type FlowUpload, MAX_REPEAT_DELAY_MS } from "@bulrush/proto/flows";
import type { Logger } from "@bulrush/runtime";
import type { ManagerClient, UploadResult } from "./manager-client.ts";
import type { UploadBatch, Spool } from "./spool.ts";
import { TicketCache } from "./ticket-cache.ts";

/** An upload without flows tells the manager that the node was observed. */
const HEARTBEAT_MS = 55_000;
/** New flows are uploaded at once this many times, and then at this interval. */
const NEW_FLOWS = { burst: 60, intervalMs: 10_000 } as const;
/** Repeated flows wait in proportion to their number, so that a node sends about one per second. */
const REPEATS = { minMs: 5000, perFlowMs: 1000 } as const;
/** Repeated denials wait at most this long, which leaves time to capture and store them within 30 seconds. */
const URGENT_INTERVAL_MS = 20_000;
/** A shorter failure, such as a restart of the manager, is not reported. */
const NOTICE_AFTER_MS = 30_000;

/** An upload that the manager may already have stored, and that therefore cannot change. */
interface Upload extends Omit<FlowUpload, "sentMs" | "flows" | "repeats"> {
  readonly batch: UploadBatch;
}

/** The progress that the next process continues. Supports structured cloning. */
export interface UploadProgress {
  /** The end of the period that earlier uploads have covered. */
  coveredMs: number;
  pending: Upload | undefined;
  /** When a manager first stored an upload. */
  storedSinceMs?: number;
}

interface UploaderOptions {
  readonly node: string;
  readonly spool: Spool;
  readonly progress: UploadProgress;
  readonly client: Pick<ManagerClient, "upload" | "isExpected">;
  /** The clock of the flows' times. It never steps. */
  readonly clock: Pick<Clock, "nowMs">;
  readonly random: () => number;
  readonly logger: Logger;
  readonly trustedResolvers: () => string[];
  /** Awaited before flows move from the spool into an upload. Must not reject. */
  readonly beforeTake: () => Promise<void>;
}

/** Decides when to upload, and sends the spool's flows in order, one upload at a time. */
export class FlowUploader {
  /** The number of attempts that failed. */
  errors = 0;
  /** Set while uploads keep failing. */
  notice: NodeProblem | undefined;
  readonly #options: UploaderOptions;
  readonly #stream = randomUUID();
  readonly #throttle: Throttle;
  readonly #backoff: Backoff;
  readonly #lastMs = { upload: -Infinity, repeats: -Infinity, urgent: -Infinity };
  readonly #tickets = new TicketCache();
  #sequence = 0;
  #failure: { readonly sinceMs: number; readonly retryAtMs: number } | undefined;
  #sending: Promise<void> | undefined;

  constructor(options: UploaderOptions) {
    this.#options = options;
    this.#throttle = new Throttle(options.clock.nowMs(), NEW_FLOWS.burst, NEW_FLOWS.intervalMs, NEW_FLOWS.burst);
    this.#backoff = new Backoff({ initialMs: 1000, maxMs: 15_000 }, options.random);
  }

  get isFailing(): boolean {
    return this.#failure !== undefined;
  }

  /** Starts the uploads that are due. Repeated flows wait for `maxWaitMs` at most. Call it about once a second. */
  poll(maxWaitMs: number): void {
    const { clock, spool } = this.#options;
    const nowMs = clock.nowMs();
    if (this.#sending !== undefined || nowMs < (this.#failure?.retryAtMs ?? 0)) return;
    const waitMs = Math.min(maxWaitMs, MAX_REPEAT_DELAY_MS, Math.max(REPEATS.minMs, spool.size * REPEATS.perFlowMs));
    const hasRepeats = spool.size > 0 && nowMs - this.#lastMs.repeats >= waitMs;
    if (hasRepeats) {
      spool.flush();
      this.#lastMs.repeats = nowMs;
    }
    const isUrgentTurn = nowMs - this.#lastMs.urgent >= URGENT_INTERVAL_MS;
    if (isUrgentTurn) this.#lastMs.urgent = nowMs;
    const hasUrgent = isUrgentTurn && spool.flushUrgent();
    const isDue =
      hasRepeats || hasUrgent || this.isFailing || spool.bytes > 0 || nowMs - this.#lastMs.upload >= HEARTBEAT_MS;
    if (isDue || (spool.newSinceMs < Infinity && this.#throttle.take(nowMs) === 0)) void this.#send();
  }

  /** Tries to upload everything now, on up to three replicas. Never rejects. */
  async flush(): Promise<void> {
    this.#options.spool.flush();
    await this.#sending;
    for (let attempt = 0; attempt === 0 || (attempt < 3 && this.isFailing); attempt++) await this.#send();
  }

  #send(): Promise<void> {
    return (this.#sending = this.#drain().finally(() => (this.#sending = undefined)));
  }

  /** Sends uploads until one fails or they cover the present. */
  async #drain(): Promise<void> {
    const { beforeTake, clock, progress, spool } = this.#options;
    const startMs = (this.#lastMs.upload = clock.nowMs());
    do {
      if (progress.pending === undefined) await beforeTake();
      progress.pending ??= this.#nextUpload();
      const { batch } = progress.pending;
      const result = await this.#post(progress.pending);
      if (result.status !== "retry") progress.pending = undefined;
      if (result.status === "refused") spool.drop(batch, result.problem.message);
      if (result.status !== "stored") return this.#onFailure(result.problem, startMs);
      if (this.notice !== undefined) this.#options.logger.info("Resumed uploading flows");
      this.#failure = undefined;
      this.notice = undefined;
      this.#backoff.reset();
      progress.storedSinceMs ??= clock.nowMs();
    } while (progress.coveredMs < startMs || spool.newSinceMs <= startMs);
  }

  /** Makes one attempt. Each time that the manager refuses tickets, it sends the upload again with those flows whole. */
  async #post({ batch, ...upload }: Upload): Promise<Exclude<UploadResult, { status: "stale" }>> {
    const { client, clock, progress, spool } = this.#options;
    const { storedSinceMs } = progress;
    for (;;) {
      const encoded = this.#tickets.encode(batch);
      const { flows, repeats } = encoded;
      const body = (): string => JSON.stringify({ ...upload, sentMs: clock.nowMs(), storedSinceMs, flows, repeats });
      const result = await client.upload(body, repeats.length > 0);
      if (result.status === "stale") {
        this.#tickets.forget(encoded, result.staleRepeats);
        continue;
      }
      if (result.status === "stored") {
        this.#tickets.remember(encoded, result.receipt.tickets);
        spool.clockOffsetMs = result.receipt.clockOffsetMs;
      }
      return result;
    }
  }

  #nextUpload(): Upload {
    const { clock, node, progress, spool, trustedResolvers } = this.#options;
    const batch = spool.take();
    // A period counts as observed only once its new flows have left the node.
    const fromMs = progress.coveredMs;
    const toMs = (progress.coveredMs = Math.max(fromMs, Math.min(clock.nowMs(), spool.newSinceMs)));
    const completeMs = Math.min(toMs, spool.oldestMs);
    const identity = { node, stream: this.#stream, sequence: ++this.#sequence };
    return {
      ...identity,
      fromMs,
      toMs,
      completeMs,
      trustedResolvers: trustedResolvers(),
      gaps: spool.gaps.take(),
      batch,
    };
  }

  #onFailure(problem: NodeProblem, startMs: number): void {
    const { client, clock, logger } = this.#options;
    const sinceMs = this.#failure?.sinceMs ?? startMs;
    this.errors++;
    this.#failure = { sinceMs, retryAtMs: clock.nowMs() + this.#backoff.nextMs() };
    if (!client.isExpected || clock.nowMs() - sinceMs < NOTICE_AFTER_MS) return;
    if (this.notice === undefined) logger.warn("Failed to upload flows", { ...problem });
    this.notice = problem;
  }
}
