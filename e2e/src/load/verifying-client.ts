import type { Clock } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import { createSyncClient, type SyncClient, type TLSMaterial } from "@bulrush/sync-client";
import { DEFAULT_SCOPE, type LoadPlan } from "./load-plan.ts";
import type { VerifyingStats } from "./load-record.ts";

export interface VerifyingClientOptions {
  readonly name: string;
  readonly plan: LoadPlan;
  readonly tls: TLSMaterial | undefined;
  readonly clock: Clock;
  readonly random: () => number;
  /** Requests the scope of the node `name.split("/")[0]` instead of the full stream. */
  readonly scoped?: boolean;
}

/**
 * Wraps the agent's sync client and tracks a digest of the received state, so that clients can be compared.
 *
 * Invariants: `#hashes` maps each current key to its value hash, and `#digest` is the XOR of those hashes. `#deleted` maps
 * each deleted key to its last value hash.
 */
export class VerifyingClient {
  readonly #client: SyncClient;
  readonly #hashes = new Map<string, string>();
  readonly #deleted = new Map<string, string>();
  readonly #digest = Buffer.alloc(16);
  #updates = 0;
  #deletes = 0;
  #flaps = 0;
  #isInSync = false;

  constructor(options: VerifyingClientOptions) {
    const { name, plan, tls, clock, random, scoped = false } = options;
    this.#client = createSyncClient({
      servers: () => Promise.resolve(plan.servers),
      ...(tls !== undefined && { tls }),
      hostname: name,
      info: "bulrush-sync-load",
      syncer: plan.syncer,
      ...(scoped && { scope: DEFAULT_SCOPE }),
      clock,
      random,
      callbacks: {
        onUpdates: (updates) => this.#onUpdates(updates),
        onStatusUpdated: (status) => {
          this.#isInSync = status === "in-sync";
        },
        onSequence: (sequence) => this.#client.ack(sequence),
      },
    });
  }

  start(): void {
    this.#client.start();
  }

  stop(): Promise<void> {
    return this.#client.stop();
  }

  get isInSync(): boolean {
    return this.#isInSync;
  }

  stats(): VerifyingStats {
    const { phase, counts } = this.#client.state();
    const { connects, moves, failures } = counts;
    return {
      clients: 1,
      inSync: this.#isInSync && phase === "streaming" ? 1 : 0,
      states: { [this.#digest.toString("base64")]: 1 },
      keys: this.#hashes.size,
      updates: this.#updates,
      deletes: this.#deletes,
      flaps: this.#flaps,
      connects,
      moves,
      failures,
    };
  }

  #toggle(hash: string): void {
    for (const [i, byte] of this.#digest.entries()) this.#digest[i] = byte ^ hash.charCodeAt(i);
  }

  #onUpdates(updates: readonly Update[]): void {
    this.#updates += updates.length;
    for (const { path, value } of updates) {
      const old = this.#hashes.get(path);
      if (old !== undefined) this.#toggle(old);
      if (value === undefined) {
        this.#deletes++;
        this.#hashes.delete(path);
        if (old !== undefined) this.#deleted.set(path, old);
        continue;
      }
      const hash = hashValue(path, value);
      if (this.#deleted.get(path) === hash) this.#flaps++;
      this.#deleted.delete(path);
      this.#hashes.set(path, hash);
      this.#toggle(hash);
    }
  }
}

export const EMPTY_VERIFYING_STATS: VerifyingStats = {
  clients: 0,
  inSync: 0,
  states: {},
  keys: 0,
  updates: 0,
  deletes: 0,
  flaps: 0,
  connects: 0,
  moves: 0,
  failures: 0,
};

export function mergeVerifyingStats(a: VerifyingStats, b: VerifyingStats): VerifyingStats {
  return {
    clients: a.clients + b.clients,
    inSync: a.inSync + b.inSync,
    states: addCounts(a.states, b.states),
    keys: Math.max(a.keys, b.keys),
    updates: a.updates + b.updates,
    deletes: a.deletes + b.deletes,
    flaps: a.flaps + b.flaps,
    connects: a.connects + b.connects,
    moves: a.moves + b.moves,
    failures: a.failures + b.failures,
  };
}

/** Merges two maps of counters by summing the values of each key. */
export function addCounts(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>,
): Record<string, number> {
  const sum: Record<string, number> = { ...a };
  for (const [name, count] of Object.entries(b)) sum[name] = (sum[name] ?? 0) + count;
  return sum;
}
