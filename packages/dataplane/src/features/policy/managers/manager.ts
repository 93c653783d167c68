import type { ToDataplane } from "@bulrush/proto";

/** Maintains one part of the desired nftables ruleset. Does no I/O. */
export interface Manager {
  /** Receives every message. */
  onUpdate?(message: ToDataplane): void;
  /** Called before each write, so that an object touched by several messages is rendered once. */
  completeDeferredWork(): void;
}
