/**
 * The flow record. See docs/design/flows.md.
 *
 * ```
 *  ClusterState ──> ClusterWatch ──┐ one batch      write worker: name, merge ──> SQLite or PostgreSQL
 *  agents ──> upload server ───────┴─ at a time ──>      └──> export                    │
 *  API, advice ──> FairWorkers ──> query workers <──────────────────────────────────────┘
 * ```
 */
import { join } from "node:path";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { abortable, messageOf, pushAll, sleep, truncate, withTimeout } from "@bulrush/base";
import type { FleetProblem } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import { FairWorkers, httpError } from "@bulrush/server";
import workerpool from "workerpool";
import type { Context } from "../context.ts";
import { startFlowExport } from "../export/flow-export.ts";
import { ClusterWatch } from "./cluster-watch.ts";
import { isDamage } from "./damage.ts";
import type { ReadRequest } from "./read-record.ts";
import type { Committed, Upload } from "./writer.ts";

const HOUR_MS = 3_600_000;
/** The pauses between commits: after one, so that uploads share the next; without uploads; and after a failure. */
const PAUSE_MS = { busy: 50, idle: 2000, failed: 1000 } as const;
const BATCH = { bytes: 2 * 1024 * 1024, uploads: 400 } as const;
const TIMEOUT_MS = { commit: 60_000, cleanUp: 600_000, query: 30_000, close: 2000 } as const;
/** A commit that takes longer is reported. */
const STALLED_MS = 15_000;
const QUERY_HEAP_MIB = 384;

export interface QueryOptions extends Pick<ReadRequest, "readable" | "selectors"> {
  /** Callers take turns. */
  readonly caller?: string;
  readonly signal: AbortSignal;
}

export type FlowRecorder = ReturnType<typeof createRecord>;

export type Problem = Pick<FleetProblem, "kind" | "message" | "remedy">;
/** As text, an upload that waits is one object for the garbage collector. */
type Queued = PromiseWithResolvers<void> & { readonly json: string; readonly flows: number };

const scriptOf = (name: string): URL => new URL(`${name}.${import.meta.url.slice(-2)}`, import.meta.url);

/**
 * Starts the record. It retries every failure of the database. Call it before the state starts to load.
 *
 * @problem FlowStorageFailing The manager cannot write the flow record. Remedy: Enlarge the volume, or restore
 * PostgreSQL, before the agents' spools overflow.
 * @problem FlowRecordLost A corrupt flow database was replaced. Remedy: Check the volume, and use `--since` to exclude
 * the lost period from checks.
 */
