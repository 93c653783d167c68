import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import { type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { waitFor } from "@bulrush/testkit";
import { clientTlsParameters, type TlsFiles } from "../tls.ts";
import { contentsOf } from "./contents.ts";

/** What Typha itself writes into a datastore that nobody has initialised. */
const TYPHAS_OWN: ReadonlySet<string> = new Set([
  "/calico/v1/config/ClusterGUID",
  "/calico/v1/config/ClusterType",
  "/calico/v1/config/CalicoVersion",
]);

export interface FollowerOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: TlsFiles;
}

function contentsHash(path: string, value: unknown): string {
  return hashValue(path, contentsOf(value));
}

/**
 * Follows Typha's `felix` stream as one more client, to know when Typha has what a directory says and at which of its
 * sequences. From there the agents' acks tell when every kernel has it. What only the store can know ({@link contentsOf})
 * does not count.
 *
 * Invariant: `#hashes` holds the stream's present KVs, a hash each.
 */
export class Follower {
  readonly #client: SyncClient;
  readonly #hashes = new Map<string, string>();
  #isInSync = false;

  constructor(options: FollowerOptions) {
    const tls = must(tlsFromParameters(clientTlsParameters(options.tls)), "TLS");
    const servers = [{ host: options.host, port: options.port }];
    const client = { servers, tls, hostname: "lab-follower", backoffInitialMs: 50, backoffMaxMs: 250 };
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
   * Resolves once Typha holds exactly these KVs, with a sequence of Typha's that is not before that state. Rejects
   * with the first differences after `timeoutMs`.
   */
  async reaches(updates: readonly Update[], timeoutMs: number): Promise<number> {
    const wanted = new Map(updates.map(({ path, value }) => [path, contentsHash(path, value)]));
    const reached = (): number => {
      const { phase, serverSequence, lastError } = this.#client.state();
      // After a disconnect the client still reports the old server's sequence, which a new server may never reach.
      assert.ok(this.#isInSync && phase === "streaming" && serverSequence !== undefined, lastError?.message ?? phase);
      const differences = this.#differences(wanted);
      assert.ok(differences.length === 0, differences.slice(0, 5).join(", "));
      return serverSequence;
    };
    return waitFor("Typha serves the manifests", reached, { timeoutMs });
  }

  #differences(wanted: ReadonlyMap<string, string>): string[] {
    const out: string[] = [];
    for (const [path, hash] of wanted) {
      const have = this.#hashes.get(path);
      if (have !== hash) out.push(`${have === undefined ? "missing" : "other value at"} ${path}`);
    }
    for (const path of this.#hashes.keys())
      if (!wanted.has(path) && !TYPHAS_OWN.has(path)) out.push(`left over ${path}`);
    return out;
  }

  /** The host that it follows now: one that hands its clients over names another. */
  get host(): string | undefined {
    return this.#client.state().server?.host;
  }

  stop(): Promise<void> {
    return this.#client.stop();
  }
}
