import { join } from "node:path";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import type { ServerAddress } from "@bulrush/sync-client";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { fetchFlows, fetchReadiness } from "./endpoints.ts";
import { launchManager } from "./launcher.ts";
import type { Env, Program } from "./program.ts";
import { CLIENT_NAME, SERVER_NAME, type TlsFiles } from "./tls.ts";

export const UPLOAD_PORT = 5474;
export const MANAGER_HEALTH_PORT = 9086;
export const MANAGER_PORT = 9087;
/** The API and console of a manager in this process's network namespace. */
export const MANAGER_URL: string = `http://127.0.0.1:${MANAGER_PORT}`;

/** Returns the settings of a manager that follows `typha` and serves uploads, both with the fleet's certificates. */
export function managerEnv(typha: ServerAddress, { server, client }: Record<"server" | "client", TlsFiles>): Env {
  return {
    MANAGER_TYPHAADDR: `${typha.host}:${typha.port}`,
    MANAGER_TYPHACAFILE: client.caFile,
    MANAGER_TYPHACERTFILE: client.certFile,
    MANAGER_TYPHAKEYFILE: client.keyFile,
    MANAGER_TYPHACN: SERVER_NAME,
    MANAGER_CAFILE: server.caFile,
    MANAGER_SERVERCERTFILE: server.certFile,
    MANAGER_SERVERKEYFILE: server.keyFile,
    MANAGER_CLIENTCN: CLIENT_NAME,
    MANAGER_HEALTHENABLED: "true",
  };
}

type Ports = Readonly<Record<"uploads" | "admin" | "health" | "metrics", number>>;

/**
 * A real `bulrush-manager` on free ports of 127.0.0.1, with its own state directory. Both outlast a restart. The
 * settings say where it gets the cluster's state: {@link managerEnv}, `MANAGER_TYPHAADDR` alone, or a datastore.
 */
export class ManagerProcess {
  readonly ports: Ports;
  readonly stateDir: string = tempDirectory();
  readonly #logFile = join(tempDirectory(), "manager.log");
  readonly #env: Env;
  #program: Program;

  private constructor(ports: Ports, env: Env) {
    this.ports = ports;
    this.#env = env;
    this.#program = this.#spawn({});
  }

  /** Starts the manager. Does not wait until it is ready. */
  static async start(env: Env): Promise<ManagerProcess> {
    const [uploads = 0, admin = 0, health = 0, metrics = 0] = await freePorts(4);
    return new ManagerProcess({ uploads, admin, health, metrics }, env);
  }

  get program(): Program {
    return this.#program;
  }

  /** The address of the API and the console. */
  get url(): string {
    return `http://127.0.0.1:${this.ports.admin}`;
  }

  async waitUntilReady(timeoutMs = 120_000): Promise<void> {
    const isReady = async (): Promise<boolean> => (await fetchReadiness(this.ports.health)).ready;
    await waitFor("the manager is ready", isReady, { ...this.#program.whileRunning, timeoutMs });
  }

  flows(query: FlowQuery = {}): Promise<FlowRecord> {
    return fetchFlows(this.ports.admin, query);
  }

  /** Kills the manager if it is running, starts it with `env` added, and waits until it is ready. */
  async restart(env: Env = {}): Promise<void> {
    await this.stop("SIGKILL");
    this.#program = this.#spawn(env);
    await this.waitUntilReady();
  }

  /** Returns the exit code, or undefined if the signal ended the process. */
  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | undefined> {
    return this.#program.stop(signal);
  }

  #spawn(env: Env): Program {
    return launchManager({
      logFile: this.#logFile,
      host: "127.0.0.1",
      port: this.ports.uploads,
      adminPort: this.ports.admin,
      health: this.ports.health,
      metrics: this.ports.metrics,
      stateDir: this.stateDir,
      env: {
        ...this.#env,
        ...env,
      },
    });
  }
}
