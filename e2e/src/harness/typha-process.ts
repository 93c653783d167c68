import { join } from "node:path";
import type { SyncStatus } from "@bulrush/model";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { type Check, freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { fetchMetricLines, fetchReadiness, fetchStatus } from "./endpoints.ts";
import { launchTypha } from "./launcher.ts";
import type { Program } from "./program.ts";

export interface TyphaProcessOptions {
  /** Path of the kubeconfig that Typha uses. */
  readonly kubeconfig: string;
  /** Additional environment variables for Typha. */
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * A real bulrush-typha on a Kubernetes API, on free ports of 127.0.0.1 without TLS, and one client of its `felix`
 * stream.
 *
 *     KubeServer <── list, watch ── bulrush-typha ── felix stream ──> `state`, `deleted`, `statuses`
 *                                     └ readiness, metrics, admin API, log
 *
 * Invariant: `state` has the latest received value of every key that has not been deleted.
 */
export class TyphaProcess {
  readonly state: Map<string, unknown> = new Map<string, unknown>();
  /** Keys for which the client received a delete, in order. */
  readonly deleted: string[] = [];
  readonly statuses: SyncStatus[] = [];
  readonly syncPort: number;
  readonly #program: Program;
  readonly #client: SyncClient;
  readonly #ports: Readonly<Record<"health" | "metrics" | "admin", number>>;

  private constructor(program: Program, syncPort: number, ports: Record<"health" | "metrics" | "admin", number>) {
    this.syncPort = syncPort;
    this.#program = program;
    this.#ports = ports;
    const client = { servers: [{ host: "127.0.0.1", port: syncPort }], backoffInitialMs: 50, backoffMaxMs: 250 };
    this.#client = startTestClient(client, {
      onUpdates: (updates) => {
        for (const { path, value } of updates) {
          if (value !== undefined) this.state.set(path, value);
          else if (this.state.delete(path)) this.deleted.push(path);
        }
      },
      onStatusUpdated: (status) => void this.statuses.push(status),
    });
  }

  /** Starts Typha and its client. Does not wait until Typha is ready. */
  static async start({ kubeconfig, env = {} }: TyphaProcessOptions): Promise<TyphaProcess> {
    const [syncPort = 0, health = 0, metrics = 0, admin = 0] = await freePorts(4);
    const program = launchTypha({
      logFile: join(tempDirectory(), "typha.log"),
      datastore: { DATASTORE_TYPE: "kubernetes", KUBECONFIG: kubeconfig },
      host: "127.0.0.1",
      port: syncPort,
      adminPort: admin,
      health,
      metrics,
      env: {
        TYPHA_LOGSEVERITYSCREEN: "INFO",
        TYPHA_SHUTDOWNTIMEOUTSECS: "0.2",
        ...env,
      },
    });
    return new TyphaProcess(program, syncPort, { health, metrics, admin });
  }

  get pid(): number {
    return this.#program.pid;
  }

  get adminPort(): number {
    return this.#ports.admin;
  }

  get isRunning(): boolean {
    return this.#program.isRunning;
  }

  readiness(): ReturnType<typeof fetchReadiness> {
    return fetchReadiness(this.#ports.health);
  }

  metrics(prefix: string): Promise<string[]> {
    return fetchMetricLines(this.#ports.metrics, prefix);
  }

  status(): ReturnType<typeof fetchStatus> {
    return fetchStatus(this.#ports.admin);
  }

  log(): ReturnType<Program["log"]> {
    return this.#program.log();
  }

  /** Calls `waitFor`, failing early if Typha exits. */
  async until(description: string, check: Check, timeoutMs = 120_000): Promise<void> {
    await waitFor(description, check, { ...this.#program.whileRunning, timeoutMs, intervalMs: 50 });
  }

  /** Stops the client, sends SIGTERM to Typha, and returns Typha's exit code. */
  async stop(): Promise<number | undefined> {
    await this.#client.stop();
    return this.#program.stop();
  }
}
