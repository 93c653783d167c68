import { Worker } from "node:worker_threads";
import { messageOf, unreachable } from "@bulrush/base";
import { workerHeapMiB } from "@bulrush/base/heap";
import type { ToDataplane } from "@bulrush/proto";
import { type DriftReport, NOT_READY } from "../api/drift-report.ts";
import { DataplaneError } from "../api/errors.ts";
import type { DataplaneEvents, DataplaneWorkerOptions, InspectableDataplane, DataplaneInputs } from "../api/handle.ts";
import type { Resolution } from "../api/resolution.ts";
import type { FromWorker, WorkerMethod, ToWorker } from "./protocol.ts";

/**
 * Starts the dataplane in a worker thread, in the process's network namespace. Resolves once the worker is running.
 *
 * @throws DataplaneError DATAPLANE_WORKER if the worker cannot start, for example because a socket cannot be opened.
 */
export function startDataplaneWorker(
  options: DataplaneWorkerOptions,
  events: DataplaneEvents,
): Promise<InspectableDataplane> {
  // The worker script has the same extension as this file: .ts in a checkout, .js in a build.
  const entry = new URL(
    import.meta.url.endsWith(".ts") ? "./dataplane-worker.ts" : "./dataplane-worker.js",
    import.meta.url,
  );
  const worker = new Worker(entry, {
    workerData: options,
    name: "dataplane",
    // Limit V8's young generation heap, which a burst of updates can otherwise grow to more than 100 MB.
    resourceLimits: { maxOldGenerationSizeMb: workerHeapMiB(), maxYoungGenerationSizeMb: 24 },
    // Native calls open and close the sockets, so Node's file descriptor tracking would be inaccurate.
    trackUnmanagedFds: false,
  });
  return new Promise((resolve, reject) => {
    const handle = new WorkerHandle(worker, events, () => resolve(handle), reject);
  });
}

/** Main-thread proxy for the dataplane worker. All pending calls resolve when the worker exits, for any reason. */
class WorkerHandle implements InspectableDataplane {
  readonly #worker: Worker;
  readonly #events: DataplaneEvents;
  readonly #pendingRequests = new Map<number, (result?: unknown) => void>();
  readonly #exited: Promise<void>;
  #nextRequestId = 0;
  #isClosed = false;
  #highestMark = -Infinity;
  /** The latest mark, if no message followed it and no earlier mark had its number. */
  #coveringMark: number | undefined;
  /** True while the worker has applied everything that it was sent. */
  #isSettled = false;

  constructor(worker: Worker, events: DataplaneEvents, onStarted: () => void, onFailed: (error: Error) => void) {
    this.#worker = worker;
    this.#events = events;
    let started = false;
    worker.on("message", (messages: readonly FromWorker[]) => {
      for (const message of messages) {
        if (message.kind === "started") {
          started = true;
          onStarted();
        } else this.#onMessage(message);
      }
    });
    worker.on("error", (cause) => {
      const error = workerError(messageOf(cause), cause);
      if (started) this.#fail(error);
      else onFailed(error);
    });
    this.#exited = new Promise((resolve) => {
      worker.on("exit", (code) => {
        if (!started) onFailed(workerError(`exit code ${code}`));
        this.#fail(workerError(`exit code ${code}`));
        resolve();
      });
    });
  }

  send(messages: readonly ToDataplane[]): Promise<void> {
    if (messages.length > 0) this.#unsettle();
    return this.#request("send", [messages], undefined);
  }

  mark(sequence: number): void {
    // Most updates in a large cluster change nothing on this node. Acknowledge those without waking the worker.
    if (this.#isSettled && !this.#isClosed) return this.#events.onApplied?.(sequence);
    this.#coveringMark = sequence > this.#highestMark ? sequence : undefined;
    this.#highestMark = Math.max(this.#highestMark, sequence);
    this.#call("mark", sequence);
  }

  setInputs(inputs: Partial<DataplaneInputs>): void {
    if (inputs.controlAddresses !== undefined) this.#unsettle();
    this.#call("setInputs", inputs);
  }

  inspect(): Promise<DriftReport> {
    return this.#request("inspect", [], NOT_READY);
  }

  resolutions(): Promise<readonly Resolution[]> {
    return this.#request("resolutions", [], []);
  }

  async cpuTimeMs(): Promise<number> {
    const { system, user } = await this.#worker.cpuUsage();
    return (system + user) / 1000;
  }

  async stop(): Promise<void> {
    this.#call("stop");
    await this.#exited;
  }

  /** Resolves with the method's result, or with `fallback` if the worker exits first. */
  #request<T>(method: WorkerMethod, args: readonly unknown[], fallback: T): Promise<T> {
    if (this.#isClosed) return Promise.resolve(fallback);
    const requestId = this.#nextRequestId++;
    return new Promise((resolve) => {
      this.#pendingRequests.set(requestId, (result = fallback) => resolve(result as T));
      this.#worker.postMessage({ method, args, requestId } satisfies ToWorker);
    });
  }

  #unsettle(): void {
    this.#isSettled = false;
    this.#coveringMark = undefined;
  }

  #call<M extends WorkerMethod>(method: M, ...args: Parameters<Required<InspectableDataplane>[M]>): void {
    if (!this.#isClosed) this.#worker.postMessage({ method, args } satisfies ToWorker);
  }

  #onMessage(message: Exclude<FromWorker, { kind: "started" }>): void {
    switch (message.kind) {
      case "result":
        this.#pendingRequests.get(message.requestId)?.(message.result);
        this.#pendingRequests.delete(message.requestId);
        return;
      case "event":
        Reflect.apply(this.#events[message.name] ?? (() => {}), this.#events, message.args);
        return;
      case "applied":
        this.#isSettled = message.sequence === this.#coveringMark;
        this.#events.onApplied?.(message.sequence);
        return;
      case "fatal":
        this.#fail(workerError(message.message, undefined, message.code));
        return;
      case "stopped":
        this.#close();
        return;
      default:
        unreachable(message);
    }
  }

  #fail(error: DataplaneError): void {
    if (this.#isClosed) return;
    this.#close();
    this.#events.onFatal?.(error);
  }

  #close(): void {
    this.#isClosed = true;
    for (const resolve of this.#pendingRequests.values()) resolve();
    this.#pendingRequests.clear();
  }
}

function workerError(reason: string, cause?: unknown, code?: string): DataplaneError {
  return new DataplaneError(`Dataplane worker failed: ${reason}`, {
    code: "DATAPLANE_WORKER",
    op: "Run the dataplane",
    cause,
    ...(code === undefined ? {} : { data: { code } }),
  });
}
