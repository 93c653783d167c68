import { parseIni } from "./ini.ts";
import type { ParseContext } from "./setting.ts";

/** Settings from the datastore. */
export interface ConfigLayer {
  /** Name of the configuration source, for warnings and errors. */
  readonly name: string;
  /** Unparsed values by case-insensitive setting name. */
  readonly values: ReadonlyMap<string, string>;
}

/** The unparsed value of an explicitly configured setting, and the configuration source that supplied it. */
export interface ConfigOrigin {
  readonly source: string;
  readonly text: string;
}

/** The sources of a configuration, highest priority first. */
export interface ConfigSources extends ParseContext {
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The contents of the INI file, if there is one. */
  readonly fileText?: string | undefined;
  readonly fileName?: string;
  /** The reason that the configuration file could not be read. A missing file is not an error. */
  readonly fileError?: string;
  readonly layers?: readonly ConfigLayer[];
  /** Default setting values that depend on the machine, by canonical setting name. */
  readonly defaults?: Readonly<Record<string, string>>;
  /**
   * The explicitly set values of the last configuration that was in effect. A setting whose new value is invalid falls
   * back to its value in this map.
   */
  readonly lastGood?: ReadonlyMap<string, ConfigOrigin> | undefined;
}

/** A warning or error for the operator. */
export interface ConfigProblem {
  /** The setting's name, or "" if the problem concerns a whole configuration source or several settings. */
  readonly name: string;
  /**
   * Where the problem was found: "environment", a file or datastore layer name, or "rules" for cross-setting checks.
   */
  readonly source: string;
  readonly message: string;
}

/** A setting's name and unparsed value, as read from a configuration source. */
export interface RawSetting extends ConfigOrigin {
  readonly name: string;
  /** Where the value was set, for messages: "TYPHA_HEALTHPORT", or "HealthPort in line 7 of /etc/calico/typha.cfg". */
  readonly location: string;
  readonly fromDatastore?: true;
}

interface ParsedSources {
  readonly assignments: RawSetting[];
  readonly warnings: ConfigProblem[];
  readonly errors: ConfigProblem[];
}

/**
 * Returns the `name = value` pairs of all configuration sources, highest priority first, and any problems in the
 * configuration file.
 */
export function readAssignments(prefix: string, sources: ConfigSources): ParsedSources {
  const file = readFile(sources);
  const layers = (sources.layers ?? []).flatMap(({ name: source, values }) =>
    [...values].map(
      ([name, text]): RawSetting => ({
        name,
        text: text.trim(),
        source,
        location: `${name} of ${source}`,
        fromDatastore: true,
      }),
    ),
  );
  return { ...file, assignments: [...readEnvironment(prefix, sources), ...file.assignments, ...layers] };
}

/**
 * Yields the prefixed environment variables in sorted order, so that `TYPHA_X` always takes precedence over `typha_x`.
 */
function* readEnvironment(prefix: string, { env = {} }: ConfigSources): Iterable<RawSetting> {
  for (const variable of Object.keys(env).sort()) {
    const name = variable.slice(prefix.length);
    const text = env[variable]?.trim();
    if (!variable.toUpperCase().startsWith(prefix) || name === "" || text === undefined) continue;
    if (!isServiceLink(name.toUpperCase(), text)) yield { name, text, source: "environment", location: variable };
  }
}

/**
 * Recognizes the environment variables that Kubernetes injects for a Service whose name begins with the settings
 * prefix, such as `TYPHA_`. The value is checked too, so that a mistyped `TYPHA_SERVER_PORT=5473` still causes a
 * warning.
 */
function isServiceLink(name: string, value: string): boolean {
  if (/(^|_)SERVICE_HOST$/.test(name)) return true;
  if (/(^|_)SERVICE_PORT(_[A-Z0-9_]+)?$/.test(name)) return /^\d+$/.test(value);
  if (/(^|_)PORT_\d+_(TCP|UDP|SCTP)(_(PORT|PROTO|ADDR))?$/.test(name)) return true;
  return /(^|_)PORT$/.test(name) && /^(tcp|udp|sctp):\/\//i.test(value);
}

/** Parses the configuration file. A malformed line is an error because it may be a mistyped critical setting. */
function readFile({ fileText = "", fileName: source = "configuration file", fileError }: ConfigSources): ParsedSources {
  const { entries, problems } = parseIni(fileText);
  const messages = problems.map(({ line, message }) => `Line ${line} of ${source}: ${message}`).concat(fileError ?? []);
  const errors = messages.map((message): ConfigProblem => ({ name: "", source, message }));
  const warnings: ConfigProblem[] = [];
  const byName = new Map<string, RawSetting>();
  for (const { name, value, line } of entries) {
    const location = `${name} in line ${line} of ${source}`;
    const earlier = byName.get(name.toLowerCase());
    if (earlier !== undefined) warnings.push({ name, source, message: `${location} overrides ${earlier.location}` });
    byName.set(name.toLowerCase(), { name, text: value, source, location });
  }
  return { assignments: [...byName.values()], warnings, errors };
}
