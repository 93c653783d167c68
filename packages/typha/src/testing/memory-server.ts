import type { SyncedKind } from "@bulrush/datastore";
import { createMetrics, type Metrics, silentLogger } from "@bulrush/runtime";
import type { ManualClock } from "@bulrush/testkit";
import { encodeSharedFrame } from "../cache/frames.ts";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { ScopedStreams } from "../scope/scoped-streams.ts";
import type { SessionContext } from "../server/client-session.ts";
import { createServerMetrics } from "../server/server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS } from "../server/settings.ts";
import { SyncServer } from "../server/sync-server.ts";
import { fakeSource } from "./fake-source.ts";

/** Creates a deterministic sync server for fake transports, with default settings and an empty `felix` cache. */
export function memoryServer(
  clock: ManualClock,
  {
    epoch = "e",
    hasScopes = false,
    kinds = [],
    metrics = createMetrics(),
    yieldToEventLoop = () => new Promise((resolve) => setImmediate(resolve)),
    upstreamAgeMs = () => 0,
    suggestPeers = () => [],
    onShed = () => {},
  }: {
    readonly epoch?: string;
    readonly hasScopes?: boolean;
    readonly kinds?: readonly SyncedKind[];
    readonly metrics?: Metrics;
    readonly yieldToEventLoop?: () => Promise<void>;
    readonly upstreamAgeMs?: () => number;
    readonly suggestPeers?: () => readonly string[];
    readonly onShed?: SessionContext["onShed"];
  } = {},
): { readonly cache: SnapshotCache; readonly server: SyncServer } {
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch,
    nowMs: clock.nowMs(),
    encodeFrame: encodeSharedFrame,
    yieldToEventLoop,
  });
  const server = new SyncServer({
    settings: DEFAULT_SERVER_SETTINGS,
    streams: [
      {
        cache,
        upstreamAgeMs,
        source: fakeSource(() => kinds),
        scopes: hasScopes ? new ScopedStreams(cache, clock, yieldToEventLoop, 100) : undefined,
      },
    ],
    suggestPeers,
    onShed,
    clock,
    random: () => 0.5,
    defer: setImmediate,
    logger: silentLogger,
    metrics: createServerMetrics(metrics),
  });
  return { cache, server };
}
