import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import { trimNativeHeap } from "@bulrush/netlink";
import type { WorkerReply, WorkerRequest } from "./flow-worker.ts";

/** How long the thread stays after a query, for a client that polls. */
const LINGER_MS = 10_000;

/** Runs the flow worker only while it has work, because even an idle thread takes several megabytes. */
export class FlowThread {
  readonly #clock: Clock;
  #worker: Worker | undefined;
  #cancelExit: CancelTimer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls must not overlap. Never rejects, and stays pending while the disk is stalled. */
  async call(request: WorkerRequest): Promise<WorkerReply> {
    this.#cancelExit?.();
    try {
      const worker = (this.#worker ??= startWorker());
      worker.postMessage(request);
      const [reply] = (await once(worker, "message")) as [WorkerReply];
      this.#cancelExit = this.#clock.after(request.query === undefined ? 0 : LINGER_MS, () => this.stop());
      return reply;
    } catch (error) {
      this.stop();
      return { error: messageOf(error) };
    }
  }

  stop(): void {
    this.#cancelExit?.();
    void this.#worker?.terminate().then(trimNativeHeap);
    this.#worker = undefined;
  }
}

function startWorker(): Worker {
  // The worker script has the same extension as this file: .ts in a checkout, .js in a build.
  const entry = new URL(import.meta.url.endsWith(".ts") ? "./flow-worker.ts" : "./flow-worker.js", import.meta.url);
  const resourceLimits = { maxYoungGenerationSizeMb: 3, maxOldGenerationSizeMb: 256 };
  // An error without a listener would end the process.
  return new Worker(entry, { name: "flows", resourceLimits }).on("error", () => {});
}
