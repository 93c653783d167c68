/**
 * Client process of the propagation benchmark. Records when the last client receives each update batch (tick).
 *
 * Arguments: control socket path, sync port, raw TLS port, clients, ticks per second, ticks.
 * Prints one JSON line with latency percentiles in milliseconds and the server's CPU utilization.
 */
import { dialControl, settle, sharedClockMs } from "./control.ts";
import { dialLight } from "./light-client.ts";
import { newestTick } from "./newest-tick.ts";
import type { PropagationFigures } from "./propagation.ts";

/** Number of warm-up batches, which are excluded from the results. */
const WARM_UP = 20;

const [controlPath = "", ...rest] = process.argv.slice(2);
const [syncPort = 0, , clientCount = 0, perSecond = 0, measuredTicks = 0] = rest.map(Number);
const tickCount = WARM_UP + measuredTicks;
const control = await dialControl(controlPath);

/** Number of clients that have received each update batch. */
const arrivals = new Uint32Array(tickCount + 1);
const lastAtMs = new Float64Array(tickCount + 1);
let messages = 0;
const allReceived = Promise.withResolvers<void>();

function lightHandlers(): { onFrame(frame: Buffer): void } {
  let seen = 0;
  return {
    onFrame(frame) {
      const newest = newestTick(frame);
      if (newest <= seen) return;
      messages++;
      while (seen < newest) {
        seen++;
        arrivals[seen] = (arrivals[seen] ?? 0) + 1;
        if (arrivals[seen] !== clientCount) continue;
        lastAtMs[seen] = sharedClockMs();
        if (seen === tickCount) allReceived.resolve();
      }
    },
  };
}

for (let i = 0; i < clientCount; i += 32) {
  const count = Math.min(32, clientCount - i);
  await Promise.all(
    Array.from({ length: count }, async (_, j) => {
      const client = await dialLight(syncPort, `node-${i + j}`, lightHandlers());
      await client.inSync;
    }),
  );
}
await control.request({ do: "prepare", from: 1, count: tickCount });
await control.request({ do: "pace", from: 1, count: WARM_UP, perSecond: Math.min(perSecond, 25) });
await settle(500);
await control.request({ do: "cpu" });
const startMs = sharedClockMs();
const paced = await control.request({ do: "pace", from: WARM_UP + 1, count: measuredTicks, perSecond });
await allReceived.promise;
const wallMs = sharedClockMs() - startMs;
// Read the server's CPU time again, to include messages that were still in flight when the `pace` command returned.
const { cpuUs } = await control.request({ do: "cpu" });
const latencies = paced.publishedAtMs
  .map((atMs, index) => (lastAtMs[WARM_UP + 1 + index] ?? Number.NaN) - atMs)
  .toSorted((a, b) => a - b);
const percentile = (quantile: number): number => latencies[Math.ceil(quantile * latencies.length) - 1] ?? Number.NaN;
const figures: PropagationFigures = {
  p50Ms: percentile(0.5),
  p99Ms: percentile(0.99),
  maxMs: percentile(1),
  corePercent: (paced.cpuUs + cpuUs) / 10 / wallMs,
  kvsPerMessage: (tickCount * clientCount) / messages,
};
process.stdout.write(`${JSON.stringify(figures)}\n`);
process.exit(0);
