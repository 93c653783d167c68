import { must } from "@bulrush/base";
import { programVersion } from "@bulrush/base/version";
import type { Resource } from "@bulrush/model";
import { type ServerAddress, type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { clientTlsParameters, type TlsFiles } from "../harness/tls.ts";

/** Returns `count` Nodes without addresses or pods. */
export function simulatedNodes(count: number): Resource[] {
  return Array.from({ length: count }, (_, index) => {
    const name = `sim-${String(index + 1).padStart(2, "0")}`;
    return { apiVersion: "v1", kind: "Node", metadata: { name } };
  });
}

/** The agent's own sync client, without an agent behind it. It acknowledges its node's stream and programs nothing. */
export class SimulatedAgent {
  readonly #client: SyncClient;
  /** The names of the policies in the stream. */
  readonly #policies = new Set<string>();

  constructor(hostname: string, servers: readonly ServerAddress[], tlsFiles: TlsFiles) {
    const options = {
      servers,
      tls: must(tlsFromParameters(clientTlsParameters(tlsFiles)), "TLS"),
      hostname,
      info: "simulated-agent",
      programVersion: programVersion(),
      scope: { allPeers: false, namespaces: [] },
    };
    this.#client = startTestClient(options, {
      onUpdates: (updates) => {
        for (const { key, value } of updates) {
          if (key.type !== "Policy") continue;
          if (value === undefined) this.#policies.delete(key.name);
          else this.#policies.add(key.name);
        }
      },
    });
  }

  hasPolicy(name: string): boolean {
    return this.#policies.has(name);
  }

  stop(): Promise<void> {
    return this.#client.stop();
  }
}
