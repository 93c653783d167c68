/**
 * Server process of the benchmarks: Typha's cache, feeder, sync server and listener, without a datastore.
 *
 * Arguments: control socket path, certificate directory, keys, KVs per update batch, and optionally `lean`, which
 * generates endpoints on demand for memory measurements. Prints the sync port and the raw TLS (floor) port.
 */
import { type AddressInfo, createServer } from "node:net";
import { createServer as createTlsServer, type TLSSocket } from "node:tls";
import { once } from "node:events";
import { join } from "node:path";
import { seededRandom, systemClock } from "@bulrush/base";
import { tuneForStartup, tuneForSteadyState } from "@bulrush/base/heap";
import { createMetrics, silentLogger } from "@bulrush/service";
import { SnapshotCache } from "../src/cache/snapshot-cache.ts";
import { createFrameEncoder } from "../src/cache/frames.ts";
import { CacheFeeder } from "../src/pipeline/cache-feeder.ts";
import { SyncListener } from "../src/server/listener.ts";
import { createServerMetrics } from "../src/server/server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS } from "../src/server/settings.ts";
import { SyncServer } from "../src/server/sync-server.ts";
import { readTlsMaterial, tlsServerOptions } from "../src/server/tls-material.ts";
import { type ServerStats, type Command, onLines, sharedClockMs } from "./control.ts";
import { EventLoopMonitor } from "./event-loop-monitor.ts";
import { Workload } from "./workload.ts";

const [controlPath = "", certificates = "", keys = "", perTick = "", lean] = process.argv.slice(2);
tuneForStartup();
tuneForSteadyState();
const workload = new Workload(Number(keys), { precompute: lean !== "lean" });
const clock = systemClock();
const metrics = createServerMetrics(createMetrics());
const yieldToEventLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const encodeFrame = createFrameEncoder(() => server.connectionCount);
const cache = new SnapshotCache({
  syncer: "felix",
  epoch: "bench",
  nowMs: clock.nowMs(),
  encodeFrame,
  yieldToEventLoop,
});
const feeder = new CacheFeeder({ cache, clock, yieldToEventLoop, maxBatch: 100 });
const server: SyncServer = new SyncServer({
  // A long handshake timeout keeps a busy machine from disconnecting clients.
  settings: { ...DEFAULT_SERVER_SETTINGS, handshakeTimeoutMs: 60_000 },
  streams: [{ cache, upstreamAgeMs: () => 0, onFanOut: (durationMs) => feeder.onFanOut(durationMs) }],
  clock,
  random: seededRandom(1),
  defer: setImmediate,
  logger: silentLogger,
  metrics,
});
const tls = {
  keyFile: join(certificates, "server.key"),
  certFile: join(certificates, "server.crt"),
  caFile: join(certificates, "ca.crt"),
  clientRule: { commonName: "typha-client" },
};
const listener = new SyncListener({
  host: "127.0.0.1",
  port: 0,
  tls,
  handshakeTimeoutMs: 60_000,
  clock,
  random: seededRandom(1),
  logger: silentLogger,
  log: server.log,
  metrics,
  onAccepted: (transport, deadlineMs) => server.accept(transport, deadlineMs),
  onRefused: (transport, reason) => server.refuse(transport, "identity", reason),
});
listener.start();

async function fill(): Promise<void> {
  for (let i = 0; i < workload.keys; i += 100) await feeder.onUpdates(workload.fill(i, 100));
  feeder.onStatusUpdated("in-sync");
}
await fill();

// As a baseline for the minimum cost of a fan-out, a raw TLS server sends the same bytes as Typha.
const floorSockets: TLSSocket[] = [];
const floorServer = createTlsServer({ noDelay: true, ...tlsServerOptions(readTlsMaterial(tls), 60_000) }, (socket) => {
  socket.setNoDelay(true);
  socket.resume();
  floorSockets.push(socket);
});
floorServer.listen(0, "127.0.0.1");
await once(floorServer, "listening");

let ticks = new Map<number, ReturnType<Workload["tick"]>>();
let floorFrame = Buffer.alloc(0);

function prepare(from: number, count: number): void {
  ticks = new Map();
  for (let t = from; t < from + count; t++) ticks.set(t, workload.tick(t, Number(perTick)));
  floorFrame = Buffer.from(cache.head.frame);
  globalThis.gc?.();
}

/**
 * Publishes update batches on a fixed schedule and returns their publish times. A late batch does not shift the rest.
 */
async function pace(from: number, count: number, perSecond: number): Promise<number[]> {
  const startMs = sharedClockMs();
  const publishedAtMs: number[] = [];
  for (let i = 0; i < count; i++) {
    const delayMs = startMs + (i * 1000) / perSecond - sharedClockMs();
    if (delayMs > 0) await new Promise((resolve) => setTimeout(resolve, delayMs));
    publishedAtMs.push(sharedClockMs());
    void feeder.onUpdates(ticks.get(from + i) ?? []);
  }
  return publishedAtMs;
}

const eventLoop = new EventLoopMonitor();
let cpu = process.cpuUsage();

function collectStats(publishedAtMs: readonly number[] = []): ServerStats {
  const { user, system } = process.cpuUsage(cpu);
  cpu = process.cpuUsage();
  const { wallMs, cpuMs } = eventLoop.stop();
  return {
    cpuUs: user + system,
    frameBytes: cache.head.frame.length,
    residentBytes: process.memoryUsage.rss(),
    longestIterationMs: wallMs,
    longestIterationCpuMs: cpuMs,
    publishedAtMs,
  };
}

async function handleCommand(command: Command): Promise<ServerStats | undefined> {
  switch (command.do) {
    case "tick":
      void feeder.onUpdates(ticks.get(command.t) ?? []);
      return undefined;
    case "floor":
      for (const target of floorSockets) target.write(floorFrame);
      return undefined;
    case "prepare":
      prepare(command.from, command.count);
      return collectStats();
    case "touch":
      await feeder.onUpdates(workload.touch(command.t));
      return collectStats();
    case "pace":
      return collectStats(await pace(command.from, command.count, command.perSecond));
    case "cpu":
      return collectStats();
    case "watch": {
      const stats = collectStats();
      eventLoop.start();
      return stats;
    }
  }
}

const control = createServer((socket) => {
  onLines(socket, (message) => {
    void handleCommand(message as Command).then((stats) => {
      if (stats !== undefined) socket.write(`${JSON.stringify(stats)}\n`);
    });
  });
});
control.listen(controlPath);
// Exit normally so that a profiler can write its output.
process.on("SIGTERM", () => process.exit(0));
const { port } = await listener.listening;
process.stdout.write(`${port} ${(floorServer.address() as AddressInfo).port}\n`);
