/**
 * Preloaded with `--import` into a process under test. Serves a V8 heap snapshot of the main thread to each client of
 * the socket `$HEAP_SOCKET.0`, and of the process's Nth worker at `$HEAP_SOCKET.N`.
 */
import { createServer } from "node:net";
import type { Readable } from "node:stream";
import { getHeapSnapshot } from "node:v8";
import { isMainThread } from "node:worker_threads";

let threads = 0;

function serve(snapshot: () => Readable | Promise<Readable>): void {
  createServer((socket) => void Promise.resolve(snapshot()).then((stream) => stream.pipe(socket)))
    .listen(`${process.env["HEAP_SOCKET"]}.${threads++}`)
    .unref();
}

if (isMainThread) {
  serve(getHeapSnapshot);
  process.on("worker", (worker) => serve(() => worker.getHeapSnapshot()));
}
