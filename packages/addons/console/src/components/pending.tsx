import type { JSX } from "preact";
import type { Polled } from "../data/use-polled.ts";

/** Renders the error of a polled request, or a loading message until its first response. `what` names the data. */
export function Pending({
  polled: { value, error },
  what,
}: {
  readonly polled: Polled<unknown>;
  readonly what: string;
}): JSX.Element | null {
  if (error !== undefined)
    return (
      <p class="notice bad">
        Failed to load {what}: {error}
      </p>
    );
  return value === undefined ? <p class="dim">Loading {what} …</p> : null;
}
