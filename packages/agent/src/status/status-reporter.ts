import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { FromDataplane } from "@bulrush/dataplane";
import type { StatusStore } from "@bulrush/datastore";
import type { Logger } from "@bulrush/service";
import { StatusKeys } from "./status-keys.ts";

export type StatusSettings = Pick<
  FelixConfig,
  | "EndpointReportingDelaySecs"
  | "EndpointReportingEnabled"
  | "OpenstackRegion"
  | "ReportingIntervalSecs"
  | "ReportingTTLSecs"
>;

export interface StatusReporterOptions {
  readonly hostname: string;
  readonly clock: Clock;
  /** Returns a random number in [0, 1), for jitter. */
  readonly random: () => number;
  readonly logger: Logger;
  readonly settings: StatusSettings;
  /**
   * Opens the status store, or returns undefined if the datastore does not support status reports. Failures are
   * retried.
   */
  readonly open: () => Promise<StatusStore | undefined>;
}

const FIRST_REPORT_MS = 10_000;
const WRITE_TIMEOUT_MS = 2000;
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
 * Invariant: `#desired` holds the dataplane's status of each endpoint under a region-independent key. `#dirty` holds
 * the keys whose stored status may differ.
 */
export class StatusReporter {
  readonly #options: StatusReporterOptions;
  readonly #startMs: number;
  #settings: StatusSettings;
  #keys: StatusKeys;
  #store: Promise<StatusStore | undefined> | undefined;
  readonly #desired = new Map<string, { readonly key: (keys: StatusKeys) => string; readonly status: string }>();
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
    this.#keys = new StatusKeys(options.hostname, options.settings.OpenstackRegion);
    this.#startMs = options.clock.monotonicMs();
    this.#scheduleProcessReport(FIRST_REPORT_MS);
  }

  /** Applies changed reporting settings and reschedules the reports. */
  onSettings(settings: StatusSettings): void {
    const before = this.#settings;
    this.#settings = settings;
    if (settings.OpenstackRegion !== before.OpenstackRegion) {
      this.#keys = new StatusKeys(this.#options.hostname, settings.OpenstackRegion);
      this.#ticksLeft = 0;
    }
    if (settings.ReportingIntervalSecs !== before.ReportingIntervalSecs && !this.#isFirst)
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
      case "WorkloadEndpointStatusRemove":
        this.#setDesired((keys) => keys.workload(message.id), "status" in message ? message.status : undefined);
        return;
      case "HostEndpointStatusUpdate":
      case "HostEndpointStatusRemove":
        this.#setDesired((keys) => keys.hostEndpoint(message.id), "status" in message ? message.status : undefined);
        return;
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

  #setDesired(key: (keys: StatusKeys) => string, status: string | undefined): void {
    const id = key(NO_REGION);
    if (status === undefined) this.#desired.delete(id);
    else this.#desired.set(id, { key, status });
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
      await store.put(this.#keys.status, value, signal, this.#settings.ReportingTTLSecs);
      await store.put(this.#keys.lastStatus, value, signal);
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
    const key = desired?.key(this.#keys) ?? this.#keys.host + id.slice(NO_REGION.host.length);
    const done = await this.#withStore("Failed to report endpoint status", (store, signal) =>
      desired === undefined ? store.delete(key, signal) : store.put(key, encodeStatus(desired.status), signal),
    );
    if (!done) this.#dirty.add(id);
  }

  /** Marks this host's endpoint keys as dirty if their stored status differs from the desired status. */
  async #resync(store: StatusStore, signal: AbortSignal): Promise<void> {
    const stored = await store.list(this.#keys.host, signal);
    const keys = new Set<string>();
    for (const [id, { key, status }] of this.#desired) {
      const name = key(this.#keys);
      keys.add(name);
      if (stored.get(name) === encodeStatus(status)) this.#dirty.delete(id);
      else this.#dirty.add(id);
    }
    for (const key of stored.keys())
      if (this.#keys.isEndpoint(key) && !keys.has(key))
        this.#dirty.add(NO_REGION.host + key.slice(this.#keys.host.length));
  }

  /** Runs `work` on the status store with a timeout. Returns false on failure; a repeated error is logged once. */
  async #withStore(
    failureMessage: string,
    work: (store: StatusStore, signal: AbortSignal) => Promise<void>,
  ): Promise<boolean> {
    const { clock, logger } = this.#options;
    if (this.#stopped) return false;
    const timeout = new AbortController();
    const cancel = clock.after(WRITE_TIMEOUT_MS, () =>
      timeout.abort(new Error(`Status store operation timed out after ${WRITE_TIMEOUT_MS} ms`)),
    );
    try {
      this.#store ??= this.#options.open();
      const store = await this.#store;
      if (store === undefined) {
        this.#stopped = true;
        logger.debug("Status reporting is disabled because the datastore does not support it");
        return false;
      }
      await work(store, timeout.signal);
      this.#lastFailure = "";
      return true;
    } catch (error) {
      const failure = `${failureMessage}: ${messageOf(error)}`;
      if (failure !== this.#lastFailure && !this.#stopped) logger.warn(failureMessage, { error });
      this.#lastFailure = failure;
      // If the store failed to open, discard the cached promise so that the next call retries.
      if ((await this.#store?.catch(() => undefined)) === undefined) this.#store = undefined;
      return false;
    } finally {
      cancel();
    }
  }
}

function encodeStatus(status: string): string {
  return JSON.stringify({ status });
}

/** Builds endpoint keys that stay the same when the OpenstackRegion setting changes. */
const NO_REGION: StatusKeys = new StatusKeys("", "");
