import { setOrDelete } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import { createSyncClient, type SyncClient, type SyncClientOptions } from "@bulrush/sync-client";

export interface Stream {
  readonly client: SyncClient;
  /** Returns the stream's KVs, or undefined while they are incomplete. */
  readonly current: () => readonly Update[] | undefined;
}

/** Creates a client that keeps the KVs of a stream. The caller starts and stops it. */
export function createStream(options: Omit<SyncClientOptions, "callbacks">, onChange?: () => void): Stream {
  const kvs = new Map<string, Update>();
  let hasSynced = false;
  const client = createSyncClient({
    ...options,
    callbacks: {
      onUpdates(updates) {
        for (const update of updates) setOrDelete(kvs, update.path, update.value === undefined ? undefined : update);
        onChange?.();
      },
      // After the first in-sync, the client delivers only states that a server had.
      onStatusUpdated(status) {
        hasSynced ||= status === "in-sync";
        onChange?.();
      },
    },
  });
  return { client, current: () => (hasSynced ? [...kvs.values()] : undefined) };
}
