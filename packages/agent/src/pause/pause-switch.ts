/**
 * A node is paused by the setting `EnforcementPaused`, or by its own switch, which works without Typha and the API server.
 * The switch overrides the setting while one of two empty files exists in `StateDir`:
 *
 *     paused    until the node is resumed
 *     resumed   until the agent is in sync again. A node that is cut off cannot learn that the setting was removed
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConfigOrigin, FELIX_TABLE, parseSetting } from "@bulrush/config";
import type { LocalSettings } from "../config/local-settings.ts";
import { PAUSED_FILE, RESUMED_FILE } from "../state/state-files.ts";

/** Returns the value that overrides the setting, if any. */
export function readPauseSwitch(directory: string): boolean | undefined {
  if (directory === "") return undefined;
  if (existsSync(join(directory, PAUSED_FILE))) return true;
  return existsSync(join(directory, RESUMED_FILE)) ? false : undefined;
}

/** Throws if the position cannot be saved. */
export function savePauseSwitch(directory: string, override: boolean | undefined): void {
  if (directory === "") {
    if (override === true) throw new Error("StateDir is none");
    return;
  }
  for (const [name, value] of [
    [PAUSED_FILE, true],
    [RESUMED_FILE, false],
  ] as const) {
    const path = join(directory, name);
    if (override === value) {
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      writeFileSync(path, "", { mode: 0o600, flush: true });
    } else if (existsSync(path)) rmSync(path);
  }
}

/** Returns the source of the setting if it pauses the node. */
export function pausingSource(origins: ReadonlyMap<string, ConfigOrigin> | undefined): string | undefined {
  const origin = origins?.get("EnforcementPaused");
  return origin && parseSetting(FELIX_TABLE.EnforcementPaused, origin.text, {}) === true ? origin.source : undefined;
}

/** Returns true for a source such as "FelixConfiguration (global)". */
export function isDatastoreSource(source: string | undefined): boolean {
  return source?.startsWith("FelixConfiguration") === true;
}

/** Returns the source that pauses the node before the datastore is read. For that, the previous run's value stands in. */
export function pausingSourceAtStart({ loaded, sources }: LocalSettings): string | undefined {
  if (loaded.origins.has("EnforcementPaused")) return pausingSource(loaded.origins);
  const previous = pausingSource(sources.lastGood);
  return isDatastoreSource(previous) ? previous : undefined;
}

export function startsPaused(local: LocalSettings): boolean {
  return readPauseSwitch(local.loaded.values.StateDir) ?? pausingSourceAtStart(local) !== undefined;
}
