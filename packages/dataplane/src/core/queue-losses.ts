import type { QueueLosses } from "@bulrush/netlink";
import type { DataplaneCounters } from "../api/status.ts";

/** Adds the packets that the kernel dropped from an NFQUEUE to the counters of built-in drops. */
export function countQueueLosses({ drops }: DataplaneCounters, { flushed, overflowed }: QueueLosses): void {
  if (flushed > 0) drops["queue-flushed"] = (drops["queue-flushed"] ?? 0) + flushed;
  if (overflowed > 0) drops["queue-overflow"] = (drops["queue-overflow"] ?? 0) + overflowed;
}
