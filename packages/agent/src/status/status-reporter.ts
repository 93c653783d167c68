import { type CancelTimer, messageOf, setOrDelete, withTimeout } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { FromDataplane } from "@bulrush/dataplane";
import type { StatusStore } from "@bulrush/datastore";
import type { Runtime } from "@bulrush/runtime";
import { endpointKey, isEndpointKey, statusPrefix } from "./status-keys.ts";

export type StatusSettings = Pick<
  FelixConfig,
  | "EndpointReportingDelaySecs"
  | "EndpointReportingEnabled"
  | "OpenstackRegion"
  | "ReportingIntervalSecs"
  | "ReportingTTLSecs"
>;

export interface StatusReporterOptions extends Runtime {
  readonly hostname: string;
  readonly settings: StatusSettings;
  /**
   * Opens the status store, or returns undefined if the datastore does not support status reports. Failures are
   * retried.
   */
  readonly open: () => Promise<StatusStore | undefined>;
}

const FIRST_REPORT_MS = 10_000;
/** Time for all requests of one status report or resync, after which it fails. Opening the store does not count. */
const WRITE_TIMEOUT_MS = 30_000;
/** Number of reporting ticks between resyncs with the stored endpoint statuses, before 10% jitter. */
const RESYNC_TICKS = 180;

/**
 * Writes the status of this agent and its endpoints to the datastore.
 *
 * - The agent's status is written 10 s after startup and then every ReportingIntervalSecs, to `status` (which expires
 *   after ReportingTTLSecs) and `last_reported_status`.
 * - Once the dataplane is in sync, one endpoint status is written every EndpointReportingDelaySecs. About every 180
 *   ticks, a resync finds stale and missing keys.
 *
 * Invariant: `#desired` holds the encoded status of each endpoint, by key without the prefix. `#dirty` holds
 * the keys whose stored status may differ.
 */
export class StatusReporter {
  readonly #options: StatusReporterOptions;
  readonly #startMs: number;
  #settings: StatusSettings;
  #store: Promise<StatusStore | undefined> | undefined;
  readonly #desired = new Map<string, string>();
  readonly #dirty = new Set<string>();
  #isInSync = false;
  #isFirst = true;
  #ticksLeft = 0;
  #lastFailure = "";
  #cancelProcess: CancelTimer | undefined;
  #cancelEndpoints: CancelTimer | undefined;
  #stopped = false;

  constructor(options: StatusReporterOptions) {
    this.#options = options;
    this.#settings = options.settings;
    this.#startMs = options.clock.monotonicMs();
    this.#scheduleProcessReport(FIRST_REPORT_MS);
  }

  /** Applies changed reporting settings and reschedules the reports. */
  onSettings(settings: StatusSettings): void {
    const before = this.#settings;
    this.#settings = settings;
    if (settings.OpenstackRegion !== before.OpenstackRegion) this.#ticksLeft = 0;
    // The first report keeps its own schedule, unless reports were disabled.
    const awaitsFirst = this.#isFirst && before.ReportingIntervalSecs > 0;
    if (settings.ReportingIntervalSecs !== before.ReportingIntervalSecs && !awaitsFirst)
      this.#scheduleProcessReport(settings.ReportingIntervalSecs * 1000);
    if (settings.EndpointReportingEnabled && !before.EndpointReportingEnabled) this.#ticksLeft = 0;
    this.#scheduleEndpointReport();
  }

  onDataplane(message: FromDataplane): void {
    switch (message.msg) {
      case "DataplaneInSync":
        this.#isInSync = true;
        this.#scheduleEndpointReport();
        return;
      case "WorkloadEndpointStatusUpdate":
      case "HostEndpointStatusUpdate":
        return this.#setDesired(endpointKey(message.id), JSON.stringify({ status: message.status }));
      case "WorkloadEndpointStatusRemove":
      case "HostEndpointStatusRemove":
        return this.#setDesired(endpointKey(message.id), undefined);
      default:
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelProcess?.();
    this.#cancelEndpoints?.();
    const store = await this.#store?.catch(() => undefined);
    await store?.close();
  }

  get #prefix(): string {
    return statusPrefix(this.#options.hostname, this.#settings.OpenstackRegion);
  }

  #setDesired(id: string, status: string | undefined): void {
    setOrDelete(this.#desired, id, status);
    // Otherwise, the resync that starts the reports finds the differences.
    if (this.#settings.EndpointReportingEnabled) this.#dirty.add(id);
  }

  #scheduleProcessReport(delayMs: number): void {
    this.#cancelProcess?.();
    this.#cancelProcess = undefined;
    if (this.#stopped || delayMs <= 0) return;
    this.#cancelProcess = this.#options.clock.after(delayMs, () => {
      void this.#reportProcess().then(() => this.#scheduleProcessReport(this.#settings.ReportingIntervalSecs * 1000));
    });
  }

