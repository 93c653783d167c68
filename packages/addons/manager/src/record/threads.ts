import { messageOf, truncate } from "@bulrush/base";

/** Returns the URL of a worker's script, which is beside this module in the source and in the bundle. */
export function scriptOf(name: "write-worker" | "query-worker"): URL {
  return new URL(`${name}.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);
}

/** Describes a worker's error. That for a database host with several addresses has only a code. */
export function describeWorkerError(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException;
  return truncate(message || (code ?? messageOf(error)), 300);
}
