import type { ToDataplane } from "@bulrush/proto";

/** Maintains one part of the desired nftables ruleset. Does no I/O. */
export interface Manager {
  /** Handles a message from the calculation graph. Every manager receives every message. */
  onUpdate?(message: ToDataplane): void;
  /** Called before each write, so that an object touched by several messages is rendered once. */
  completeDeferredWork(): void;
}