  async #reportProcess(): Promise<void> {
    const { clock } = this.#options;
    if (this.#settings.ReportingIntervalSecs <= 0) return;
    const value = JSON.stringify({
      time: new Date(clock.nowMs()).toISOString(),
      uptime: (clock.monotonicMs() - this.#startMs) / 1000,
      first_update: this.#isFirst,
    });
    const done = await this.#withStore("Failed to report agent status", async (store, signal) => {
      await store.put(`${this.#prefix}status`, value, signal, this.#settings.ReportingTTLSecs);
      await store.put(`${this.#prefix}last_reported_status`, value, signal);
    });
    if (done) this.#isFirst = false;
  }

  #scheduleEndpointReport(): void {
    const { EndpointReportingDelaySecs, EndpointReportingEnabled } = this.#settings;
    if (!EndpointReportingEnabled || !this.#isInSync || this.#stopped || this.#cancelEndpoints !== undefined) return;
    this.#cancelEndpoints = this.#options.clock.after(Math.max(EndpointReportingDelaySecs, 0.01) * 1000, () => {
      void this.#tick().then(() => {
        this.#cancelEndpoints = undefined;
        this.#scheduleEndpointReport();
      });
    });
  }

  async #tick(): Promise<void> {
    if (this.#ticksLeft <= 0) {
      // The resync finds these again. Without a store, the keys of deleted endpoints would accumulate.
      this.#dirty.clear();
      const resynced = await this.#withStore("Failed to resync endpoint statuses", (store, signal) =>
        this.#resync(store, signal),
      );
      if (resynced) this.#ticksLeft = RESYNC_TICKS * (0.9 + 0.2 * this.#options.random());
      return;
    }
    this.#ticksLeft--;
    const [id] = this.#dirty;
    if (id === undefined) return;
    const desired = this.#desired.get(id);
    this.#dirty.delete(id);
    const key = this.#prefix + id;
    const done = await this.#withStore("Failed to report endpoint status", (store, signal) =>
      desired === undefined ? store.delete(key, signal) : store.put(key, desired, signal),
    );
    if (!done) this.#dirty.add(id);
  }

  /** Marks this host's endpoint keys as dirty if their stored status differs from the desired status. */
  async #resync(store: StatusStore, signal: AbortSignal): Promise<void> {
    const prefix = this.#prefix;
    const stored = await store.list(prefix, signal);
    const storedIds = [...stored.keys()].map((key) => key.slice(prefix.length)).filter(isEndpointKey);
    for (const id of [...this.#desired.keys(), ...storedIds])
      if (stored.get(prefix + id) === this.#desired.get(id)) this.#dirty.delete(id);
      else this.#dirty.add(id);
  }

  /** Runs `work` on the status store with a timeout. Returns false on failure; a repeated error is logged once. */
  async #withStore(
    failureMessage: string,
    work: (store: StatusStore, signal: AbortSignal) => Promise<void>,
  ): Promise<boolean> {
    const { clock, logger } = this.#options;
    if (this.#stopped) return false;
    try {
      this.#store ??= this.#options.open();
      const store = await this.#store;
      if (store === undefined) {
        this.#stopped = true;
        logger.debug("Status reporting is disabled because the datastore does not support it");
        return false;
      }
      await withTimeout(clock, WRITE_TIMEOUT_MS, (signal) => work(store, signal));
      this.#lastFailure = "";
      return true;
    } catch (error) {
      const failure = `${failureMessage}: ${messageOf(error)}`;
      if (failure !== this.#lastFailure && !this.#stopped) logger.warn(failureMessage, { error });
      this.#lastFailure = failure;
      // If the store failed to open, discard the cached promise so that the next call retries.
      if ((await this.#store?.catch(() => undefined)) === undefined) this.#store = undefined;
      return false;
    }
  }
}
