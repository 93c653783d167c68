import type { DataplaneEvents, DataplaneHandle } from "../../api/handle.ts";
import { NOT_ASSESSED } from "../../api/protection.ts";
import { zeroCounters } from "../../api/status.ts";

/**
 * Creates the dataplane of shadow mode. It has no access to the kernel and discards its messages. It never calls
 * `onApplied`, so the agent acknowledges nothing to Typha.
 */
export function createShadowDataplane({ onStatus }: DataplaneEvents): DataplaneHandle {
  const reason = "Shadow mode: this agent enforces nothing. Run bulrushctl debug shadow to see what it would deny";
  return {
    async send(messages) {
      if (!messages.some(({ msg }) => msg === "InSync")) return;
      // Events must not run reentrantly.
      await Promise.resolve();
      onStatus?.({ phase: "shadow", reason, ready: true, protection: NOT_ASSESSED, counters: zeroCounters() });
    },
    mark: () => {},
    resync: () => {},
    stop: () => Promise.resolve(),
  };
}
