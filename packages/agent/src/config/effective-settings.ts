import { isDeepStrictEqual } from "node:util";
import pLimit from "p-limit";
import {
  type ConfigLayer,
  FELIX_TABLE,
  type FelixConfig,
  type LoadedConfig,
  loadFelixConfig,
  type ReloadClass,
  type SettingsTable,
} from "@bulrush/config";
import type { Logger } from "@bulrush/runtime";
import { AgentError } from "../errors.ts";
import { pausingSource, pausingSourceAtStart, readPauseSwitch } from "../pause/pause-switch.ts";
import { type LocalSettings, saveLastGood } from "./local-settings.ts";

/**
 * A proposed agent configuration and how it differs from the configuration in effect. The first load reports no
 * differences.
 */
export interface SettingsChange {
  readonly loaded: LoadedConfig<FelixConfig>;
  readonly reload: ReadonlySet<ReloadClass>;
  /** The new value and source of each changed setting, for the log. */
  readonly changed: Readonly<Record<string, string>>;
}

/** Merges the local settings with those of the datastore, and remembers the last good values across restarts. */
export class EffectiveSettings {
  readonly #local: LocalSettings;
  readonly #logger: Logger;
  readonly #saves = pLimit(1);
  #initial: LoadedConfig<FelixConfig>;
  #committed: LoadedConfig<FelixConfig> | undefined;
  #pauseOverride: boolean | undefined;
  /** Messages of the current configuration problems, kept so that a persistent problem is logged only once. */
  #logged: ReadonlySet<string> = new Set();

  constructor(local: LocalSettings, logger: Logger) {
    this.#local = local;
    this.#logger = logger;
    this.#logProblems(local.loaded);
    this.#pauseOverride = readPauseSwitch(local.loaded.values.StateDir);
    this.#initial = this.#withPause(local.loaded, this.pausedBy);
  }

  /** The effective settings. Datastore settings are not included until the first {@link commit}. */
  get current(): LoadedConfig<FelixConfig> {
    return this.#committed ?? this.#initial;
  }

  /** The source of the setting `EnforcementPaused`, if it is true there. */
  get pausedBy(): string | undefined {
    return this.#committed ? pausingSource(this.#committed.origins) : pausingSourceAtStart(this.#local);
  }

  /** The value with which the node's own switch replaces that setting, if any. */
  get pauseOverride(): boolean | undefined {
    return this.#pauseOverride;
  }

  /** Sets {@link pauseOverride} at once. Returns true if that has changed the committed settings. */
  overridePause(override: boolean | undefined): boolean {
    const wasPaused = this.current.values.EnforcementPaused;
    this.#pauseOverride = override;
    const loaded = this.#withPause(this.current, this.pausedBy);
    if (loaded.values.EnforcementPaused === wasPaused) return false;
    if (this.#committed === undefined) this.#initial = loaded;
    else this.#committed = loaded;
    return this.#committed !== undefined;
  }

  /**
   * Computes the settings from the local configuration and the datastore's configuration `layers`, and logs new
   * problems. The result takes effect only when it is committed.
   */
  propose(layers: readonly ConfigLayer[]): SettingsChange {
    const { sources } = this.#local;
    const read = loadFelixConfig({ ...sources, layers, lastGood: this.#committed?.origins ?? sources.lastGood });
    const loaded = this.#withPause(read, pausingSource(read.origins));
    this.#logProblems(loaded);
    const before = (this.#committed ?? loaded).values;
    const reload = new Set<ReloadClass>();
    const changed: Record<string, string> = {};
    for (const [name, setting] of Object.entries(FELIX_TABLE as SettingsTable)) {
      const key = name as keyof FelixConfig;
      if (setting.reload === undefined || isDeepStrictEqual(before[key], loaded.values[key])) continue;
      const origin = loaded.origins.get(name);
      changed[name] = origin === undefined ? "(default)" : `${origin.text} (${origin.source})`;
      reload.add(setting.reload);
    }
    // The node's own switch can hide this change, which decides what happens when that switch is cleared.
    if (this.#committed !== undefined && pausingSource(read.origins) !== this.pausedBy) reload.add("process");
    return { loaded, reload, changed };
  }

  /** Makes `loaded` the agent's current settings, and saves them to disk in the background. */
  commit(loaded: LoadedConfig<FelixConfig>): void {
    const isSaved = isDeepStrictEqual(this.#committed?.origins, loaded.origins);
    this.#committed = loaded;
    if (isSaved) return;
    this.#saves(() => saveLastGood(this.current)).catch((error: unknown) =>
      this.#logger.warn("Failed to save the last good settings", { error }),
    );
  }

  /** Resolves when the committed settings are on disk. */
  flush(): Promise<void> {
    return this.#saves(() => {});
  }

  #withPause(loaded: LoadedConfig<FelixConfig>, pausedBy: string | undefined): LoadedConfig<FelixConfig> {
    return {
      ...loaded,
      values: { ...loaded.values, EnforcementPaused: this.#pauseOverride ?? pausedBy !== undefined },
    };
  }

  #logProblems({ warnings, errors }: LoadedConfig<FelixConfig>): void {
    for (const warning of warnings)
      if (!this.#logged.has(warning.message)) this.#logger.warn("Ignoring setting", { ...warning });
    for (const { name, message } of errors) {
      if (this.#logged.has(message)) continue;
      const error = new AgentError("AGENT_INVALID_SETTINGS", message);
      this.#logger.error("Cannot start until the invalid setting is corrected", { name, error });
    }
    this.#logged = new Set([...warnings, ...errors].map(({ message }) => message));
  }
}
