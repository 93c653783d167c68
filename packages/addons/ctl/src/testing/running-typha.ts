import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory } from "@bulrush/testkit";
import { startTestTypha } from "@bulrush/typha/testing";

/** An in-process Typha for tests, backed by a file datastore and without TLS. */
export interface RunningTypha {
  readonly directory: string;
  readonly addr: string;
  readonly admin: string;
  /** Writes a manifest into the datastore directory. */
  write(name: string, text: string): void;
  /** Connects a Felix client that reports every sequence as applied, or never reports if `isStalled` is set. */
  connectAgent(hostname: string, isStalled?: boolean): SyncClient;
}

/**
 * Starts a Typha that stops when the test ends. `files` maps file names to initial manifests; `env` adds settings.
 * Replicas of one fleet need different values of `epoch`.
 */
export async function runTypha(
  t: TestContext,
  files: Readonly<Record<string, string>> = {},
  env: Readonly<Record<string, string>> = {},
  epoch = "epoch",
): Promise<RunningTypha> {
  const directory = tempDirectory();
  const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
  for (const [name, text] of Object.entries(files)) write(name, text);
  const clock = systemClock({ keepAlive: true });
  const open = () => openDatastore({ type: "file", directory, debounceMs: 1, rescanIntervalMs: 50 }, { clock });
  const { typha, port, adminPort } = await startTestTypha({ openDatastore: open, newEpoch: () => epoch }, env);
  const stops: (() => Promise<void>)[] = [];
  t.after(async () => {
    for (const stop of stops) await stop();
    await typha.stop();
  });
  return {
    directory,
    addr: `127.0.0.1:${port}`,
    admin: `http://localhost:${adminPort}`,
    write,
    connectAgent(hostname, isStalled = false) {
      const servers = [{ host: "127.0.0.1", port }];
      const client = startTestClient({ servers, hostname, info: "agent/1" }, isStalled ? { onSequence() {} } : {});
      stops.push(() => client.stop());
      return client;
    },
  };
}

export function policyManifest(name: string, order: number): string {
  return JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name },
    spec: { order, selector: "all()", types: ["Ingress"], ingress: [{ action: "Allow" }] },
  });
}
