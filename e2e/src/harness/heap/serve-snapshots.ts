/**
 * Preloaded with `--import` into a process under test. Serves a V8 heap snapshot of the main thread to each client of
 * the socket `$HEAP_SOCKET.0`, and of the process's Nth worker at `$HEAP_SOCKET.N`.
 */
import { createServer } from "node:net";
import type { Readable } from "node:stream";
import { getHeapSnapshot } from "node:v8";
import { isMainThread } from "node:worker_threads";

/** Each snapshot sets the clock forward, so that the address history can forget its deleted pods before the next one. */
const CLOCK_STEP_MS = 16 * 60_000;

let threads = 0;

function serve(snapshot: () => Readable | Promise<Readable>): void {
  createServer((socket) => void Promise.resolve(snapshot()).then((stream) => stream.pipe(socket)))
    .listen(`${process.env["HEAP_SOCKET"]}.${threads++}`)
    .unref();
}

if (isMainThread) {
  serve(() => {
    const { now } = Date;
    Date.now = () => now() + CLOCK_STEP_MS;
    return getHeapSnapshot();
  });
  process.on("worker", (worker) => {
    // The flow worker exits after each save, so it cannot leak.
    if (worker.threadName !== "flows") serve(() => worker.getHeapSnapshot());
  });
}
