import type { CancelTimer, Clock } from "@bulrush/base";
import type { AgentListener } from "../listener.ts";

/**
 * Debounce delay, so that only one garbage collection runs when the datastore and the dataplane both report in-sync.
 */
const DEBOUNCE_MS = 5_000;
/** A net change of this many keys, as when a node becomes wide, leaves about as much garbage as a start. */
const RESIZE_KEYS = 10_000;

/**
 * Returns a listener that starts a garbage collection after startup, and after the state has grown or shrunk a lot.
 * Both leave garbage proportional to the state, and V8 does not return its pages while updates keep arriving.
 */
export function collectAfterStart(clock: Clock, collect: () => Promise<void>): AgentListener {
  let cancel: CancelTimer = () => undefined;
  let addedKeys = 0;
  const schedule = (): void => {
    addedKeys = 0;
    cancel();
    cancel = clock.after(DEBOUNCE_MS, () => void collect());
  };
  return {
    onInSync: schedule,
    onUpdates(updates) {
      for (const { type } of updates) addedKeys += type === "new" ? 1 : type === "deleted" ? -1 : 0;
      if (Math.abs(addedKeys) >= RESIZE_KEYS) schedule();
    },
    onDataplane({ msg }) {
      if (msg === "DataplaneInSync") schedule();
    },
  };
}
