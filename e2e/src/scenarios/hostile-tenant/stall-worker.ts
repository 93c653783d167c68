/** A worker thread that times requests to a URL. The scenario's own thread is too busy encoding attacks to do that. */
import { setTimeout } from "node:timers/promises";
import { workerData } from "node:worker_threads";

const INTERVAL_MS = 10;

/** The only element of `longestMs` is the longest time of a request since the scenario last reset it. */
const { url, longestMs } = workerData as { url: string; longestMs: Int32Array };

// The first request also loads the HTTP client.
await (await fetch(url)).text();
for (;;) {
  const startMs = performance.now();
  await (await fetch(url)).text();
  Atomics.store(longestMs, 0, Math.max(Atomics.load(longestMs, 0), Math.ceil(performance.now() - startMs)));
  await setTimeout(INTERVAL_MS);
}
