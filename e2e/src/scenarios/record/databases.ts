import { globSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { FaultProxy, tempDirectory, waitFor } from "@bulrush/testkit";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { PostgresServer } from "../../harness/postgres-server.ts";
import type { Env } from "../../harness/program.ts";

/** Where the managers of a site keep their record. */
export interface Database {
  readonly name: "sqlite" | "postgres";
  readonly replicas: number;
  /** Returns the settings of a manager on `node`. A volume moves to that node. */
  attach(node: string): Env;
  /**
   * Keeps every other session from writing flows. `reached` resolves once a manager waits for that lock, and `release`
   * ends it.
   */
  blockWrites(): Promise<{ reached(): Promise<unknown>; release(): Promise<unknown> }>;
}

/** SQLite does not show who waits for a lock. An upload cannot commit in this time, however far it has come. */
const SQLITE_BLOCK_MS = 3000;

export function sqlite(): Database {
  const disks = tempDirectory();
  let volume = join(disks, "unattached");
  mkdirSync(volume);
  return {
    name: "sqlite",
    replicas: 1,
    attach(node) {
      renameSync(volume, join(disks, node));
      volume = join(disks, node);
      return { MANAGER_STATEDIR: volume };
    },
    blockWrites() {
      const file = must(globSync(join(volume, "*.db"))[0], `a database in ${volume}`);
      const database = new DatabaseSync(file, { timeout: 10_000 });
      database.exec("BEGIN IMMEDIATE");
      return Promise.resolve({ reached: () => sleep(SQLITE_BLOCK_MS), release: async () => database.close() });
    },
  };
}

export async function postgres(): Promise<Database> {
  const server = await PostgresServer.start();
  const url = new URL(await server.createDatabase("record"));
  url.host = new URL((await FaultProxy.start(server.port, { listenHost: FABRIC_ADDRESS })).url).host;
  const hasLock = async (granted: boolean): Promise<boolean> => {
    const mode = granted ? "mode = 'ExclusiveLock' AND granted" : "NOT granted";
    return (
      (await server.query(`SELECT 1 FROM pg_locks WHERE relation = 'flows'::regclass AND ${mode}`, "record")) !== ""
    );
  };
  return {
    name: "postgres",
    replicas: 2,
    attach: () => ({ MANAGER_DATABASEURL: url.href, MANAGER_STATEDIR: tempDirectory() }),
    async blockWrites() {
      // Only this table is locked, so the manager stops in the middle of its transaction.
      server.query("LOCK TABLE flows IN EXCLUSIVE MODE; SELECT pg_sleep(600)", "record").catch(() => {});
      await waitFor("the lock", () => hasLock(true), { intervalMs: 100 });
      return {
        reached: () => waitFor("a manager to wait for the lock", () => hasLock(false), { intervalMs: 250 }),
        release: () =>
          server.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
      };
    },
  };
}
