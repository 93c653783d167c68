import { Worker } from "node:worker_threads";
import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import type { ParsedManifest } from "./parse.ts";
import { failedManifest } from "./read-file.ts";

/** The input of the manifest worker thread. */
export interface ManifestRequest {
  readonly absolute: string;
  /** The file name to use in source positions. */
  readonly file: string;
  readonly maxBytes: number;
}

export interface WorkerLimits {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly maxHeapMiB: number;
}

/** How long an idle worker waits for another file before it is stopped to free its memory. */
const IDLE_MS = 2000;

/**
 * Runs `readManifestFile` in a worker thread with time and memory limits. Parsing YAML takes about one second per
 * megabyte, and up to 100 times longer for pathological input, which would block the event loop. Consecutive reads
 * share a worker, because starting one takes longer than parsing most files.
 */
export class ManifestThread {
  readonly #limits: WorkerLimits;
  #worker: Worker | undefined;
  #cancelTimer: CancelTimer | undefined;
  #current: { readonly file: string; readonly resolve: (parsed: ParsedManifest) => void } | undefined;

  constructor(limits: WorkerLimits) {
    this.#limits = limits;
  }

  /** Reads and parses a manifest file in the worker thread. The previous read must have finished. Never rejects. */
  read(request: ManifestRequest): Promise<ParsedManifest> {
    this.#worker ??= this.#startWorker();
    this.#worker.ref();
    this.#worker.postMessage(request);
    this.#stopAfter(this.#limits.timeoutMs);
    return new Promise((resolve) => (this.#current = { file: request.file, resolve }));
  }

  /** Terminates the worker, and fails the read in progress with `message`. The next read starts a new worker. */
  stop(message = "Reading the file was canceled"): void {
    this.#cancelTimer?.();
    void this.#worker?.terminate();
    this.#worker = undefined;
    this.#current?.resolve(failedManifest(this.#current.file, message));
    this.#current = undefined;
  }

  #stopAfter(delayMs: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#limits.clock.after(delayMs, () =>
      this.stop(`Timed out reading the file after ${delayMs} ms`),
    );
  }

  #startWorker(): Worker {
    // The worker module is .ts when running from source and .js in a build.
    const entry = import.meta.url.endsWith(".ts") ? "./manifest-worker.ts" : "./manifest-worker.js";
    const worker = new Worker(new URL(entry, import.meta.url), {
      name: "manifest",
      // By default, parsing a series of files grows the young generation to more than 100 MB.
      // Beyond this size, V8 collects garbage instead.
      resourceLimits: { maxOldGenerationSizeMb: this.#limits.maxHeapMiB, maxYoungGenerationSizeMb: 24 },
    });
    const fail = (error: unknown): void => {
      if (this.#worker === worker) this.stop(`Cannot read the file: ${messageOf(error)}`);
    };
    worker.on("error", fail);
    worker.on("messageerror", fail);
    worker.on("exit", () => fail("the worker thread exited unexpectedly"));
    worker.on("message", (parsed: ParsedManifest) => {
      if (this.#worker !== worker) return;
      worker.unref();
      this.#stopAfter(IDLE_MS);
      this.#current?.resolve(parsed);
      this.#current = undefined;
    });
    return worker;
  }
}
