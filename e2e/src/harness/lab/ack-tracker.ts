import assert from "node:assert/strict";
import type { Update } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { fetchClients } from "../endpoints.ts";
import type { TlsFiles } from "../tls.ts";
import { ADMIN_PORT, replicaPort, SYNC_PORT } from "./layout.ts";
import { FABRIC_ADDRESS } from "./network.ts";
import { SyncObserver } from "./sync-observer.ts";

/** Tells which agents have applied a state through one Typha replica. Each replica has its own sequence numbers. */
export class AckTracker {
  readonly #observer: SyncObserver;
  readonly #adminPort: number;

  constructor(replica: number, tls: TlsFiles) {
    this.#observer = new SyncObserver({ host: FABRIC_ADDRESS, port: replicaPort(SYNC_PORT, replica), tls });
    this.#adminPort = replicaPort(ADMIN_PORT, replica);
  }

  /** Waits until the replica serves exactly `updates`. Returns a function that lists the hosts that applied them. */
  async waitForState(updates: readonly Update[], timeoutMs: number): Promise<() => Promise<string[]>> {
    const sequence = await this.#observer.waitForState(updates, timeoutMs);
    return async () => {
      const clients = await fetchClients(this.#adminPort);
      // Only a host's latest connection counts.
      const applied = new Map(clients.map(({ appliedSequence, hostname }) => [hostname, appliedSequence ?? -1]));
      return [...applied].filter(([, appliedSequence]) => appliedSequence >= sequence).map(([hostname]) => hostname);
    };
  }

  stop(): Promise<void> {
    return this.#observer.stop();
  }
}

/** Waits until all the replicas serve exactly `updates`, and each host has applied them through one of the replicas. */
export async function waitForAcks(
  trackers: readonly AckTracker[],
  hosts: readonly string[],
  updates: readonly Update[],
  options: { readonly timeoutMs: number; readonly diagnostics: () => string },
): Promise<void> {
  const states = trackers.map((tracker) => tracker.waitForState(updates, options.timeoutMs));
  const queries = await Promise.all(states).catch((error: Error) => {
    throw new Error(`${options.diagnostics()}\n${error.message}`);
  });
  const assertApplied = async (): Promise<void> => {
    const applied = await Promise.all(queries.map((query) => query()));
    for (const host of hosts) assert.ok(applied.flat().includes(host), `${host} is behind`);
  };
  await waitFor("every agent has applied the change", assertApplied, options);
}
