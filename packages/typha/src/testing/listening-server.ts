import { after } from "node:test";
import { type Clock, systemClock } from "@bulrush/base";
import { frameMessage, type IdentityRule, type SyncerType } from "@bulrush/proto";
import { createMetrics, type Metrics } from "@bulrush/runtime";
import { type RecordingLogger, recordingLogger, testRandom } from "@bulrush/testkit";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { SyncListener } from "../server/listener.ts";
import { createServerMetrics } from "../server/server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS, type SyncServerSettings } from "../server/settings.ts";
import { SyncServer } from "../server/sync-server.ts";
import { certificateFile } from "./certificates.ts";

/** A test sync server on a loopback port, with its logs and metrics. It is closed when the calling test or suite ends. */
export interface ListeningServer {
  readonly port: number;
  readonly listener: SyncListener;
  readonly server: SyncServer;
  readonly cache: SnapshotCache;
  readonly logger: RecordingLogger;
  readonly metrics: Metrics;
}

/** Starts a test sync server, without TLS if `rule` is undefined. `file` resolves the key, certificate and CA paths. */
export async function serve(
  rule: IdentityRule | undefined,
  settings: Partial<SyncServerSettings> = {},
  clock: Clock = systemClock(),
  file: (name: string) => string = certificateFile,
): Promise<ListeningServer> {
  const logger = recordingLogger();
  const registry = createMetrics();
  const metrics = createServerMetrics(registry);
  const createCache = (syncer: SyncerType): SnapshotCache =>
    new SnapshotCache({
      syncer,
      epoch: "e",
      nowMs: clock.nowMs(),
      encodeFrame: frameMessage,
      yieldToEventLoop: () => new Promise((resolve) => setImmediate(resolve)),
    });
  const cache = createCache("felix");
  const mergedSettings = { ...DEFAULT_SERVER_SETTINGS, ...settings };
  const server = new SyncServer({
    settings: mergedSettings,
    streams: [cache, createCache("tunnel-ip-allocation")].map((served) => ({ cache: served, upstreamAgeMs: () => 0 })),
    clock,
    random: testRandom,
    defer: setImmediate,
    logger,
    metrics,
  });
  const listener = new SyncListener({
    host: "127.0.0.1",
    port: 0,
    tls:
      rule === undefined
        ? undefined
        : {
            keyFile: file("server.key"),
            certFile: file("server.crt"),
            caFile: file("ca.crt"),
            clientRule: rule,
          },
    handshakeTimeoutMs: mergedSettings.handshakeTimeoutMs,
    clock,
    random: testRandom,
    logger,
    log: server.log,
    metrics,
    podRevision: () => 41n,
    onAccepted: (transport, timeoutMs) => server.accept(transport, timeoutMs),
    onRefused: (transport, { code, reason }) => server.refuse(transport, code, reason),
  });
  listener.start();
  after(() => {
    listener.close();
    server.close();
  });
  const { port } = await listener.listening;
  return { port, listener, server, cache, logger, metrics: registry };
}