export function createRecord(context: Pick<Context, "config" | "state" | "env" | "clock" | "logger" | "metrics">) {
  const { config, state, clock, logger, metrics } = context;
  const location = { url: config.DatabaseURL, file: join(config.StateDir, "flows.db") };
  const watch = new ClusterWatch(state, clock);
  const flowExport = startFlowExport(context);
  const readers = new FairWorkers({ script: scriptOf("query-worker"), heapMiB: QUERY_HEAP_MIB, clock, logger });
  const writer = workerpool.pool(fileURLToPath(scriptOf("write-worker")), {
    maxWorkers: 1,
    workerType: "thread",
    workerThreadOpts: { resourceLimits: { maxOldGenerationSizeMb: 512, maxYoungGenerationSizeMb: 24 } },
  });
  const errors = metrics.counter({
    name: "bulrush_flow_record_storage_errors_total",
    help: "Failed reads and writes of the flow database",
  });
  const stored = metrics.counter({ name: "bulrush_flow_record_uploaded_flows_total", help: "Flows in stored uploads" });
  const queue: Queued[] = [];
  const opened = Promise.withResolvers<void>();
  const terminated = new AbortController();
  let wake = new AbortController();
  let [isStopping, isDamaged, isBatchFull, committingMs] = [false, false, false, Infinity];
  let failure: string | undefined;
  let replacedMs: number | undefined;
  let cancelTick = clock.after(0, function tick() {
    watch.tick();
    cancelTick = clock.after(1000, tick);
  });
  state.subscribe({ onStatusUpdated: () => wake.abort() });

  async function call<T>(method: "commit" | "cleanUp" | "close", ...args: unknown[]): Promise<T> {
    // The pool would start another thread, which nothing would end.
    terminated.signal.throwIfAborted();
    return (await writer.exec(method, [location, ...args]).timeout(TIMEOUT_MS[method])) as T;
  }

  async function commit(): Promise<void> {
    const watched = watch.take();
    const taken: Queued[] = [];
    const mayTake = watched.watchedFromMs !== undefined;
    for (let bytes = 0; mayTake && queue[0] && bytes < BATCH.bytes && taken.length < BATCH.uploads; ) {
      bytes += queue[0].json.length;
      taken.push(queue.shift() as Queued);
    }
    isBatchFull = mayTake && queue.length > 0;
    const batch = { ...watched, nowMs: clock.nowMs(), isDamaged, isExported: flowExport !== undefined };
    const uploads = taken.map(({ json }) => json);
    [isDamaged, committingMs] = [false, clock.monotonicMs()];
    try {
      const committed = await call<Committed>("commit", batch, uploads);
      if (failure !== undefined) logger.info("Resumed writing the flow record");
      [failure, replacedMs] = [undefined, committed.replacedMs];
      flowExport?.add(committed.flows, committed.gaps);
      for (const { flows, resolve } of taken) {
        stored.inc(flows);
        resolve();
      }
    } catch (error) {
      if (failure !== causeOf(error) && !isStopping)
        logger.error("Failed to write the flow record", { cause: causeOf(error) });
      failure = causeOf(error);
      errors.inc();
      watch.repeat(watched.changes);
      pushAll(queue, taken);
    }
    committingMs = Infinity;
    opened.resolve();
    const refusal = refusalOf();
    if (refusal !== undefined) for (const { reject } of queue.splice(0)) reject(refusal);
  }

  function refusalOf(): Error | undefined {
    if (failure !== undefined) return httpError(503, `The manager cannot write the flow record: ${failure}`);
    if (state.status !== "in-sync") return httpError(503, "The manager is not in sync, so it cannot name flows");
    return isStopping ? httpError(503, "The manager is stopping") : undefined;
  }

  async function run(): Promise<void> {
    // Also run it soon after a start, for a manager that never stays up for an hour.
    let cleanUpAtMs = clock.monotonicMs() + HOUR_MS / 6;
    while (!isStopping) {
      await commit();
      if (clock.monotonicMs() > cleanUpAtMs) {
        cleanUpAtMs = clock.monotonicMs() + HOUR_MS;
        await call("cleanUp", clock.nowMs()).catch((error: unknown) =>
          logger.warn("Failed to delete expired flows", { cause: causeOf(error) }),
        );
        // This ends any tenure that another replica reopened with a late update, just before it died.
        if (location.url !== "") watch.refresh();
      }
      if (failure === undefined && (watch.isBehind || isBatchFull)) continue;
      await sleep(clock, failure === undefined ? PAUSE_MS.busy : PAUSE_MS.failed);
      wake = new AbortController();
      if (queue.length === 0 && !watch.isBehind && !isStopping)
        await sleep(clock, PAUSE_MS.idle, wake.signal).catch(() => {});
    }
    // The last batch tells the next process until when this one has watched.
    await commit();
    await call("close");
  }
  const running = run().catch((error: unknown) => logger.debug("The flow record's writer has ended", { error }));

  return {
    /** Resolves once an upload is committed. Rejects with HTTP status 503 if it should be sent again. */
    store(upload: Upload): Promise<void> {
      const refusal = refusalOf();
      if (refusal !== undefined) return Promise.reject(refusal);
      const queued = { json: JSON.stringify(upload), flows: upload.flows.length, ...Promise.withResolvers<void>() };
      queue.push(queued);
      wake.abort();
      return queued.promise;
    },

    /** Rejects with HTTP status 429 if the caller has too many queries, and 503 if the database cannot answer in time. */
    async query(query: FlowQuery, { caller = "", signal, ...filters }: QueryOptions): Promise<FlowRecord> {
      await abortable(opened.promise, signal);
      const input = () => [location, { query, ...filters, nowMs: clock.nowMs() }];
      const { pages, ...record } = await readers
        .run<Omit<FlowRecord, "flows"> & { pages: string[] }>({
          owner: caller,
          timeoutMs: TIMEOUT_MS.query,
          signal,
          input,
        })
        .catch((error: unknown) => {
          if (signal.aborted || (error as { statusCode?: number }).statusCode === 429) throw error;
          errors.inc();
          isDamaged ||= location.url === "" && isDamage(error);
          throw httpError(503, `The manager cannot read the flow record: ${failure ?? causeOf(error)}`);
        });
      const flows: RecordedFlow[] = [];
      for (const page of pages) {
        pushAll(flows, JSON.parse(page) as RecordedFlow[]);
        await yieldToEventLoop(undefined, { signal });
      }
      return { ...record, flows };
    },

    problems(): Problem[] {
      const cause = failure ?? (clock.monotonicMs() - committingMs > STALLED_MS ? "the database does not respond" : "");
      const unwritable = {
        kind: "FlowStorageFailing",
        message: `The manager cannot write the flow record, so agents keep flows until their spools are full: ${cause}`,
        remedy:
          location.url === ""
            ? `Check the free space and permissions of ${config.StateDir}, and enlarge its volume if it is full`
            : "Check that PostgreSQL is running, reachable and not full, and the manager's DatabaseURL",
      };
      const replaced = {
        kind: "FlowRecordLost",
        message: `The flow database was corrupt. A new record began at ${new Date(replacedMs ?? 0).toISOString()}`,
        remedy: `Check the volume, and use --since to check policies against the new record. The old file is ${location.file}.corrupt`,
      };
      const isRecent = clock.nowMs() - (replacedMs ?? -Infinity) < 24 * HOUR_MS;
      return [...(cause === "" ? [] : [unwritable]), ...(isRecent ? [replaced] : [])];
    },

    async stop(): Promise<void> {
      isStopping = true;
      wake.abort();
      cancelTick();
      await withTimeout(clock, TIMEOUT_MS.close, () => running).catch(() => {});
      terminated.abort();
      await Promise.all([writer.terminate(true), readers.stop(), flowExport?.stop()]);
    },
  };
}

/** The error for a host with several addresses has only a code. */
function causeOf(error: unknown): string {
  return truncate((error as Error).message || ((error as { code?: string }).code ?? messageOf(error)), 300);
}
