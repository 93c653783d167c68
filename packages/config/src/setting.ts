import type { FieldCodec } from "./field.ts";

/** The environment that a type may consult while parsing. */
export interface ParseContext {
  /** When absent, every file is assumed to exist. */
  readonly fileExists?: (path: string) => boolean;
}

/** The syntax of a setting, both as text and as a resource field. */
export interface SettingType<T> {
  /** Shown in the reference: "integer, 0 to 65535". */
  readonly label: string;
  /** The value of the text `none`. A type without this property rejects `none`. */
  readonly zero?: T;
  readonly field: FieldCodec;
  /** Parses trimmed, non-empty text. Throws `InvalidValue`. */
  readonly parse: (text: string, context: ParseContext) => T;
}

/**
 * How a running agent applies a change: in place, by replacing the dataplane, by rebuilding the graph and the
 * dataplane, or by exiting. The kernel keeps its rules in every case.
 */
export type ReloadClass = "process" | "dataplane" | "graph" | "restart";

/** One row of a settings table. Its key in the table is the canonical name, such as `HealthPort`. */
export interface Setting<T = unknown> {
  readonly type: SettingType<T>;
  /** Written as a user would write it. When absent, the default is the type's zero value. */
  readonly default?: string | number | boolean;
  /** Markdown for the reference. */
  readonly doc: string;
  /** Relevant to security or to the node's connectivity: an invalid value never falls back to the default. */
  readonly critical?: boolean;
  /** Rejects `none` although the type has a zero value. */
  readonly nonZero?: boolean;
  /** When absent, the setting is read once, from the environment or the file. */
  readonly reload?: ReloadClass;
  /** The FelixConfiguration field, if it does not follow from the name; `false` if there is none. */
  readonly field?: string | false;
  /** Marks a Calico setting that is only accepted. Completes "no effect, because ...". */
  readonly noEffect?: string;
  /** The value that Calico's client writes to the FelixConfiguration named `default`. */
  readonly resourceDefault?: string;
}

export type SettingsTable = Readonly<Record<string, Setting>>;

/** The parsed values of a table, by setting name. */
export type ValuesOf<Table extends SettingsTable> = {
  readonly [Name in keyof Table]: ReturnType<Table[Name]["type"]["parse"]>;
};

/** Declares settings that have the properties in `shared`. A row may override them. */
export function settings<Values>(
  shared: Pick<Setting, "critical" | "reload">,
  rows: { readonly [Name in keyof Values]: Setting<Values[Name]> },
): typeof rows {
  const entries = Object.entries<Setting>(rows).map(([name, row]) => [name, { ...shared, ...row }]);
  return Object.fromEntries(entries) as typeof rows;
}
