import { nearestName } from "@bulrush/base";
import { attempt, invalid, InvalidValue, MALFORMED } from "./invalid-value.ts";
import type { ParseContext, Setting, SettingsTable, ValuesOf } from "./setting.ts";
import {
  type RawSetting,
  type ConfigOrigin,
  type ConfigProblem,
  type ConfigSources,
  readAssignments,
} from "./sources.ts";

interface LoadOptions<Values> extends ConfigSources {
  /** Uppercase prefix of the environment variables. Matching is case-insensitive. */
  readonly prefix: string;
  /** Validates constraints between settings and returns an error message for each violation. */
  readonly rules?: (values: Values) => readonly string[];
}

export interface LoadedConfig<Values> {
  /**
   * A value for every setting. The values are present even if the configuration has errors, so that the process can
   * still log and serve its health endpoints.
   */
  readonly values: Values;
  /** The value and source of each explicitly configured setting, by canonical setting name. */
  readonly origins: ReadonlyMap<string, ConfigOrigin>;
  /** Canonical names of the settings whose highest-priority value is invalid. */
  readonly rejected: ReadonlySet<string>;
  readonly warnings: readonly ConfigProblem[];
  /** Configuration errors that must block startup. */
  readonly errors: readonly ConfigProblem[];
}

/**
 * Parses each setting from its highest-priority configuration source. An empty value counts as unset. Never throws.
 *
 * A setting with an invalid value keeps its last valid value. If there is none, a critical setting is reported as an
 * error and any other setting uses its default. Lower-priority sources are never used as a fallback.
 *
 * A setting that no source sets takes the value of its stand-in, under the same rules.
 */
export function loadConfig<Table extends SettingsTable>(
  table: Table,
  options: LoadOptions<ValuesOf<Table>>,
): LoadedConfig<ValuesOf<Table>> {
  const { assignments, warnings, errors } = readAssignments(options.prefix, options);
  const byName = Map.groupBy(assignments, ({ name }) => name.toLowerCase());
  const parsed: Record<string, unknown> = {};
  const origins = new Map<string, ConfigOrigin>();
  const rejected = new Set<string>();

  const assigned = new Map<string, RawSetting | undefined>();
  for (const [name, setting] of Object.entries(table)) {
    const candidates = byName.get(name.toLowerCase()) ?? [];
    byName.delete(name.toLowerCase());
    assigned.set(
      name,
      candidates.find(({ text, fromDatastore }) => text !== "" && (!fromDatastore || readsDatastore(setting))),
    );
  }
  for (const [name, { standsInFor }] of Object.entries(table)) {
    const standIn = assigned.get(name);
    if (standsInFor === undefined || standIn === undefined) continue;
    const own = assigned.get(standsInFor);
    if (own === undefined) assigned.set(standsInFor, standIn);
    else if (own.text.toLowerCase() !== standIn.text.toLowerCase())
      warnings.push({ name, source: standIn.source, message: `${standIn.location}: overridden by ${own.location}` });
  }

  for (const [name, setting] of Object.entries(table)) {
    if (setting.standsInFor !== undefined) continue;
    const fallback = options.defaults?.[name] ?? setting.default;
    parsed[name] = fallback === undefined ? setting.type.zero : setting.type.parse(String(fallback), {});
    const chosen = assigned.get(name);
    if (chosen === undefined) continue;

    const use = ({ source, text }: ConfigOrigin): InvalidValue | undefined => {
      const value = parseSetting(setting, text, options);
      if (value instanceof InvalidValue) return value;
      parsed[name] = value;
      origins.set(name, { source, text });
      return undefined;
    };
    const problem = (message: string) => ({ name, source: chosen.source, message: `${chosen.location}: ${message}` });
    const failure = use(chosen);
    if (failure === undefined) {
      if (requestsUnsupported(setting, chosen.text))
        warnings.push(problem(`accepted, no effect, because ${setting.noEffect}`));
      continue;
    }

    rejected.add(name);
    const cause = `"${chosen.text}" ${failure.message}`;
    const previous = options.lastGood?.get(name);
    // If the datastore supplies an invalid value for a setting that was using its default, keep the default and only
    // warn, because a datastore edit reaches every node at once. Invalid values from the environment or configuration
    // file get no such exemption: a mistyped path in new TLS settings must not leave TLS off.
    const keepsDefault = options.lastGood !== undefined && chosen.fromDatastore === true;
    if (previous === undefined ? keepsDefault : use(previous) === undefined)
      warnings.push(problem(`${cause}; keeping the last good value ${previous?.text ?? defaultText(setting)}`));
    else if (setting.critical) errors.push(problem(cause));
    else warnings.push(problem(`${cause}; the default ${defaultText(setting)} is used`));
  }

  for (const unknown of [...byName.values()].flat()) warnings.push(unknownSetting(unknown, table));
  const values = parsed as ValuesOf<Table>;
  if (errors.length === 0)
    for (const message of options.rules?.(values) ?? []) errors.push({ name: "", source: "rules", message });
  return { values, origins, rejected, warnings, errors };
}

/** Returns the canonical names of the settings that two configurations set differently. */
export function changedSettings(before: LoadedConfig<unknown>, after: LoadedConfig<unknown>): string[] {
  const names = new Set([...before.origins.keys(), ...after.origins.keys()]);
  return [...names].filter((name) => before.origins.get(name)?.text !== after.origins.get(name)?.text);
}

/** Parses the text of one setting. Typha, the agent, resource validation and the CLI all use this parser. */
export function parseSetting<T>({ type, nonZero }: Setting<T>, text: string, context: ParseContext): T | InvalidValue {
  return attempt(() => {
    if (text.startsWith(MALFORMED)) invalid("does not match the schema of its field");
    if (text.toLowerCase() !== "none") return type.parse(text, context);
    return "zero" in type && !nonZero ? type.zero : invalid("is not allowed: the setting needs a value");
  });
}

/**
 * Returns whether a setting is read from the datastore. Unsupported settings are read too, so that they cause a
 * warning.
 */
export function readsDatastore({ reload, noEffect }: Setting): boolean {
  return reload !== undefined || noEffect !== undefined;
}

/** Returns true if the setting value `text` turns on a feature that is not implemented. */
export function requestsUnsupported({ noEffect, resourceDefault, supported }: Setting, text: string): boolean {
  if (supported?.test(text)) return false;
  return noEffect !== undefined && text !== resourceDefault && !/^(|0|none|false|off|disabled)$/i.test(text);
}

/** Returns a setting's default value as a user would write it. */
export function defaultText(setting: Setting): string {
  return [setting.default ?? setting.type.zero].join() || "none";
}

function unknownSetting({ name, source, location }: RawSetting, table: SettingsTable): ConfigProblem {
  const nearest = nearestName(name, Object.keys(table));
  const hint = nearest === undefined ? "" : `; did you mean ${nearest}?`;
  return { name, source, message: `${location}: unknown setting, ignored${hint}` };
}
