import { join } from "node:path";
import { must } from "@bulrush/base";
import type { ServerAddress, TLSParameters } from "@bulrush/sync-client";
import { waitFor } from "@bulrush/testkit";
import { fetchReadiness } from "../../harness/endpoints.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Env, Program } from "../../harness/program.ts";
import { clientTlsParameters, issueSyncTls, type TlsFiles } from "../../harness/tls.ts";

const FIRST_SYNC_PORT = 5473;
const FIRST_ADMIN_PORT = 9097;
const FIRST_METRICS_PORT = 9193;
const FIRST_HEALTH_PORT = 9298;

/**
 * Runs `bulrush-typha` processes on one datastore with mutual TLS. Their ports are fixed, so the test must run in a
 * private network namespace.
 */
export class TyphaReplicas {
  /** TLS settings for clients of these Typhas. */
  readonly tls: TLSParameters;
  readonly #workDir: string;
  readonly #datastore: (index: number) => Env;
  readonly #serverTls: TlsFiles;
  readonly #programs: (Program | undefined)[] = [];

  /** @param datastore Returns the datastore settings of each Typha. */
  constructor(workDir: string, datastore: (index: number) => Env) {
    const { server, client } = issueSyncTls();
    this.tls = clientTlsParameters(client);
    this.#workDir = workDir;
    this.#datastore = datastore;
    this.#serverTls = server;
  }

  address(index: number): ServerAddress {
    return { host: FABRIC_ADDRESS, port: FIRST_SYNC_PORT + index };
  }

  /** Starts or restarts the Typha at `index`. Does not wait until it is listening. */
  start(index: number): void {
    this.#programs[index] = launchTypha({
      datastore: this.#datastore(index),
      port: FIRST_SYNC_PORT + index,
      adminPort: FIRST_ADMIN_PORT + index,
      health: FIRST_HEALTH_PORT + index,
      metrics: FIRST_METRICS_PORT + index,
      tls: this.#serverTls,
      env: {
        TYPHA_LOGSEVERITYSCREEN: "warning",
        TYPHA_HEALTHHOST: "127.0.0.1",
        TYPHA_PROMETHEUSMETRICSHOST: "127.0.0.1",
        TYPHA_SHUTDOWNTIMEOUTSECS: "10",
        TYPHA_SHUTDOWNCONNECTIONDROPINTERVALMAXSECS: "0.05",
      },
      logFile: join(this.#workDir, `typha-${index}.log`),
    });
  }

  /** Waits until the readiness probe reports `expected`, and returns the response body. Throws if a Typha exits. */
  readiness(index: number, expected: boolean): Promise<string> {
    const probe = async (): Promise<string | false> => {
      const { ready, text } = await fetchReadiness(FIRST_HEALTH_PORT + index);
      return ready === expected && text;
    };
    return waitFor(`Typha ${index} has readiness ${expected}`, probe, {
      timeoutMs: 600_000,
      onRetry: () => this.assertRunning(),
    });
  }

  /** Sends `signal` to a Typha and returns its exit code, or undefined if the signal killed it. */
  async stop(index: number, signal: NodeJS.Signals): Promise<number | undefined> {
    const code = await this.#program(index).stop(signal);
    this.#programs[index] = undefined;
    return code;
  }

  /** Throws an error with the log tail if a Typha has exited unexpectedly. */
  assertRunning(): void {
    for (const program of this.#programs) program?.assertRunning();
  }

  async stopAll(): Promise<void> {
    for (const program of this.#programs) await program?.stop("SIGKILL");
  }

  #program(index: number): Program {
    return must(this.#programs[index], "a running Typha");
  }
}
