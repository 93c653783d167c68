import { isDeepStrictEqual } from "node:util";
import pLimit from "p-limit";
import { datastoreLayers, type FelixConfig } from "@bulrush/config";
import type { ConfigUpdate, Encapsulation } from "@bulrush/proto";
import type { LogFields, Logger, Shutdown } from "@bulrush/runtime";
import type { EffectiveSettings, SettingsChange } from "./effective-settings.ts";

/** Calico's exit code for a configuration change that needs a new process. */
export const EXIT_RESTART = 129;

interface SettingsReloaderOptions {
  readonly settings: Pick<EffectiveSettings, "propose" | "commit" | "current" | "overridePause">;
  readonly logger: Logger;
  readonly shutdown: Pick<Shutdown, "request" | "signal">;
  /** Receives the effective settings after each change. */
  readonly onSettings: (values: FelixConfig) => void;
  /** Replaces the dataplane with one that has the current settings. */
  readonly reconfigureDataplane: () => Promise<unknown>;
  /** Returns whether the graph's input is on disk, so that `rebuildGraph` can read it. */
  readonly canRebuildGraph: () => boolean;
  /** Rebuilds the calculation graph and the dataplane. Resolves with false if the input could not be read. */
  readonly rebuildGraph: () => Promise<boolean>;
  /** Returns the tunnel types for which the running graph was built, or undefined if none runs. */
  readonly encapsulation: () => Encapsulation | undefined;
}

/**
 * Applies changed settings to a running agent, in the cheapest way that the `reload` of each setting allows: in place,
 * with a new dataplane, with a new calculation graph, or with a new process.
 *
 * Invariant: reloads run one at a time, in order. No sequence number is marked while one is queued, because the updates
 * of that sequence number may include the new settings.
 */
export class SettingsReloader {
  readonly #options: SettingsReloaderOptions;
  readonly #queue = pLimit(1);
  #pendingReloads = 0;
  /** Marks the newest sequence number. */
  #deferredMark: (() => void) | undefined;
  #awaitsDatastore = false;

  constructor(options: SettingsReloaderOptions) {
    this.#options = options;
  }

  /** True while a running agent waits for a locked or rebuilt datastore to become ready. */
  get awaitsDatastore(): boolean {
    return this.#awaitsDatastore;
  }

  onConfig(message: ConfigUpdate): void {
    this.#enqueue(() => this.#applyConfig(message));
  }

  onEncapsulation(encapsulation: Encapsulation): void {
    this.#enqueue(async () => {
      const current = this.#options.encapsulation();
      if (this.#awaitsDatastore || current === undefined || isDeepStrictEqual(current, encapsulation)) return;
      await this.#rebuild("encapsulation changed", { encapsulation });
    });
  }

  onDatastoreNotReady(): void {
    const { canRebuildGraph, logger, shutdown } = this.#options;
    logger.warn("The datastore is no longer ready");
    if (!canRebuildGraph()) shutdown.request({ reason: "datastore not ready", exitCode: 1 });
    else if (!this.#awaitsDatastore) {
      // A restarted agent would have no dataplane until the datastore is ready, and could not revert an unconfirmed
      // change. So keep running, and build a calculation graph that waits for the ready flag.
      this.#awaitsDatastore = true;
      this.#enqueue(() => this.#rebuild("datastore not ready", {}));
    }
  }

  /** Applies the node's own pause switch. It does not wait for a queued reload, which may wait for the datastore. */
  async overridePause(override: boolean | undefined): Promise<void> {
    const { onSettings, reconfigureDataplane, settings } = this.#options;
    if (!settings.overridePause(override)) return;
    onSettings(settings.current.values);
    await reconfigureDataplane();
  }

  onGraphRunning(): void {
    this.#awaitsDatastore = false;
  }

  /** Calls `mark` once no reload is queued, unless a later call replaces it. */
  markAfterReloads(mark: () => void): void {
    this.#deferredMark = mark;
    this.#runDeferredMark();
  }

  /** Makes a change effective for a graph that is about to be built. Returns false if it needs a new process instead. */
  adopt(change: SettingsChange): boolean {
    const needsRestart = change.reload.has("restart");
    if (needsRestart) this.#restart("config changed", { settings: change.changed });
    else this.#commit(change);
    return !needsRestart;
  }

  async #applyConfig(message: ConfigUpdate): Promise<void> {
    if (this.#awaitsDatastore) return;
    const { logger, reconfigureDataplane, settings } = this.#options;
    const change = settings.propose(datastoreLayers(message.source_to_raw_config));
    const fields = { settings: change.changed };
    if (change.reload.has("restart")) this.#restart("config changed", fields);
    else if (change.reload.has("graph")) await this.#rebuild("config changed", fields);
    else if (change.reload.size > 0) {
      this.#commit(change);
      if (change.reload.has("dataplane")) await reconfigureDataplane();
      logger.info("Reloaded settings", fields);
    }
  }

  #enqueue(reload: () => Promise<void>): void {
    const { logger, shutdown } = this.#options;
    this.#pendingReloads++;
    void this.#queue(async () => (shutdown.signal.aborted ? undefined : reload()))
      .catch((error: unknown) => logger.error("Failed to reload configuration", { error }))
      .finally(() => {
        this.#pendingReloads--;
        this.#runDeferredMark();
      });
  }

  #runDeferredMark(): void {
    if (this.#pendingReloads > 0 || this.#options.shutdown.signal.aborted) return;
    this.#deferredMark?.();
    this.#deferredMark = undefined;
  }

  #commit({ loaded }: SettingsChange): void {
    this.#options.settings.commit(loaded);
    this.#options.onSettings(loaded.values);
  }

  /** Rebuilds the graph, or restarts the process if its input is unavailable. */
  async #rebuild(reason: string, fields: LogFields): Promise<void> {
    const { canRebuildGraph, logger, rebuildGraph, shutdown } = this.#options;
    const isRebuilt = canRebuildGraph() && (await rebuildGraph());
    if (shutdown.signal.aborted) return;
    if (!isRebuilt) this.#restart(reason, fields);
    else if (!this.#awaitsDatastore) logger.info("Rebuilt the calculation graph", { reason, ...fields });
  }

  #restart(reason: string, fields: LogFields): void {
    this.#options.logger.info("Restarting the agent to apply a configuration change", { reason, ...fields });
    this.#options.shutdown.request({ reason, exitCode: EXIT_RESTART });
  }
}
