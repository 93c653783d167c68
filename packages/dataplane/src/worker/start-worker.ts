import { Worker } from "node:worker_threads";
import { unreachable } from "@bulrush/base";
import { workerHeapMiB } from "@bulrush/base/heap";
import type { ToDataplane } from "@bulrush/proto";
import type { ControlAddress } from "../api/control-address.ts";
import { type DriftReport, NOT_READY } from "../api/drift-report.ts";
import { DataplaneError } from "../api/errors.ts";
import type { DataplaneEvents, DataplaneWorkerOptions, InspectableDataplane } from "../api/handle.ts";
import type { Resolution } from "../api/resolution.ts";
import type { FromWorker, Query, ToWorker, WorkerData } from "./protocol.ts";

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
    workerData: { options } satisfies WorkerData,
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
  readonly #pendingSends = new Map<number, () => void>();
  readonly #pendingInspections = new Map<number, (report?: unknown) => void>();
  readonly #exited: Promise<void>;
  #nextBatch = 0;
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
    worker.on("message", (message: FromWorker) => {
      if (message.kind === "started") {
        started = true;
        onStarted();
      } else this.#onMessage(message);
    });
    worker.on("error", (cause) => {
      const error = workerError(cause instanceof Error ? cause.message : String(cause), cause);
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
    if (this.#isClosed) return Promise.resolve();
    if (messages.length > 0) this.#unsettle();
    const batch = this.#nextBatch++;
    return new Promise((resolve) => {
      this.#pendingSends.set(batch, resolve);
      this.#post({ kind: "send", batch, messages });
    });
  }

  mark(sequence: number): void {
    // Most updates in a large cluster change nothing on this node. Acknowledge those without waking the worker.
    if (this.#isSettled && !this.#isClosed) return this.#events.onApplied?.(sequence);
    this.#coveringMark = sequence > this.#highestMark ? sequence : undefined;
    this.#highestMark = Math.max(this.#highestMark, sequence);
    this.#post({ kind: "mark", sequence });
  }

  setReplacedByStaged(ids: ReadonlySet<string>): void {
    this.#post({ kind: "replaced-by-staged", ids });
  }

  setInputStale(isStale: boolean): void {
    this.#post({ kind: "input-stale", isStale });
  }

  setControlAddresses(addresses: readonly ControlAddress[]): void {
    this.#unsettle();
    this.#post({ kind: "control-addresses", addresses });
  }

  inspect(): Promise<DriftReport> {
    return this.#request("inspect", NOT_READY);
  }

  resolutions(): Promise<readonly Resolution[]> {
    return this.#request("resolutions", []);
  }

  async stop(): Promise<void> {
    this.#post({ kind: "stop" });
    await this.#exited;
  }

  /** Resolves with the worker's report, or with `fallback` if the worker exits first. */
  #request<T>(query: Query, fallback: T): Promise<T> {
    if (this.#isClosed) return Promise.resolve(fallback);
    const requestId = this.#nextRequestId++;
    return new Promise((resolve) => {
      this.#pendingInspections.set(requestId, (report = fallback) => resolve(report as T));
      this.#post({ kind: "inspect", requestId, query });
    });
  }

  #unsettle(): void {
    this.#isSettled = false;
    this.#coveringMark = undefined;
  }

  #post(message: ToWorker): void {
    if (!this.#isClosed) this.#worker.postMessage(message);
  }

  #onMessage(message: FromWorker): void {
    switch (message.kind) {
      case "started":
        return;
      case "dequeued":
        this.#pendingSends.get(message.batch)?.();
        this.#pendingSends.delete(message.batch);
        return;
      case "status":
        this.#events.onStatus?.(message.status);
        return;
      case "applied":
        this.#isSettled = message.sequence === this.#coveringMark;
        this.#events.onApplied?.(message.sequence);
        return;
      case "message":
        this.#events.onMessage?.(message.message);
        return;
      case "flows":
        this.#events.onFlows?.(message.batch);
        return;
      case "log":
        this.#events.onLog?.(message.level, message.message, message.fields);
        return;
      case "report":
        this.#pendingInspections.get(message.requestId)?.(message.report);
        this.#pendingInspections.delete(message.requestId);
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
    for (const resolve of this.#pendingSends.values()) resolve();
    this.#pendingSends.clear();
    for (const resolve of this.#pendingInspections.values()) resolve();
    this.#pendingInspections.clear();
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
