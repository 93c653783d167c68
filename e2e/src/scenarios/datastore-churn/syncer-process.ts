import { type ChildProcess, fork } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { join } from "node:path";
import type { ChurnOracle } from "./oracle.ts";
import type { MemorySample } from "../../harness/memory-growth.ts";
import type { FromSyncers, SyncerSettings, ToSyncers } from "./messages.ts";

/**
 * Runs the syncers in a child process, so that their memory can be measured. Forwards their output to `ChurnOracle`,
 * which checks it against the write history.
 */
export class SyncerProcess {
  readonly #child: ChildProcess;
  readonly #oracle: ChurnOracle;
  readonly #responses = new EventEmitter();

  /** @param oracle Receives the output of each syncer under the syncer's index in `settings.syncers`. */
  constructor(settings: SyncerSettings, oracle: ChurnOracle) {
    this.#oracle = oracle;
    this.#child = fork(join(import.meta.dirname, "main.ts"), [JSON.stringify(settings)], {
      execArgv: [...process.execArgv, "--expose-gc"],
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.#child.on("message", (message: FromSyncers) => this.#onMessage(message));
  }

  /** Throws if the syncer process has exited. */
  assertRunning(): void {
    const { exitCode, signalCode } = this.#child;
    if (exitCode !== null || signalCode !== null)
      throw new Error(`The syncer process exited unexpectedly (${exitCode ?? signalCode})`);
  }

  /** Returns the syncer process's memory usage after a full garbage collection. */
  async memory(): Promise<MemorySample> {
    const { memory } = await this.#request("memory");
    return memory;
  }

  /** Returns each syncer's degraded resource kinds, with the reasons. */
  async report(): Promise<readonly (readonly string[])[]> {
    const { reports } = await this.#request("report");
    return reports;
  }

  async stop(): Promise<void> {
    const exited = once(this.#child, "exit");
    this.#send("stop");
    await exited;
  }

  /** Sends a request to the syncer process and returns the response. Rejects if the process exits first. */
  async #request<T extends "memory" | "report">(type: T): Promise<Extract<FromSyncers, { readonly type: T }>> {
    const onExit = (): boolean =>
      this.#responses.emit("error", new Error("The syncer process exited before responding"));
    this.#child.once("exit", onExit);
    try {
      const response = once(this.#responses, type) as Promise<[Extract<FromSyncers, { readonly type: T }>]>;
      this.#send(type);
      return (await response)[0];
    } finally {
      this.#child.off("exit", onExit);
    }
  }

  #send(type: ToSyncers["type"]): void {
    this.assertRunning();
    this.#child.send({ type } satisfies ToSyncers);
  }

  #onMessage(message: FromSyncers): void {
    switch (message.type) {
      case "status":
        this.#oracle.onStatus(message.syncer, message.status);
        return;
      case "updates":
        for (const [path, type, hash, mark] of message.updates)
          this.#oracle.onUpdate(message.syncer, { path, type, hash, mark: mark ?? undefined });
        return;
      default:
        this.#responses.emit(message.type, message);
    }
  }
}
