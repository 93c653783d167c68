import { Backoff, messageOf, sleep } from "@bulrush/base";
import { guardLimits, probeGraphConfig, probeSettings } from "@bulrush/calc";
import { type Budget, DEFAULT_BUDGET } from "@bulrush/convert";
import { type DataplaneConfig, dataplaneConfig, type DataplaneEvents, type DataplaneInputs } from "@bulrush/dataplane";
import type { Update } from "@bulrush/model";
import type { Encapsulation } from "@bulrush/proto";
import type { Runtime, Shutdown } from "@bulrush/runtime";
import type { EffectiveSettings } from "../config/effective-settings.ts";
import type { SettingsReloader } from "../config/settings-reloader.ts";
import { AgentError } from "../errors.ts";
import type { GraphSetup } from "../graph/calc-driver.ts";
import { LiveDataplane, type StartDataplane } from "./live-dataplane.ts";
import type { ReviewProblems } from "./status-merger.ts";
import type { UpdateValidator } from "./update-validator.ts";

export interface DataplaneStageOptions extends Pick<Runtime, "clock" | "logger" | "random"> {
  readonly settings: EffectiveSettings;
  readonly reloader: Pick<SettingsReloader, "adopt" | "markAfterReloads">;
  readonly validator: UpdateValidator;
  readonly budget?: Budget | undefined;
  readonly shutdown: Pick<Shutdown, "signal">;
  readonly startDataplane: StartDataplane;
  readonly dataplaneEvents: DataplaneEvents;
  readonly reviewProblems: ReviewProblems;
  /** Called each time the stage must wait for the datastore, for valid settings or for a dataplane to start. */
  readonly onWaiting: () => void;
  /** Called each time the dataplane is ready for a new calculation graph. */
  readonly onPrepared: (dataplane: LiveDataplane) => void;
}

/** The state of the source and the graph that the dataplane needs, besides the graph's messages. */
interface Upstream {
  freshness(): Pick<DataplaneInputs, "isInSync" | "isStale">;
  replacedByStaged(): ReadonlySet<string>;
}

type StageState =
  /** The agent has not programmed the kernel yet. `reason` explains the wait in the readiness report. */
  | { readonly phase: "waiting"; readonly reason: string }
  /** The dataplane has started. `encapsulation` holds the tunnel types for which the calculation graph was built. */
  | { readonly phase: "running"; readonly dataplane: LiveDataplane; readonly encapsulation: Encapsulation };

/**
 * The last stage of the pipeline. It starts the dataplane once the datastore is marked ready and every critical setting
 * has a valid value, and prepares a replacement for each later calculation graph.
 *
 * Invariant: `#state` changes from waiting to running once.
 */
export class DataplaneStage {
  readonly #options: DataplaneStageOptions;
  readonly #upstream: Upstream;
  #state: StageState = { phase: "waiting", reason: "waiting for the datastore to be in sync" };

  constructor(options: DataplaneStageOptions, upstream: Upstream) {
    this.#options = options;
    this.#upstream = upstream;
  }

  /** The running dataplane, or undefined until it has started. */
  get live(): LiveDataplane | undefined {
    return this.#state.phase === "running" ? this.#state.dataplane : undefined;
  }

  /** The reason why the dataplane has not started, or undefined once it has. */
  get waitReason(): string | undefined {
    return this.#state.phase === "waiting" ? this.#state.reason : undefined;
  }

  /** The tunnel types for which the calculation graph was built. */
  get encapsulation(): Encapsulation | undefined {
    return this.#state.phase === "running" ? this.#state.encapsulation : undefined;
  }

