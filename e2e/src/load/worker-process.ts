import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import type { LoadPlan } from "./load-plan.ts";
import { type FromWorker, type ToWorker, WORKER_ARGUMENT } from "./load-messages.ts";
import type { LoadReport } from "./load-record.ts";

/** Controls a child process of the load generator, which runs some of the simulated sync clients. */
export class WorkerProcess {
  readonly #child: ChildProcess;
  readonly #pendingReports: PromiseWithResolvers<LoadReport>[] = [];
  #failure: Error | undefined;

  /** @param program Path of the script to fork with {@link WORKER_ARGUMENT}. */
  constructor(program: string, plan: LoadPlan) {
    this.#child = fork(program, [WORKER_ARGUMENT], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      serialization: "advanced",
    });
    this.#child.on("message", (message: FromWorker) => {
      if (message.type === "failed") this.#fail(new Error(message.message));
      else this.#pendingReports.shift()?.resolve(message.report);
    });
    this.#child.on("exit", (code, signal) => this.#fail(new Error(`Load worker process exited (${code ?? signal})`)));
    this.#send({ type: "start", plan });
  }

  /** Requests the worker's current statistics. Rejects if the worker has failed or exited. */
  report(): Promise<LoadReport> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const pending = Promise.withResolvers<LoadReport>();
    this.#pendingReports.push(pending);
    this.#send({ type: "report" });
    return pending.promise;
  }

  stopFaults(): void {
    this.#send({ type: "stop-faults" });
  }

  async stop(): Promise<void> {
    const { exitCode, signalCode } = this.#child;
    if (exitCode !== null || signalCode !== null) return;
    const exited = once(this.#child, "exit");
    this.#send({ type: "stop" });
    await exited;
  }

  #send(message: ToWorker): void {
    if (this.#child.connected) this.#child.send(message, () => {});
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    for (const { reject } of this.#pendingReports.splice(0)) reject(this.#failure);
  }
}
