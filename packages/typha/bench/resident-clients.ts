/**
 * Client process of the connections and memory benchmarks. The clients connect and then only reply to pings.
 *
 * Arguments: control socket path, sync port, raw TLS port, clients, idle seconds, updates to publish, updates per
 * second.
 * Prints one JSON line with the server's memory and CPU usage.
 */
import { dialControl, settle, sharedClockMs } from "./control.ts";
import { dialLight } from "./light-client.ts";
import type { ResidentFigures } from "./resident.ts";

const CONCURRENCY = 32;
const SETTLE_MS = 3000;

const [controlPath = "", ...rest] = process.argv.slice(2);
const [syncPort = 0, , clientCount = 0, idleSeconds = 0, ticks = 0, perSecond = 1] = rest.map(Number);
const control = await dialControl(controlPath);
const handlers = { onFrame: (): void => {} };

const { residentBytes: emptyBytes } = await control.request({ do: "cpu" });
for (let i = 0; i < clientCount; i += CONCURRENCY) {
  const connecting = Array.from({ length: Math.min(CONCURRENCY, clientCount - i) }, async (_, j) => {
    const client = await dialLight(syncPort, `node-${i + j}`, handlers);
    await client.inSync;
  });
  await Promise.all(connecting);
}
await settle(SETTLE_MS);
const startMs = sharedClockMs();
const { residentBytes: clientBytes } = await control.request({ do: "cpu" });
await settle(1000 * idleSeconds);
const { cpuUs } = await control.request({ do: "cpu" });
const idleMs = sharedClockMs() - startMs;
if (ticks > 0) {
  await control.request({ do: "prepare", from: 1, count: ticks });
  await control.request({ do: "pace", from: 1, count: ticks, perSecond });
}
const { residentBytes: trafficBytes } = await control.request({ do: "cpu" });
const figures: ResidentFigures = { emptyBytes, clientBytes, trafficBytes, idlePercent: cpuUs / 10 / idleMs };
process.stdout.write(`${JSON.stringify(figures)}\n`);
process.exit(0);
