import type { FieldCodec } from "./field.ts";

/** Access to the host environment for setting parsers. */
export interface ParseContext {
  /** Checks whether a file named by a setting exists. When absent, every file is assumed to exist. */
  readonly fileExists?: (path: string) => boolean;
}

/** The syntax of a setting, both as text and as a resource field. */
export interface SettingType<T> {
  /** Description of the type in the docs, such as "integer, 0 to 65535". */
  readonly label: string;
  /** The parsed value of a setting that is set to `none`. A type without this property rejects `none`. */
  readonly zero?: T;
  readonly field: FieldCodec;
  /** Parses trimmed, non-empty text. Throws `InvalidValue`. */
  readonly parse: (text: string, context: ParseContext) => T;
}

/**
 * How a running agent applies a changed setting: in place, by restarting its dataplane, by rebuilding both the
 * calculation graph and the dataplane, or by exiting. The kernel keeps its rules in every case.
 */
export type ReloadClass = "process" | "dataplane" | "graph" | "restart";

/** One row of a settings table. Its key in the table is the canonical name, such as `HealthPort`. */
export interface Setting<T = unknown> {
  readonly type: SettingType<T>;
  /** The default value, as a user would write it. When absent, the default is the type's zero value. */
  readonly default?: string | number | boolean;
  /** Markdown description of the setting in the docs. */
  readonly doc: string;
  /** Marks a setting that affects security or connectivity. An invalid value never falls back to the default. */
  readonly critical?: boolean;
  /** If true, the setting cannot be set to `none`, even if its type allows that. */
  readonly nonZero?: boolean;
  /**
   * How a change to the setting is applied at run time. When absent, the setting is read only at startup, from the
   * environment or the configuration file.
   */
  readonly reload?: ReloadClass;
  /**
   * The setting's field name in FelixConfiguration, if it cannot be derived from the setting's name. `false` means that
   * the setting has no such field.
   */
  readonly field?: string | false;
  /** The reason why a Calico setting is accepted but ignored. Completes the sentence "no effect, because ...". */
  readonly noEffect?: string;
  /** Exempts the values that match from `noEffect`, for a setting that is partly supported. */
  readonly supported?: RegExp;
  /**
   * The name of the setting that this one stands in for when no source sets it. A stand-in has no parsed value of its
   * own.
   */
  readonly standsInFor?: string;
  /** The value that Calico's client writes to the FelixConfiguration named `default`. */
  readonly resourceDefault?: string;
}

export type SettingsTable = Readonly<Record<string, Setting>>;

/** The parsed values of a settings table, by setting name. */
export type ValuesOf<Table extends SettingsTable> = {
  readonly [Name in keyof Table]: ReturnType<Table[Name]["type"]["parse"]>;
};

/** Declares a group of settings that inherit the properties in `shared`. Each setting may override those properties. */
export function settings<Values>(
  shared: Pick<Setting, "critical" | "reload">,
  rows: { readonly [Name in keyof Values]: Setting<Values[Name]> },
): typeof rows {
  const entries = Object.entries<Setting>(rows).map(([name, row]) => [name, { ...shared, ...row }]);
  return Object.fromEntries(entries) as typeof rows;
}
