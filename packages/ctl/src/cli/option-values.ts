import { usageError } from "../errors.ts";
import type { Arguments } from "./command.ts";

/** Returns the value of a numeric option, or `fallback`. Throws CTL_USAGE unless it is a positive integer. */
export function positiveInteger(args: Arguments, name: string, fallback: number): number {
  const text = args.get(name) ?? String(fallback);
  const number = Number(text);
  if (!/^\d+$/.test(text) || number < 1 || !Number.isSafeInteger(number))
    throw usageError(`Invalid --${name} "${text}": expected a positive integer`);
  return number;
}

/** Parses a value of --port. Throws CTL_USAGE unless it is an integer from 0 to 65535. */
export function parsePortOption(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > 65_535) throw usageError(`--port ${text} is not a port number`);
  return Number(text);
}