  /** Prepares the settings and the dataplane for a new calculation graph. Returns undefined if the agent must wait. */
  async begin(updates: Iterable<Update>): Promise<GraphSetup | undefined> {
    const { budget = DEFAULT_BUDGET, logger, reloader, settings, validator } = this.#options;
    const probe = probeSettings(updates, settings.current.values.FelixHostname);
    if (!probe.isReady) {
      logger.warn("Waiting for the datastore to become ready");
      return this.#wait("the datastore is not ready");
    }
    const change = settings.propose(probe.layers);
    const { errors, values } = change.loaded;
    // Invalid settings block only startup. A running agent falls back to each setting's last valid value.
    if (this.#state.phase === "waiting" && errors.length > 0)
      return this.#wait(`invalid settings: ${errors.map(({ message }) => message).join("; ")}`);
    if (!reloader.adopt(change)) return undefined;

    this.#wait("starting the dataplane");
    const config = dataplaneConfig(values);
    const dataplane = await this.#retry(async () => {
      await this.live?.prepareReplacement(config);
      return this.live ?? this.#start(config);
    });
    if (dataplane === undefined) return undefined;
    // The dataplane must know before its first apply whether it receives saved state.
    dataplane.setInputs(this.#upstream.freshness());
    const { graph, encapsulation } = probeGraphConfig(probe, values);
    this.#state = { phase: "running", dataplane, encapsulation };
    this.#options.onPrepared(dataplane);
    // The node was paused or resumed while the dataplane was starting.
    if (settings.current.values !== values) await this.reconfigure();
    const mark = (sequence: number): void => {
      this.#updateInputs();
      reloader.markAfterReloads(() => dataplane.mark(sequence));
    };
    return {
      graph: { ...graph, limits: guardLimits(budget, DEFAULT_BUDGET) },
      dataplane: { send: (messages) => dataplane.send(messages), mark },
      filter: (update) => validator.rejectSpoofing(update, values),
    };
  }

  /** Applies the current settings to a running dataplane. Retries until that succeeds or the agent shuts down. */
  reconfigure(): Promise<void> {
    return this.#retry(async () => this.live?.reconfigure(dataplaneConfig(this.#options.settings.current.values)));
  }

  /**
   * Tells the dataplane at once that its input is stale. It learns of a recovery at the next mark or status report,
   * because the updates that it missed are still on their way when the source reconnects.
   */
  onUpstreamChange(): void {
    const { isInSync, isStale } = this.#upstream.freshness();
    if (isStale) this.live?.setInputs({ isStale });
    if (!isInSync) this.live?.setInputs({ isInSync });
  }

  #updateInputs(): void {
    this.live?.setInputs({ ...this.#upstream.freshness(), replacedByStaged: this.#upstream.replacedByStaged() });
  }

  #start(config: DataplaneConfig): Promise<LiveDataplane> {
    const { dataplaneEvents, reviewProblems, startDataplane } = this.#options;
    const events: DataplaneEvents = {
      ...dataplaneEvents,
      onStatus: (status) => {
        // Not every source has marks, which also update the inputs.
        this.#updateInputs();
        dataplaneEvents.onStatus?.(status);
      },
    };
    return LiveDataplane.start(startDataplane, config, events, reviewProblems);
  }

  #wait(reason: string): undefined {
    if (this.#state.phase === "waiting") this.#state = { phase: "waiting", reason };
    this.#options.onWaiting();
  }

  /** Retries a dataplane start with backoff until it succeeds. Returns undefined on shutdown. */
  async #retry<T>(start: () => Promise<T>): Promise<T | undefined> {
    const { clock, logger, random, shutdown } = this.#options;
    const backoff = new Backoff({ initialMs: 1000, maxMs: 30_000 }, random);
    while (!shutdown.signal.aborted) {
      const retryInMs = backoff.nextMs();
      try {
        return await start();
      } catch (cause) {
        const error = new AgentError("AGENT_DATAPLANE_START", messageOf(cause), { cause });
        logger.error("Failed to start the dataplane", { error, retryInMs });
        this.#wait("the dataplane failed to start");
      }
      await sleep(clock, retryInMs, shutdown.signal).catch(() => {});
    }
    return undefined;
  }
}
