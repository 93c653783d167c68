import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { type CancelTimer, type Clock, putRecent, withTimeout } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { FlowBatch, FromDataplane } from "@bulrush/dataplane";
import type { Update } from "@bulrush/model";
import { ANY_ADDRESS } from "@bulrush/proto";
import { type FlowQuery, type FlowRecord, withoutSignatures } from "@bulrush/proto/flows";
import type { Logger, Metrics } from "@bulrush/service";
import type { AgentListener } from "../agent.ts";
import type { SourceFactory } from "../source/source.ts";
import { fromCheckedJson, toCheckedJson } from "./checked-json.ts";
import type { FlowExport } from "./export/flow-export.ts";
import { FlowStore } from "./flow-store.ts";
import { type Gap, GapList, overLimit } from "./gaps.ts";
import { NameResolver } from "./name-resolver.ts";
import { namespaceOf, PendingFlows, type UnnamedFlow } from "./pending-flows.ts";
import type { Totals } from "./totals.ts";

const TICK_MS = 1000;
/** A larger change of the wall clock against the monotonic clock is a step. */
const CLOCK_STEP_MS = 2000;
/** An answer has a gap for the flows that have waited longer for their names. */
const OVERDUE_MS = 30_000;
/** Bounds the time for which a query names such flows on the main thread. */
const MAX_UNNAMED = 1000;
const STOP_TIMEOUT_MS = 5000;
const MAX_EXPORTED_KEYS = 10_000;
/** The flows that had no names when the agent stopped. The next process names them. */
const PENDING_FILE = "pending-v1";

interface FlowRecorderOptions {
  readonly node: string;
  /** Empty to keep flows only in memory. */
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The recorder stops it. */
  readonly flowExport?: FlowExport | undefined;
}

/**
 * Keeps this node's flow record. See docs/design/flows.md.
 *
 * ```
 *  dataplane ─> PendingFlows ─┬─> FlowStore <─> flow worker <─> SQLite
 *                    ^        │       └─> answers for Typha and the admin socket
 *  Typha <─> NameResolver     └─> FlowExport
 * ```
 */
export class FlowRecorder implements AgentListener {
  readonly #options: FlowRecorderOptions;
  readonly #resolver: NameResolver;
  readonly #pending: PendingFlows;
  readonly #store: FlowStore;
  readonly #exportedKeys = new Map<string, true>();
  /** When this process began to record. */
  #startedMs: number | undefined;
  #disabledMs: number | undefined;
  #clockOffsetMs: number;
  #restored: Promise<void> | undefined;
  #naming: Promise<void> | undefined;
  #cancelTick: CancelTimer | undefined;

  constructor(options: FlowRecorderOptions) {
    const { clock, metrics, node } = options;
    this.#options = options;
    this.#clockOffsetMs = clock.nowMs() - clock.monotonicMs();
    this.#resolver = new NameResolver({ node, clock, hostAddresses });
    this.#pending = new PendingFlows(node, this.#resolver);
    this.#store = new FlowStore({
      ...options,
      period: () => ({ fromMs: this.#startedMs ?? this.#nowMs(), toMs: this.#disabledMs ?? this.#nowMs() }),
      onDowntime: (gaps) => this.#exportGaps(gaps),
    });
    metrics.gaugeFrom(
      { name: "bulrush_flow_record_pending_flows", help: "Flows that wait for the names of their peers" },
      () => this.#pending.size,
    );
    metrics.counterFrom(
      { name: "bulrush_flow_record_dropped_flows_total", help: "Flows that the limits of the flow record excluded" },
      () => this.#store.dropped,
    );
    metrics.counterFrom(
      { name: "bulrush_flow_record_storage_errors_total", help: "Failed reads and writes of the flow database" },
      () => this.#store.errors,
    );
  }

  /** Wraps the agent's source, through which the recorder then looks up names and answers Typha's queries. */
  attach(create: SourceFactory): SourceFactory {
    const resolver = this.#resolver;
    return (callbacks) => {
      const source = create({
        ...callbacks,
        queryFlows: (query) => this.query(query),
        async onStatusUpdated(status) {
          await callbacks.onStatusUpdated(status);
          resolver.onStatusUpdated(status);
        },
        onAddressChanges(changes) {
          for (const { address } of changes) resolver.cache.invalidate(address);
          return callbacks.onAddressChanges?.(changes);
        },
      });
      resolver.source = source;
      return source;
    };
  }

  onUpdates(updates: readonly Update[]): void {
    this.#resolver.onUpdates(updates);
  }

