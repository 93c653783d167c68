/**
 * The settings of the connection limit that change without a restart, and their ConfigMap.
 *
 * ```
 *  upper: "10000"             the chart's value
 *  upper.revision: "3"        the Helm revision that last changed it; absent if none has
 *  upper.tuned: "500"         from bulrushctl limits set
 *  upper.replaces: "10000@3"  the tuned value applies only while the first two keys still match this
 * ```
 * Helm and bulrushctl never write the same key, so an upgrade causes no conflict and the later change wins. The chart
 * has the same rule in templates/typha/_limits.tpl.
 */
import type { LimitSettings } from "@bulrush/proto/admin";

export const LIMITS_CONFIG_MAP = "bulrush-typha-limits";

/** The connection limit settings that apply where no other value is given. */
export const DEFAULT_LIMITS: LimitSettings = {
  lower: 1,
  upper: 10_000,
  connectionsPerNode: 0,
  dropIntervalSeconds: 1,
};

export type LimitName = keyof LimitSettings;
export const LIMIT_NAMES: readonly LimitName[] = ["lower", "upper", "connectionsPerNode", "dropIntervalSeconds"];

const RANGES: Readonly<Record<LimitName, readonly [min: number, max: number]>> = {
  lower: [1, 2 ** 31 - 1],
  upper: [1, 2 ** 31 - 1],
  connectionsPerNode: [0, 16],
  dropIntervalSeconds: [0.02, 150],
};

/** The `data` of the ConfigMap. */
export type LimitsData = Readonly<Record<string, string | undefined>>;

/** Returns why no limit can satisfy the bounds, or undefined if one can. */
export function impossibleBounds({ lower, upper }: Pick<LimitSettings, "lower" | "upper">): string | undefined {
  return lower > upper ? `The lower limit of ${lower} is above the upper limit of ${upper}` : undefined;
}

/** Returns the settings that the data puts into effect, or a message if they are invalid. A missing key is the default. */
export function parseLimits(data: LimitsData): LimitSettings | string {
  const limits = { ...DEFAULT_LIMITS };
  const tuned = tunedLimits(data);
  for (const name of LIMIT_NAMES) {
    const key = tuned.includes(name) ? `${name}.tuned` : name;
    const text = data[key]?.trim() ?? String(limits[name]);
    const [min, max] = RANGES[name];
    const isWhole = Number.isInteger(min);
    const syntax = isWhole ? /^\d+$/ : /^\d*\.?\d+$/;
    const value = syntax.test(text) ? Number(text) : Number.NaN;
    if (!(value >= min && value <= max))
      return `${name} is "${text.slice(0, 40)}", expected a ${isWhole ? "whole " : ""}number from ${min} to ${max}`;
    limits[name] = value;
  }
  return impossibleBounds(limits) ?? limits;
}

/** Returns the settings in which a value from `bulrushctl limits set` replaces the chart's. */
export function tunedLimits(data: LimitsData): LimitName[] {
  return LIMIT_NAMES.filter(
    (name) => data[`${name}.tuned`] !== undefined && data[`${name}.replaces`] === chartVersion(data, name),
  );
}

/** Returns the keys to write for one setting, with undefined for a key to delete. Without `text`, ends the tuning. */
export function tuneLimit(data: LimitsData, name: LimitName, text: string | undefined): LimitsData {
  const isTuned = text !== undefined && text !== data[name];
  return {
    [`${name}.tuned`]: isTuned ? text : undefined,
    [`${name}.replaces`]: isTuned ? chartVersion(data, name) : undefined,
  };
}

function chartVersion(data: LimitsData, name: LimitName): string {
  return `${data[name] ?? ""}@${data[`${name}.revision`] ?? ""}`;
}
