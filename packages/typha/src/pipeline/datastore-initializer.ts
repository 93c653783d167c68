import { type Clock, messageOf, sleep, withTimeout } from "@bulrush/base";
import {
  CLUSTER_INFORMATION_ID,
  datastoreCodeOf,
  type DatastoreWriter,
  ensureInitialized,
  findLegacyData,
  legacyDataError,
} from "@bulrush/datastore";
import type { Logger } from "@bulrush/runtime";

export interface DatastoreInitializerOptions {
  /** The InitializeDatastore setting. An empty string means `auto`. */
  readonly mode: "auto" | "always" | "never" | "";
  readonly writer: DatastoreWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly newGuid: () => string;
  /** Called when the reason that the datastore is unusable changes. Undefined means that it is usable. */
  readonly onProblem: (problem: string | undefined) => void;
}

const RETRY_MS = 1000;
/** Time for one attempt to initialize the datastore, after which it is aborted. */
const ATTEMPT_TIMEOUT_MS = 30_000;
/** Interval between checks for whether another process has initialized the datastore. */
const POLL_INTERVAL_MS = 5000;
const CREATE_HINT = 'create it with "bulrushctl initialize"';

/**
 * Checks the datastore for legacy Calico v1 data and initializes it at startup. Legacy data blocks startup and is
 * rechecked every second. Initialization depends on the mode:
 *
 * - `always`: retries every second and blocks startup until it succeeds.
 * - `auto`: tries once in the background and tolerates missing permissions.
 * - `never`: does not write.
 *
 * With `auto` and `never`, Typha serves but is not ready until ClusterInformation exists. The file datastore has
 * built-in defaults, so only `always` writes to it.
 */
export class DatastoreInitializer {
  readonly #options: DatastoreInitializerOptions;
  #problem: string | undefined;

  constructor(options: DatastoreInitializerOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the datastore has passed the startup checks, so that Typha may serve its contents. Rejects only if
   * `signal` aborts.
   */
  async waitUntilServable(signal: AbortSignal): Promise<void> {
    const { mode, writer } = this.#options;
    await this.#retry(signal, "Cannot check the datastore for legacy v1 data", async () => {
      const legacy = await this.#withTimeout(signal, (attempt) => findLegacyData(writer, attempt));
      if (legacy !== undefined) throw legacyDataError(legacy, writer);
    });
    if (mode === "always")
      await this.#retry(signal, "The datastore cannot be initialized", () => this.#initialize(signal));
  }

  /**
   * Tries to initialize the datastore if the initialization mode is `auto`, then polls until ClusterInformation exists.
   * Never rejects.
   */
  async initializeInBackground(signal: AbortSignal): Promise<void> {
    const { mode, writer, clock, logger } = this.#options;
    if (mode === "always" || writer.type === "file") return;
    try {
      if (mode !== "never") {
        await this.#initialize(signal).catch((error: unknown) => {
          signal.throwIfAborted();
          const isUnauthorized = datastoreCodeOf(error) === "DATASTORE_UNAUTHORIZED";
          logger[isUnauthorized ? "info" : "warn"]("Failed to initialize the datastore", { error });
        });
      }
      for (;;) {
        const problem = await this.#checkInitialized(signal);
        signal.throwIfAborted();
        this.#reportAndLog(problem);
        if (problem === undefined) return;
        await sleep(clock, POLL_INTERVAL_MS, signal);
      }
    } catch (error) {
      if (!signal.aborted) logger.error("Failed to check whether the datastore is initialized", { error });
    }
  }

  /**
   * Initializes the datastore again whenever `isUninitialized` returns true, which happens if the cluster is rebuilt
   * while Typha is running. Runs until `signal` aborts, and then rejects.
   */
  async keepInitialized(isUninitialized: () => boolean, signal: AbortSignal): Promise<void> {
    const { mode, writer, clock, logger } = this.#options;
    if (writer.type === "file") return;
    for (;;) {
      await sleep(clock, POLL_INTERVAL_MS, signal);
      if (!isUninitialized() && this.#problem === undefined) continue;
      if (mode !== "never")
        await this.#initialize(signal).catch((error: unknown) => {
          if (this.#problem === undefined) logger.warn("Failed to initialize the datastore", { error });
        });
      this.#reportAndLog(await this.#checkInitialized(signal));
    }
  }

  /** Returns a message if ClusterInformation or its CRD is missing. Ignores other errors, which the syncer reports. */
  async #checkInitialized(signal: AbortSignal): Promise<string | undefined> {
    try {
      if (await this.#withTimeout(signal, (attempt) => this.#options.writer.get(CLUSTER_INFORMATION_ID, attempt)))
        return undefined;
    } catch (error) {
      if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND") return undefined;
      return `The datastore is not initialized: the ClusterInformation resource type is missing (${messageOf(error)}); install the CRDs (DATASTORE_NOT_INITIALIZED)`;
    }
    return `The datastore is not initialized: there is no ClusterInformation "default"; ${CREATE_HINT}, or let this process create it (DATASTORE_NOT_INITIALIZED)`;
  }

  #initialize(signal: AbortSignal): Promise<void> {
    const { writer, clock, newGuid } = this.#options;
    const options = { version: "", clusterType: "typha", clock, newGuid };
    return this.#withTimeout(signal, (attempt) => ensureInitialized(writer, { ...options, signal: attempt }));
  }

  async #retry(signal: AbortSignal, errorPrefix: string, work: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#options;
    for (;;) {
      try {
        await work();
        this.#report(undefined);
        return;
      } catch (error) {
        signal.throwIfAborted();
        const code = datastoreCodeOf(error);
        const isLegacyData = code === "DATASTORE_LEGACY_DATA";
        const problem = isLegacyData
          ? `${messageOf(error)} (${code})`
          : `${errorPrefix}: ${messageOf(error)} (${code})`;
        // Log a repeated error only once.
        if (problem !== this.#problem) logger.error("Datastore startup check failed; retrying", { problem });
        this.#report(problem);
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  #withTimeout<T>(signal: AbortSignal, work: (attemptSignal: AbortSignal) => Promise<T>): Promise<T> {
    return withTimeout(this.#options.clock, ATTEMPT_TIMEOUT_MS, work, signal);
  }

  #reportAndLog(problem: string | undefined): void {
    const isNew = problem !== undefined && problem !== this.#problem;
    if (isNew) this.#options.logger.warn("Waiting for the ClusterInformation", { problem });
    this.#report(problem);
  }

  #report(problem: string | undefined): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    this.#options.onProblem(problem);
  }
}
