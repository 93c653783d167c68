import type { Revision } from "@bulrush/proto";

/** Where the list/watch loop of one kind stands at one moment. */
export interface WatchPosition {
  /** `listing` until a list has completed, `opening` while a watch is due or requested, and `watching` once it is open. */
  readonly phase: "listing" | "opening" | "watching";
  /** The revision of the last event or complete list. */
  readonly revision: Revision;
  /**
   * Monotonic time of the last response. Undefined while the loop is listing or all its outputs are blocked, because
   * silence then says nothing about the watch.
   */
  readonly silentSinceMs: number | undefined;
}

/** All that `RestoreDetector` can see of a list/watch loop, and do to it. */
export interface WatchLoop {
  position(): WatchPosition;
  /** Ends the watch, or the request for one. */
  endWatch(): void;
  /**
   * Reports a probe. `responded`: the server answered without a revision, which counts as a response for the kind.
   * `kind-found`: the server has the kind.
   */
  onProbed(outcome: "responded" | "kind-found"): void;
}
