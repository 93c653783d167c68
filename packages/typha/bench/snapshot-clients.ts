/**
 * Client process of the snapshot benchmark. The clients connect, read a snapshot and disconnect.
 *
 * Arguments: control socket path, sync port, raw TLS port, clients, concurrent connections, repetitions, the update
 * before each repetition (0: none, 1: one batch, 2: every chunk), and 1 to measure event loop delay.
 * Prints one JSON line with the medians.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "@bulrush/testkit/bench";
import { dialControl, settle, sharedClockMs } from "./control.ts";
import { dialLight, type LightClient } from "./light-client.ts";
import type { SnapshotFigures } from "./snapshot.ts";

/**
 * Delay between publishing an update and connecting the clients. The benchmark of Calico used the same delay, to let
 * Calico's 1 s snapshot cache expire.
 */
const EXPIRY_MS = 1300;

const [controlPath = "", ...rest] = process.argv.slice(2);
const [syncPort = 0, , clientCount = 0, concurrency = 0, repetitions = 0, before = 0, watch = 0] = rest.map(Number);
const control = await dialControl(controlPath);
const handlers = { onFrame: (): void => {} };

async function change(t: number): Promise<void> {
  if (before === 0) return;
  await control.request({ do: "prepare", from: t, count: 1 });
  if (before === 2) await control.request({ do: "touch", t });
  else control.send({ do: "tick", t });
  await sleep(EXPIRY_MS);
}

async function measure(): Promise<SnapshotFigures> {
  await control.request({ do: watch === 1 ? "watch" : "cpu" });
  const clients: LightClient[] = [];
  const startMs = sharedClockMs();
  for (let i = 0; i < clientCount; i += concurrency) {
    const connecting = Array.from({ length: Math.min(concurrency, clientCount - i) }, async (_, j) => {
      const client = await dialLight(syncPort, `node-${i + j}`, handlers);
      clients.push(client);
      await client.inSync;
    });
    await Promise.all(connecting);
  }
  const wallMs = sharedClockMs() - startMs;
  const { cpuUs, longestIterationMs, longestIterationCpuMs } = await control.request({ do: "cpu" });
  const bytes = clients.reduce((sum, client) => sum + client.received(), 0) / clientCount;
  for (const client of clients) client.close();
  await settle();
  return { cpuMs: cpuUs / 1000 / clientCount, wallMs, bytes, longestIterationMs, longestIterationCpuMs };
}

const runs: SnapshotFigures[] = [];
// If there are several repetitions, run an unmeasured warm-up first.
const warmUps = repetitions > 1 ? 1 : 0;
for (let i = 0; i < warmUps + repetitions; i++) {
  await change(i + 1);
  const run = await measure();
  if (i >= warmUps) runs.push(run);
}
const medianOf = (pick: (run: SnapshotFigures) => number): number => median(runs.map(pick));
const figures: SnapshotFigures = {
  cpuMs: medianOf((run) => run.cpuMs),
  wallMs: medianOf((run) => run.wallMs),
  bytes: medianOf((run) => run.bytes),
  longestIterationMs: medianOf((run) => run.longestIterationMs),
  longestIterationCpuMs: medianOf((run) => run.longestIterationCpuMs),
};
process.stdout.write(`${JSON.stringify(figures)}\n`);
process.exit(0);
