import type { ToDataplane } from "@bulrush/proto";

/** Maintains one part of the desired nftables ruleset. Does no I/O. */
export interface Manager {
  /** Handles a message from the calculation graph. Every manager receives every message. */
  onUpdate?(message: ToDataplane): void;
  /**
   * Updates the desired ruleset from the messages received so far. Called before each kernel write, so that an object
   * that several messages changed is rendered only once.
   */
  completeDeferredWork(): void;
}
