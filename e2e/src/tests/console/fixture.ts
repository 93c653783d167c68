import { cpSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "@bulrush/base";
import { buildConsole } from "@bulrush/console";
import { openDatastore } from "@bulrush/datastore";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory } from "@bulrush/testkit";
import { startTestTypha } from "@bulrush/typha/testing";
import { REPOSITORY } from "../../harness/paths.ts";

const DEMO_MANIFESTS = join(REPOSITORY, "e2e/demo");

/** A running Typha that serves the demo manifests and the web console, with connected sync clients. */
export interface ConsoleFixture {
  /** Base URL of the web console. */
  readonly url: string;
  /** Temporary copy of the demo manifests, which tests may modify. */
  readonly directory: string;
  stop(): Promise<void>;
}

export async function startConsoleFixture(clientCount: number): Promise<ConsoleFixture> {
  const workDir = tempDirectory();
  const directory = join(workDir, "manifests");
  cpSync(DEMO_MANIFESTS, directory, { recursive: true });
  const site = join(workDir, "site");
  await buildConsole(site);
  const clock = systemClock({ keepAlive: true });
  const open = () => openDatastore({ type: "file", directory, debounceMs: 1, rescanIntervalMs: 1000 }, { clock });
  const { typha, port, adminPort } = await startTestTypha({ openDatastore: open }, { TYPHA_CONSOLEDIR: site });
  const servers = [{ host: "127.0.0.1", port }];
  const syncClients = Array.from({ length: clientCount }, (_, i) =>
    startTestClient({ servers, hostname: `node-${String(i + 1).padStart(4, "0")}`, info: "bulrush-agent 0.1.0" }),
  );
  return {
    url: `http://localhost:${adminPort}/`,
    directory,
    async stop() {
      await Promise.all(syncClients.map((client) => client.stop()));
      await typha.stop();
    },
  };
}
