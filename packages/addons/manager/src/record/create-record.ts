/**
 * The flow record. See the package's README, and docs/design/flows.md.
 *
 * ```
 *  cluster state ──> ClusterWatch ──┐
 *  agents ──> upload server ────────┴──> WriteLoop ──> write worker ──> SQLite or PostgreSQL
 *                                            └──> export                      │
 *  API, advice ──> QueryRunner ──> query workers <────────────────────────────┘
 * ```
 */
import { join } from "node:path";
import { abortable } from "@bulrush/base";
import type { FleetProblem } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { httpError, httpStatusOf } from "@bulrush/server-runtime";
import type { StoredIndex } from "../advice/stored-index.ts";
import { storageLimitBytes } from "../config/manager-table.ts";
import type { Context } from "../context.ts";
import { startFlowExport } from "../export/flow-export.ts";
import { type QueryOptions, QueryRunner } from "./query-runner.ts";
import { DAY_MS } from "./storage/buckets.ts";
import { isDamage } from "./storage/damage.ts";
import type { DatabaseLocation } from "./storage/database.ts";
import { describeWorkerError } from "./threads.ts";
import type { Receipt, Upload } from "./write/store-uploads.ts";
import { WriteLoop } from "./write-loop.ts";

export type RecordProblem = Pick<FleetProblem, "kind" | "message" | "remedy">;

export interface RecordWriter {
  /** Resolves once an upload is committed, or refused for its tickets. Rejects with HTTP status 503 for a retry. */
  store(upload: Upload): Promise<Receipt>;
  /** Rejects with HTTP status 429 if the caller has too many queries, and 503 if the database cannot answer in time. */
  query(query: FlowQuery, options: QueryOptions): Promise<FlowRecord>;
  problems(): RecordProblem[];
  stop(): Promise<void>;
}

/** Starts the record. Call it before the state starts to load. */
export function createRecord(
  context: Pick<Context, "config" | "state" | "env" | "clock" | "logger" | "metrics">,
  index: StoredIndex,
): RecordWriter {
  const { config, clock, metrics } = context;
  const file = join(config.StateDir, "flows.db");
  const location = { url: config.DatabaseURL, file, limitBytes: storageLimitBytes(config.StorageLimit) };
  const errors = metrics.counter({
    name: "bulrush_flow_record_storage_errors_total",
    help: "Failed reads and writes of the flow database",
  });
  const stored = metrics.counter({ name: "bulrush_flow_record_uploaded_flows_total", help: "Flows in stored uploads" });
  const flowExport = startFlowExport(context);
  let replacedMs: number | undefined;
  let eviction: { readonly owner: string; readonly atMs: number } | undefined;
  const queries = new QueryRunner({ ...context, location, index });
  const writes = new WriteLoop({
    ...context,
    location,
    isExported: flowExport !== undefined,
    onError: () => errors.inc(),
    onCommit(committed) {
      flowExport?.add(committed.flows, committed.gaps);
      replacedMs = committed.replacedMs;
      if (committed.evictedOwner !== undefined) eviction = { owner: committed.evictedOwner, atMs: clock.nowMs() };
    },
  });

  return {
    store(upload) {
      const flows = upload.flows.length + upload.repeats.length;
      // An async function would keep the parsed upload in memory until the commit.
      return writes.store(upload).then((receipt) => {
        if (receipt.staleRepeats.length === 0) stored.inc(flows);
        return receipt;
      });
    },

    async query(query, options) {
      await abortable(writes.opened, options.signal);
      try {
        return await queries.run(query, options);
      } catch (error) {
        if (options.signal.aborted || httpStatusOf(error) === 429) throw error;
        errors.inc();
        if (location.url === "" && isDamage(error)) writes.reportDamage();
        throw httpError(
          503,
          `The manager cannot read the flow record: ${writes.failure ?? describeWorkerError(error)}`,
        );
      }
    },

    problems() {
      const isRecent = (ms: number): boolean => clock.nowMs() - ms < DAY_MS;
      const problems: RecordProblem[] = [];
      if (writes.failure !== undefined) problems.push(storageFailing(location, config.StateDir, writes.failure));
      if (replacedMs !== undefined && isRecent(replacedMs)) problems.push(recordLost(file, replacedMs));
      if (eviction !== undefined && isRecent(eviction.atMs)) problems.push(storageFull(eviction.owner));
      return problems;
    },

    async stop() {
      await writes.stop();
      await Promise.all([queries.stop(), flowExport?.stop()]);
    },
  };
}

/**
 * @problem FlowStorageFailing The manager cannot write the flow record. Remedy: Enlarge the volume, or restore
 * PostgreSQL, before the agents' spools overflow.
 */
function storageFailing({ url }: DatabaseLocation, directory: string, cause: string): RecordProblem {
  return {
    kind: "FlowStorageFailing",
    message: `The manager cannot write the flow record, so agents keep flows until their spools are full: ${cause}`,
    remedy:
      url === ""
        ? `Check the free space and permissions of ${directory}, and enlarge its volume if it is full`
        : "Check that PostgreSQL is running, reachable and not full, and the manager's DatabaseURL",
  };
}

/**
 * @problem FlowRecordLost A corrupt flow database was replaced. Remedy: Check the volume. Until the new record has seen
 * the rare connections, checks and drafts miss them.
 */
function recordLost(file: string, replacedMs: number): RecordProblem {
  return {
    kind: "FlowRecordLost",
    message: `The flow database was corrupt. A new record began at ${new Date(replacedMs).toISOString()}`,
    remedy: `Check the volume, and observe for longer before you trust a check. Delete ${file}.corrupt to free its space`,
  };
}

/**
 * @problem FlowStorageFull The manager has evicted history from the namespace that uses the most storage. Remedy: Look
 * for a scan or a controller that keeps rewriting objects there. Otherwise, raise `manager.storage.size`.
 */
function storageFull(owner: string): RecordProblem {
  return {
    kind: "FlowStorageFull",
    message: `The flow record has evicted history of ${owner || "the nodes"}, which uses the most of its storage`,
    remedy: "Look for a scan there, or raise manager.storage.size (the setting StorageLimit)",
  };
}
