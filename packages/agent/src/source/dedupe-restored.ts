import type { Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { RestoredState, SourceCallbacks } from "./source.ts";

/**
 * Wraps the `next` callbacks so that the initial sync delivers only the differences from the state that the agent
 * restored from disk. Restored keys that the update source did not send are deleted when it reports in-sync, never
 * earlier.
 *
 * Invariant: until in-sync, `unseen` holds the restored keys that the source has not sent yet.
 */
export function dedupeRestored(next: SourceCallbacks, restored: RestoredState): SourceCallbacks {
  let unseen: Map<string, { readonly hash: string; readonly update: Update }> | undefined = new Map();
  for (const update of restored.updates)
    unseen.set(update.path, { hash: hashValue(update.path, update.value), update: { ...update, value: undefined } });

  const dropUnchanged = (update: Update): readonly Update[] => {
    const saved = unseen?.get(update.path);
    if (saved === undefined) return [update];
    unseen?.delete(update.path);
    if (update.value === undefined) return [update];
    return hashValue(update.path, update.value) === saved.hash ? [] : [{ ...update, type: "updated" }];
  };

  return {
    onSequence: (sequence) => next.onSequence(sequence),
    async onUpdates(updates) {
      const changed = unseen === undefined ? updates : updates.flatMap(dropUnchanged);
      if (changed.length > 0) await next.onUpdates(changed);
    },
    async onStatusUpdated(status) {
      if (status === "in-sync" && unseen !== undefined) {
        const deletions = [...unseen.values()].map(({ update }): Update => ({ ...update, type: "deleted" }));
        unseen = undefined;
        if (deletions.length > 0) await next.onUpdates(deletions);
      }
      await next.onStatusUpdated(status);
    },
  };
}
