/** A script for `FairWorkers` that misbehaves on request. */
import type { MessagePort } from "node:worker_threads";
import workerpool from "workerpool";

workerpool.worker({
  run(action: string, started?: MessagePort): string {
    started?.postMessage("started");
    if (action === "throw") throw new Error("thrown");
    if (action === "spin") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    if (action === "grow") for (const heap: unknown[] = []; ; ) heap.push(Array.from({ length: 10_000 }, Math.random));
    return action;
  },
});
