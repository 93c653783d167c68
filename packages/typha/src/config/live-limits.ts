import { isDeepStrictEqual } from "node:util";
import { type Clock, messageOf, sleep } from "@bulrush/base";
import type { LoadedConfig } from "@bulrush/config";
import type { KubeTransport } from "@bulrush/kube";
import { runInformer } from "@bulrush/kube/client-node";
import {
  DEFAULT_LIMITS,
  impossibleBounds,
  LIMITS_CONFIG_MAP,
  type LimitsData,
  parseLimits,
  tunedLimits,
} from "@bulrush/fleet";
import type { LimitSettings, LimitsView } from "@bulrush/proto/admin";
import type { Logger } from "@bulrush/runtime";
import type { TyphaConfig } from "./typha-table.ts";

/** The settings that SIGHUP applies. All others need a restart. */
export const LIVE_SETTINGS: ReadonlySet<string> = new Set<keyof TyphaConfig>([
  "MaxConnectionsLowerLimit",
  "MaxConnectionsUpperLimit",
  "ConnectionsPerNode",
  "ConnectionDropIntervalSecs",
]);

/** The chart sets this annotation of the ConfigMap to "fixed" if it states the number of replicas. */
const REPLICAS_ANNOTATION = "bulrush.io/replicas";

const RETRY_MS = 5000;
/** Watches are short, so that a hung connection delays a change of the limits by seconds and not by minutes. */
const WATCH_SECONDS = 10;

interface ConfigMap {
  readonly metadata?: { readonly uid?: string; readonly annotations?: Readonly<Record<string, string>> };
  readonly data?: LimitsData;
}

/**
 * Holds the limit settings in effect: those of the ConfigMap once it has been read, and otherwise the local ones.
 *
 * Invariant: the settings are valid. A source that is invalid or unreadable changes nothing but its problem.
 */
export class LiveLimits {
  readonly #config: TyphaConfig;
  readonly #logger: Logger;
  readonly #onChange: (settings: LimitSettings) => void;
  readonly #problems = new Map<"local" | "ConfigMap", string>();
  #settings: LimitSettings;
  /** Undefined until the ConfigMap has been valid once. */
  #tuned: readonly string[] | undefined;
  #configMapUid: string | undefined;
  #hasFixedReplicas: boolean | undefined;

  /** Starts with the defaults if `config` has impossible bounds. `onChange` is not called for the initial settings. */
  constructor(config: TyphaConfig, logger: Logger, onChange: (settings: LimitSettings) => void) {
    this.#config = config;
    this.#logger = logger;
    this.#onChange = onChange;
    if (!config.LimitsConfigMapEnabled) this.#hasFixedReplicas = false;
    const local = localLimits(config);
    this.#settings = this.#report("local", impossibleBounds(local)) ? local : DEFAULT_LIMITS;
  }

  get settings(): LimitSettings {
    return this.#settings;
  }

  /** True if Typha must not scale its Deployment. Undefined until the ConfigMap has been read. */
  get hasFixedReplicas(): boolean | undefined {
    return this.#hasFixedReplicas;
  }

  view(): LimitsView {
    return {
      settings: this.#settings,
      tuned: this.#tuned ?? [],
      ...(this.#configMapUid !== undefined && { configMapUid: this.#configMapUid }),
      problems: [...this.#problems.values()],
    };
  }

  /** Takes the environment and the settings file, as they have just been read. Returns their problem, if any. */
  setLocal({ values, errors, warnings, rejected }: LoadedConfig<TyphaConfig>): string | undefined {
    const invalid = [...errors, ...warnings.filter(({ name }) => LIVE_SETTINGS.has(name) && rejected.has(name))];
    const local = localLimits(values);
    // The loader's message ends with the fallback that applies at startup.
    const problem = invalid[0]?.message.replace(/; the default .*/, "") ?? impossibleBounds(local);
    if (!this.#report("local", problem)) return problem;
    if (this.#tuned === undefined) this.#apply(local, "local settings");
    else if (!isDeepStrictEqual(local, localLimits(this.#config)))
      this.#logger.warn("Ignoring the local limit settings, because the ConfigMap replaces them");
    return undefined;
  }

  /** Watches the ConfigMap until `signal` aborts. Never rejects. */
  async followConfigMap(connect: () => Promise<KubeTransport>, clock: Clock, signal: AbortSignal): Promise<void> {
    const { K8sNamespace: namespace } = this.#config;
    const collection = { apiVersion: "v1", plural: "configmaps", namespace, name: LIMITS_CONFIG_MAP };
    while (!signal.aborted) {
      try {
        await runInformer(await connect(), collection, {
          clock,
          signal,
          watchSeconds: WATCH_SECONDS,
          read: (object) => object as ConfigMap,
          onSynced: ([configMap]) => this.#setConfigMap(configMap),
          onSet: (configMap) => this.#setConfigMap(configMap),
          onDelete: () => this.#setConfigMap(undefined),
        });
      } catch (error) {
        if (!signal.aborted) this.#report("ConfigMap", messageOf(error));
      }
      await sleep(clock, RETRY_MS, signal).catch(() => {});
    }
  }

  #setConfigMap(configMap: ConfigMap | undefined): void {
    const source = `ConfigMap ${this.#config.K8sNamespace}/${LIMITS_CONFIG_MAP}`;
    if (configMap === undefined) {
      this.#report("ConfigMap", `${source} was not found`);
      return;
    }
    const { metadata, data = {} } = configMap;
    this.#configMapUid = metadata?.uid;
    this.#hasFixedReplicas = metadata?.annotations?.[REPLICAS_ANNOTATION] === "fixed";
    const settings = parseLimits(data);
    if (typeof settings === "string") {
      this.#report("ConfigMap", `${source} is invalid: ${settings}`);
      return;
    }
    this.#report("ConfigMap", undefined);
    this.#tuned = tunedLimits(data);
    this.#apply(settings, source);
  }

  #apply(settings: LimitSettings, source: string): void {
    const previous = this.#settings;
    if (isDeepStrictEqual(settings, previous)) return;
    this.#settings = settings;
    this.#logger.info("Limit settings changed", { source, settings, previous });
    this.#onChange(settings);
  }

  /** Records the problem of a source, and logs it if it is new. Returns true if there is none. */
  #report(source: "local" | "ConfigMap", problem: string | undefined): boolean {
    if (problem === undefined) this.#problems.delete(source);
    else if (problem !== this.#problems.get(source)) {
      this.#problems.set(source, problem);
      this.#logger.warn("Failed to load the limit settings; keeping the current values", { problem });
    }
    return problem === undefined;
  }
}

function localLimits(config: TyphaConfig): LimitSettings {
  const { ConnectionDropIntervalSecs: dropSecs } = config;
  // The value `none` parses to 0.
  return {
    lower: Math.max(1, config.MaxConnectionsLowerLimit),
    upper: config.MaxConnectionsUpperLimit || DEFAULT_LIMITS.upper,
    connectionsPerNode: config.ConnectionsPerNode,
    dropIntervalSeconds: dropSecs > 0 ? dropSecs : DEFAULT_LIMITS.dropIntervalSeconds,
  };
}
