import { Worker } from "node:worker_threads";
import { type Clock, messageOf } from "@bulrush/base";
import type { ParsedManifest } from "./parse.ts";
import { failedManifest } from "./read-file.ts";

/** The input of the manifest worker thread. */
export interface ReadRequest {
  readonly absolute: string;
  /** The file name to use in source positions. */
  readonly file: string;
  readonly maxBytes: number;
}

export interface WorkerLimits {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly maxHeapMiB: number;
  /** Aborting this signal terminates the worker thread. The caller should then discard the result. */
  readonly signal: AbortSignal;
}

/**
 * Runs `readManifestFile` in a worker thread with time and memory limits. Parsing YAML takes about one second per
 * megabyte, and up to 100 times longer for pathological input, which would block the event loop. Never rejects.
 */
export function readInThread(request: ReadRequest, limits: WorkerLimits): Promise<ParsedManifest> {
  const { clock, timeoutMs, maxHeapMiB, signal } = limits;
  const { file } = request;
  // The worker module is .ts when running from source and .js in a build.
  const entry = import.meta.url.endsWith(".ts") ? "./manifest-worker.ts" : "./manifest-worker.js";
  const worker = new Worker(new URL(entry, import.meta.url), {
    workerData: request,
    name: "manifest",
    resourceLimits: { maxOldGenerationSizeMb: maxHeapMiB },
  });
  return new Promise((resolve) => {
    const finish = (parsed: ParsedManifest): void => {
      cancel();
      signal.removeEventListener("abort", onAbort);
      void worker.terminate();
      resolve(parsed);
    };
    const onAbort = (): void => finish(failedManifest(file, "Reading the file was canceled"));
    const cancel = clock.after(timeoutMs, () =>
      finish(failedManifest(file, `Timed out reading the file after ${timeoutMs} ms`)),
    );
    signal.addEventListener("abort", onAbort);
    if (signal.aborted) onAbort();
    worker.once("message", (parsed: ParsedManifest) => finish(parsed));
    worker.once("error", (error) => finish(failedManifest(file, `Cannot read the file: ${messageOf(error)}`)));
    worker.once("exit", () =>
      finish(failedManifest(file, "Cannot read the file: the worker thread exited unexpectedly")),
    );
  });
}
