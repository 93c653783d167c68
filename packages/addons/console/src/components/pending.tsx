import type { JSX } from "preact";
import { formatTime } from "../data/format.ts";
import type { Polled } from "../data/use-polled.ts";

/** Renders the error of a polled request, or a loading message until its first response. `what` names the data. */
export function Pending({
  polled: { value, error, atMs },
  what,
  showsLast = false,
}: {
  readonly polled: Polled<unknown>;
  readonly what: string;
  /** Whether the page keeps the last response after an error. */
  readonly showsLast?: boolean;
}): JSX.Element | null {
  if (error !== undefined)
    return (
      <p class="notice bad">
        Failed to load {what}: {error}
        {showsLast && atMs !== undefined && `. Showing the state at ${formatTime(atMs)}, which may have changed.`}
      </p>
    );
  return value === undefined ? <p class="dim">Loading {what} …</p> : null;
}
