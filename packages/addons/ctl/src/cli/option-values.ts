import { parseDurationNs } from "@bulrush/base";
import { usageError } from "../errors.ts";
import type { Arguments, OptionSpec } from "./command.ts";

/** Returns the value of a numeric option, or `fallback`. Throws CTL_USAGE if it is invalid, or if there is neither. */
export function wholeNumber(args: Arguments, name: string, min: number, fallback?: number): number {
  if (fallback !== undefined && !args.has(name)) return fallback;
  const text = args.required(name);
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
  throw usageError(`--${name} ${text} is not a whole number of at least ${min}`);
}

/** Returns the value of an option as one of its choices. Throws CTL_USAGE if it is none of them. */
export function parseChoice<Choice extends string>(name: string, text: string, choices: readonly Choice[]): Choice {
  const choice = choices.find((each) => each === text);
  if (choice === undefined) throw usageError(`--${name} ${text} is not one of ${choices.join(", ")}`);
  return choice;
}

/** Parses a value of --port. Throws CTL_USAGE unless it is an integer from 0 to 65535. */
export function parsePortOption(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > 65_535) throw usageError(`--port ${text} is not a port number`);
  return Number(text);
}

/** Parses the values of `option` as names and values. Throws CTL_USAGE, naming `form`, if one has no name or `=`. */
export function parseAssignments(texts: readonly string[], option: string, form: string): ReadonlyMap<string, string> {
  return new Map(
    texts.map((text) => {
      const index = text.indexOf("=");
      if (index <= 0) throw usageError(`"${text}" in ${option} is not ${form}`);
      return [text.slice(0, index), text.slice(index + 1)];
    }),
  );
}

/** Longest value of `--timeout`, `--confirm-within` and `--drop-interval`. A longer one is a usage error. */
const MAX_TIMEOUT_MS = 86_400_000;

/** Returns the `--timeout` option. `purpose` is a phrase such as "Time to wait". */
export function timeoutOption(purpose: string, defaultSeconds: number): OptionSpec {
  const doc = `${purpose}, such as 30s or 5m. A bare number is in seconds. Default: ${defaultSeconds}s.`;
  return { name: "timeout", value: "DURATION", doc };
}

/** Returns `--timeout` in milliseconds. Throws like {@link parseDurationOption}. */
export function timeoutMsOf(args: Arguments, defaultSeconds: number): number {
  return parseDurationOption("timeout", args.get("timeout") ?? String(defaultSeconds));
}

/** Parses an option's value to milliseconds. Throws CTL_USAGE unless it is a duration or a number of seconds, up to a day. */
export function parseDurationOption(name: string, text: string): number {
  const isBareNumber = /^[\d.]+$/.test(text);
  const ns = parseDurationNs(isBareNumber ? `${text}s` : text);
  const ms = ns === undefined ? undefined : ns / 1e6;
  if (ms === undefined || ms < 0 || ms > MAX_TIMEOUT_MS)
    throw usageError(`--${name} ${text} is not a number of seconds or a duration, such as 5m, between 0 and 24h`);
  return ms;
}
