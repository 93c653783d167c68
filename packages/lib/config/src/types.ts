import { booleanField, durationField, integerField, stringField } from "./field.ts";
import { attempt, invalid, InvalidValue } from "./invalid-value.ts";
import type { SettingType } from "./setting.ts";

const INT32_MAX = 2 ** 31 - 1;

/**
 * Returns the type of a setting that is a string in the FelixConfiguration CRD. To accept the text `none`, wrap the
 * type in {@link orNone}.
 */
export function stringType<T>(label: string, parse: SettingType<T>["parse"]): SettingType<T> {
  return { label, field: stringField(), parse };
}

/** Extends a setting type to accept the text "none", which parses to the value of the `zero` argument. */
export function orNone<T, const Zero>(type: SettingType<T>, zero: Zero): SettingType<T | Zero> {
  return { ...type, zero };
}

/** Represents an unset value as `undefined`. */
export function optional<T>(type: SettingType<T>): SettingType<T | undefined> {
  return orNone(type, undefined);
}

/** Rejects values for which `isValid` returns false. */
export function refine<T>(type: SettingType<T>, isValid: (value: T) => boolean, problem: string): SettingType<T> {
  return {
    ...type,
    parse(input, context) {
      const value = type.parse(input, context);
      return isValid(value) ? value : invalid(problem);
    },
  };
}

/**
 * Returns the setting type of a comma-separated list. Blank items are skipped; an invalid item invalidates the list.
 */
export function listOf<T>(item: SettingType<T>, field = stringField()): SettingType<readonly T[]> {
  return {
    label: `list of ${item.label}`,
    zero: [],
    field,
    parse(input, context) {
      const parts = input.split(/\s*,\s*/).filter((part) => part !== "");
      return parts.map((part) => {
        const value = attempt(() => item.parse(part, context));
        return value instanceof InvalidValue ? invalid(`contains "${part}", which ${value.message}`) : value;
      });
    },
  };
}

export function text(label = "text"): SettingType<string> {
  return { ...stringType(label, (input) => input), zero: "" };
}

export function matching(label: string, pattern: RegExp): SettingType<string> {
  return refine(text(label), (value) => pattern.test(value), `is not a valid ${label}`);
}

export function bool(): SettingType<boolean> {
  return {
    label: "boolean",
    zero: false,
    field: booleanField,
    parse(input) {
      if (/^(true|1|yes|y|t)$/i.test(input)) return true;
      return /^(false|0|no|n|f)$/i.test(input) ? false : invalid("is not a boolean (true, false, yes, no, 1, 0)");
    },
  };
}

/** An integer in an inclusive range, in Go's syntax: `0x`, `0o` and `0b` prefixes, and a leading 0 for octal. */
export function int({ min = -INT32_MAX - 1, max = INT32_MAX } = {}): SettingType<number> {
  return {
    label: min < -INT32_MAX ? "integer" : `integer, ${min} ${max === INT32_MAX ? "or more" : `to ${max}`}`,
    zero: 0,
    field: integerField(min, max),
    parse(input) {
      const [, sign, digits] = /^([+-]?)(0x[0-9a-f]+|0b[01]+|0o?[0-7]+|0|[1-9][0-9]*)$/i.exec(input) ?? [];
      if (digits === undefined) invalid("is not a whole number");
      const magnitude = Number(digits.replace(/^0(?=\d)/, "0o"));
      const value = sign === "-" ? 0 - magnitude : magnitude;
      return value >= min && value <= max ? value : invalid(`is outside ${min} to ${max}`);
    },
  };
}

export function port(): SettingType<number> {
  return int({ min: 0, max: 65_535 });
}

/**
 * The setting type for a number of seconds, which may be fractional or negative. In a FelixConfiguration, the value is
 * written as a duration such as "10s".
 */
export function seconds(): SettingType<number> {
  return {
    label: "seconds",
    zero: 0,
    field: durationField(1e9),
    parse(input) {
      const isNumber = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(input) && Number.isFinite(Number(input));
      return isNumber ? Number(input) : invalid("is not a number of seconds");
    },
  };
}

/** Returns a case-insensitive enum setting type. Parsed values use the spelling in `choices`. */
export function oneOf<const Word extends string>(choices: readonly Word[]): SettingType<Word> {
  const label = `one of ${choices.join(", ")}`;
  const find = (input: string) => choices.find((choice) => choice.toLowerCase() === input.toLowerCase());
  const zero = find("none");
  return { ...stringType(label, (input) => find(input) ?? invalid(`is not ${label}`)), ...(zero && { zero }) };
}

/** Returns the setting type `host:port`. `ipv6` also allows a bracketed IPv6 address, which Calico does not accept. */
export function authority({ ipv6 = false } = {}): SettingType<string> {
  const syntax = matching("host:port", ipv6 ? /^([^:/[\]]+|\[[0-9a-f:.]+\]):\d+$/i : /^[^:/]+:\d+$/);
  return refine(syntax, (value) => Number(value.split(":").at(-1)) <= 65_535, "has a port above 65535");
}

/** Returns the setting type of one or more `host:port` entries. The value is their text, joined by commas. */
export function authorities(): SettingType<string> {
  const list = listOf(authority({ ipv6: true }));
  return { ...text(list.label), parse: (input, context) => list.parse(input, context).join(",") };
}

/** Returns the setting type of a listen address. An empty value means all addresses. */
export function host(): SettingType<string> {
  return matching("host name or address", /^[a-zA-Z0-9:._+-]{1,64}$/);
}

/**
 * Returns the setting type of a list of `scheme://host:port` URLs with a common scheme. Each parsed URL ends in `/`.
 */
export function endpointList(): SettingType<readonly string[]> {
  const url = stringType("scheme://host:port", (input) => {
    const [, scheme, name, number] =
      /^([a-z][a-z0-9+.-]*):\/\/([^/?#@:\s]+|\[[0-9a-f:.%]+\]):(\d+)\/?$/i.exec(input) ?? [];
    if (scheme === undefined || Number(number) > 65_535) invalid("is not scheme://host:port");
    return `${scheme.toLowerCase()}://${name}:${number}/`;
  });
  return refine(
    listOf(url),
    (urls) => new Set(urls.map((endpoint) => endpoint.split(":")[0])).size <= 1,
    "mixes schemes",
  );
}

export function existingFile(): SettingType<string> {
  return {
    ...text("path of an existing file"),
    parse: (path, { fileExists }) => (fileExists?.(path) === false ? invalid("does not exist") : path),
  };
}
