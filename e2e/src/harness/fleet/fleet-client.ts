import type { Clock } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import type { ServerAddress, SyncClient, TLSSource } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";

export interface FleetClientOptions {
  readonly name: string;
  readonly servers: () => readonly ServerAddress[];
  readonly tls: TLSSource;
  readonly clock: Clock;
  readonly random: () => number;
  /** Returns whether a key exists in the datastore. Called for each received delete to detect spurious deletes. */
  readonly exists: (path: string) => boolean;
}

/**
 * Simulates an agent without a dataplane: a real sync client that records the updates it receives.
 *
 * Invariant: `#versions` maps each received key to its `version` label, which determines the value's contents.
 */
export class FleetClient {
  readonly client: SyncClient;
  readonly #versions = new Map<string, string>();
  /** Number of updates received since the last `resetUpdateCount()`. */
  updates = 0;
  /** Number of deletes received for keys that still existed in the datastore. */
  wrongDeletes = 0;
  isInSync = false;

  constructor(options: FleetClientOptions) {
    const { name, servers, tls, clock, random, exists } = options;
    const timing = { clock, random, backoffInitialMs: 200, backoffMaxMs: 2000, staleLeaveMs: 5000 };
    const client = { servers: () => Promise.resolve(servers()), tls, hostname: name, ...timing };
    this.client = startTestClient(client, {
      onUpdates: (updates) => this.#onUpdates(updates, exists),
      onStatusUpdated: (status) => {
        this.isInSync = status === "in-sync";
      },
    });
  }

  get versions(): ReadonlyMap<string, string> {
    return this.#versions;
  }

  resetUpdateCount(): void {
    this.updates = 0;
  }

  #onUpdates(updates: readonly Update[], exists: (path: string) => boolean): void {
    this.updates += updates.length;
    for (const { path, value } of updates) {
      if (value !== undefined) this.#versions.set(path, versionOf(value));
      else {
        if (exists(path)) this.wrongDeletes++;
        this.#versions.delete(path);
      }
    }
  }
}

function versionOf(value: unknown): string {
  const { labels } = value as { readonly labels?: ReadonlyMap<string, string> };
  return labels?.get("version") ?? "none";
}
