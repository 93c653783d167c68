import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import { withOwnedAddresses } from "@bulrush/convert";
import type { Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import { type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { waitFor } from "@bulrush/testkit";
import { clientTlsParameters, type TlsFiles } from "../tls.ts";
import { contentsOf } from "./contents.ts";

/** Keys that Typha creates when it initializes a datastore. */
const INITIALIZATION_KEYS: ReadonlySet<string> = new Set([
  "/calico/v1/config/ClusterGUID",
  "/calico/v1/config/ClusterInformationCreated",
  "/calico/v1/config/ClusterType",
  "/calico/v1/config/CalicoVersion",
]);

export interface SyncObserverOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: TlsFiles;
  /** The name in Typha's list of clients. A name with a slash does not count as an agent. */
  readonly name?: string;
}

function contentsHash(path: string, value: unknown): string {
  return hashValue(path, contentsOf(value));
}

/**
 * An additional client of Typha's `felix` stream that finds the sequence number at which Typha serves an expected
 * state. Callers compare that number with the agents' acks. Datastore-assigned metadata is ignored ({@link
 * contentsOf}).
 *
 * Invariant: `#hashes` has the hash of every current KV in the stream.
 */
export class SyncObserver {
  readonly #client: SyncClient;
  readonly #hashes = new Map<string, string>();
  #isInSync = false;

  constructor(options: SyncObserverOptions) {
    const tls = must(tlsFromParameters(clientTlsParameters(options.tls)), "TLS");
    const servers = [{ host: options.host, port: options.port }];
    const client = { servers, tls, hostname: options.name ?? "lab-follower", backoffInitialMs: 50, backoffMaxMs: 250 };
    this.#client = startTestClient(client, {
      onUpdates: (updates) => {
        for (const { path, value } of updates) {
          if (value === undefined) this.#hashes.delete(path);
          else this.#hashes.set(path, contentsHash(path, value));
        }
      },
      onStatusUpdated: (status) => {
        this.#isInSync = status === "in-sync";
      },
    });
  }

  /**
   * Waits until Typha serves exactly `updates`, without ignored address claims.
   * Returns a sequence number at or after that state. Rejects with the first differences after `timeoutMs`.
   */
  async waitForState(updates: readonly Update[], timeoutMs: number): Promise<number> {
    const expected = new Map(
      withOwnedAddresses(updates).updates.map(({ path, value }) => [path, contentsHash(path, value)]),
    );
    const assertState = (): number => {
      const { phase, serverSequence, lastError } = this.#client.state();
      // After a disconnect the client still reports the old server's sequence, which a new server may never reach.
      assert.ok(this.#isInSync && phase === "streaming" && serverSequence !== undefined, lastError?.message ?? phase);
      const differences = this.#differences(expected);
      assert.ok(differences.length === 0, differences.slice(0, 5).join(", "));
      return serverSequence;
    };
    return waitFor("Typha serves the manifests", assertState, { timeoutMs });
  }

  #differences(expected: ReadonlyMap<string, string>): string[] {
    const out: string[] = [];
    for (const [path, hash] of expected) {
      const actual = this.#hashes.get(path);
      if (actual !== hash) out.push(`${actual === undefined ? "missing" : "different value at"} ${path}`);
    }
    for (const path of this.#hashes.keys())
      if (!expected.has(path) && !INITIALIZATION_KEYS.has(path)) out.push(`unexpected ${path}`);
    return out;
  }

  /** Address of the connected Typha. It changes if Typha redirects this client to another replica. */
  get host(): string | undefined {
    return this.#client.state().server?.host;
  }

  stop(): Promise<void> {
    return this.#client.stop();
  }
}