  onSettings(settings: Pick<FelixConfig, "DNSTrustedServers" | "FlowLogsLocalReporter" | "ShadowMode">): void {
    const { FlowLogsLocalReporter, ShadowMode } = settings;
    this.#resolver.settings = settings;
    const [fromMs, toMs] = [this.#disabledMs, this.#nowMs()];
    this.#disabledMs = FlowLogsLocalReporter === "Enabled" ? undefined : (fromMs ?? toMs);
    // The shadow dataplane starts with the first settings, and never reports that it is in sync.
    if (ShadowMode && fromMs === undefined) this.#start();
    if (fromMs === undefined || this.#disabledMs !== undefined) return;
    if (this.#startedMs === undefined) this.#start();
    else this.#addGaps([{ kind: "not-recording", fromMs, toMs, message: "Recording was disabled" }]);
  }

  onDataplane({ msg }: FromDataplane): void {
    if (msg === "DataplaneInSync") this.#start();
  }

  onFlows({ flows, gaps }: FlowBatch): void {
    this.#start();
    this.#checkClock();
    this.#addGaps(gaps);
    this.#addPending(flows.map((flow) => ({ flow })));
  }

  /**
   * Answers a query. Rejects if recording is disabled.
   *
   * @param withUnnamed Includes the flows whose names are overdue, with unknown peers.
   */
  async query(query: FlowQuery, withUnnamed = false): Promise<FlowRecord> {
    if (this.#disabledMs !== undefined)
      throw new Error("Flow recording is disabled. Set FlowLogsLocalReporter=Enabled (Helm: agent.flowLogs=true)");
    const toMs = this.#nowMs();
    const dueMs = this.#resolver.isConnected ? toMs - OVERDUE_MS : toMs;
    const overdue = this.#pending.list().filter(({ flow }) => flow.lastMs <= dueMs);
    const fromMs = Math.floor(overdue.reduce((first, { flow }) => Math.min(first, flow.firstMs), toMs));
    const gap: Gap = { kind: "no-answer", fromMs, toMs, message: "Some flows still wait for the names of their peers" };
    const totals = withUnnamed ? overdue.slice(0, MAX_UNNAMED).map((each) => this.#pending.nameNow(each)) : [];
    return this.#store.query(query, { totals, gaps: overdue.length > 0 ? [gap] : [] });
  }

  /** Saves the record. Call it after the dataplane's last batch. Never rejects. */
  async stop(): Promise<void> {
    const { clock, flowExport, logger } = this.#options;
    this.#cancelTick?.();
    this.#disabledMs ??= this.#nowMs();
    if (this.#startedMs !== undefined)
      await withTimeout(clock, STOP_TIMEOUT_MS, async () => {
        await this.#restored;
        await this.#savePending();
        await this.#store.save();
      }).catch((error: unknown) => logger.warn("Failed to save flows before stopping", { error }));
    this.#store.close();
    await flowExport?.stop();
  }

  #start(): void {
    if (this.#startedMs !== undefined || this.#disabledMs !== undefined) return;
    this.#startedMs = this.#nowMs();
    this.#restored = this.#restorePending();
    this.#tick();
  }

  #tick(): void {
    const { clock, logger } = this.#options;
    this.#cancelTick = clock.after(TICK_MS, () => this.#tick());
    this.#checkClock();
    if (this.#store.isSaveDue()) void this.#store.save();
    if (this.#pending.size === 0 || this.#naming !== undefined) return;
    this.#naming = this.#pending
      .resolve(clock.nowMs(), (totals) => this.#record(totals))
      .catch((error: unknown) => logger.warn("Failed to name flows", { error }))
      .finally(() => (this.#naming = undefined));
  }

  /** After a step of the clock, a lookup for an earlier flow would ask about the wrong time. */
  #checkClock(): void {
    const { clock } = this.#options;
    const stepMs = Math.round(clock.nowMs() - clock.monotonicMs() - this.#clockOffsetMs);
    this.#clockOffsetMs += stepMs;
    if (Math.abs(stepMs) < CLOCK_STEP_MS) return;
    this.#resolver.cache.invalidate(ANY_ADDRESS);
    for (const each of this.#pending.take()) this.#record(this.#pending.nameNow(each));
    const toMs = this.#nowMs();
    const message = "The clock was set forward, or the host was suspended";
    if (stepMs > 0) this.#addGaps([{ kind: "not-recording", fromMs: toMs - stepMs, toMs, message }]);
  }

  #addPending(flows: readonly UnnamedFlow[]): void {
    const refused = flows.filter((each) => !this.#pending.add(each));
    this.#store.dropped += refused.length;
    this.#addGaps(new GapList(refused.map(({ flow }) => overLimit(namespaceOf(flow.workload), flow))).list());
  }

  #record(totals: Totals): void {
    this.#store.add(totals);
    const { flowExport } = this.#options;
    if (flowExport === undefined) return;
    const { key, flow, buckets } = totals;
    // Exported counts are increments, so the connections of a table dump count only for a flow that is new.
    const [, , count = 0, answered = 0] = buckets[0] ?? [];
    const counts = this.#exportedKeys.has(key) && { count, answered };
    putRecent(this.#exportedKeys, key, true, MAX_EXPORTED_KEYS);
    flowExport.add([withoutSignatures({ ...flow, ...counts })], []);
  }

  #addGaps(gaps: readonly Gap[]): void {
    for (const gap of gaps) this.#store.gaps.add(gap);
    this.#exportGaps(gaps);
  }

  #exportGaps(gaps: readonly Gap[]): void {
    const { flowExport, node } = this.#options;
    for (const gap of gaps) flowExport?.add([], [{ ...gap, node }]);
  }

  async #savePending(): Promise<void> {
    const { directory, logger } = this.#options;
    const flows = this.#pending.take();
    if (directory !== "" && flows.length > 0)
      try {
        await mkdir(directory, { recursive: true, mode: 0o700 });
        return await writeFile(join(directory, PENDING_FILE), toCheckedJson(flows), { mode: 0o600, flush: true });
      } catch (error) {
        logger.warn("Failed to save the flows that wait for names", { error });
        await rm(join(directory, PENDING_FILE)).catch(() => {});
      }
    for (const each of flows) this.#record(this.#pending.nameNow(each));
  }

  async #restorePending(): Promise<void> {
    const { directory, logger } = this.#options;
    const path = join(directory, PENDING_FILE);
    const text = directory === "" ? undefined : await readFile(path, "utf8").catch(() => undefined);
    if (text === undefined) return;
    try {
      // Removing the file first ensures that no flow counts twice.
      await rm(path);
      this.#addPending(fromCheckedJson(text) as UnnamedFlow[]);
    } catch (error) {
      this.#store.errors++;
      logger.warn("Failed to restore the flows that waited for names", { path, error });
    }
  }

  #nowMs(): number {
    return Math.floor(this.#options.clock.nowMs());
  }
}

function hostAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address));
  } catch {
    // The datastore still names the host's main addresses.
    return [];
  }
}
