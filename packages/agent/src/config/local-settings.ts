import { readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { replaceFile } from "@bulrush/base/files";
import {
  type ConfigOrigin,
  type ConfigSources,
  type FelixConfig,
  type LoadedConfig,
  loadFelixConfig,
} from "@bulrush/config";
import { readLocalSources } from "@bulrush/config/node";
import type { SettingsReadResult } from "@bulrush/runtime";
import { FLOWS_DIRECTORY } from "../state/state-files.ts";
import { standaloneDefaults } from "./standalone-defaults.ts";

export const DEFAULT_CONFIG_FILE = "/etc/calico/felix.cfg";

export interface ProcessOptions {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Path of the configuration file, which need not exist. Defaults to {@link DEFAULT_CONFIG_FILE}. */
  readonly configFile?: string | undefined;
}

/** The settings that are known before the datastore is read. */
export interface LocalSettings extends SettingsReadResult {
  readonly sources: ConfigSources;
  readonly loaded: LoadedConfig<FelixConfig>;
  /** The directory of the flow spool, which shadow mode also writes. Empty if StateDir is `none`. */
  readonly flowDirectory: string;
}

/** Settings that shadow mode always overrides, because they make the agent write files. */
const SHADOW_OVERRIDES = { FELIX_STATEDIR: "none", FELIX_LOGFILEPATH: "none" };
/**
 * The ports of shadow mode. Only an environment variable overrides them, because the configuration file and the
 * FelixConfiguration are shared with Felix and name Felix's ports.
 */
const SHADOW_PORTS = { HealthPort: "9096", PrometheusMetricsPort: "9095" };

interface SavedSettings {
  readonly hostname: string;
  readonly origins: Readonly<Record<string, ConfigOrigin>>;
}

/** Reads the environment, the configuration file and the last good settings of the previous run. Never throws. */
export function readLocalSettings({ env, configFile = DEFAULT_CONFIG_FILE }: ProcessOptions): LocalSettings {
  const read = { ...readLocalSources(env, configFile), defaults: { FelixHostname: hostname().toLowerCase() } };
  const local = withShadowSettings(read);
  const { values } = loadFelixConfig(local);
  const withLastGood = { ...local, lastGood: readLastGood(values) };
  const defaults = { ...local.defaults, ...standaloneDefaults(loadFelixConfig(withLastGood), env) };
  const sources = { ...withLastGood, defaults };
  const loaded = loadFelixConfig(sources);
  const { StateDir } = local === read ? values : loadFelixConfig(read).values;
  const flowDirectory = StateDir && join(StateDir, FLOWS_DIRECTORY);
  return { sources, loaded, flowDirectory, problems: loaded.errors.map(({ message }) => message) };
}

/** Returns true if ShadowMode is on or has an invalid value. A typo must not make the agent write beside Felix. */
export function isShadowMode({ rejected, values }: LoadedConfig<FelixConfig>): boolean {
  return values.ShadowMode || rejected.has("ShadowMode");
}

/** In shadow mode, adds its settings to the environment, which takes precedence over every other source. */
function withShadowSettings(sources: ConfigSources): ConfigSources {
  if (!isShadowMode(loadFelixConfig(sources))) return sources;
  const { origins } = loadFelixConfig({ env: sources.env ?? {} });
  const ports = Object.entries(SHADOW_PORTS).flatMap(([name, port]) =>
    origins.has(name) ? [] : [[`FELIX_${name.toUpperCase()}`, port] as const],
  );
  return { ...sources, env: { ...sources.env, ...Object.fromEntries(ports), ...SHADOW_OVERRIDES } };
}

/** Name of the file in `StateDir` that stores the last valid settings. */
export const SETTINGS_FILE = "settings.json";

/** Atomically saves the effective settings in `StateDir`, if there is one. Calls must not overlap. */
export async function saveLastGood({ values, origins }: LoadedConfig<FelixConfig>): Promise<void> {
  if (values.StateDir === "") return;
  const saved: SavedSettings = { hostname: values.FelixHostname, origins: Object.fromEntries(origins) };
  await mkdir(values.StateDir, { recursive: true, mode: 0o700 });
  await replaceFile(join(values.StateDir, SETTINGS_FILE), JSON.stringify(saved), { mode: 0o600 });
}

function readLastGood({ StateDir, FelixHostname }: FelixConfig): ReadonlyMap<string, ConfigOrigin> | undefined {
  if (StateDir === "") return undefined;
  try {
    const saved = JSON.parse(readFileSync(join(StateDir, SETTINGS_FILE), "utf8")) as SavedSettings;
    const origins = Object.entries(saved.origins);
    const isUsable = saved.hostname === FelixHostname && origins.every(([, { text }]) => typeof text === "string");
    return isUsable ? new Map(origins) : undefined;
  } catch {
    // The file with the previous run's valid settings is missing or corrupt. Without those fallback values, an invalid
    // critical setting blocks startup.
    return undefined;
  }
}
