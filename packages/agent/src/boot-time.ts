import { uptime } from "node:os";
import type { Clock } from "@bulrush/base";

/** Returns the Unix time in milliseconds at which this host booted. It follows corrections of the clock. */
export function bootTimeMs(clock: Clock): number {
  return clock.nowMs() - uptime() * 1000;
}
