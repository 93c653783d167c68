export { waitForValidSettings, type SettingsReadResult } from "./lifecycle/wait-for-settings.ts";
export {
  HealthAggregator,
  type HealthReporter,
} from "./health/aggregator.ts";
export { FairPool } from "./fair-pool.ts";
export { serveHealth } from "./health/health-server.ts";
export { liveServer } from "./http/live-server.ts";
export { type Reply, type Routes, simpleRouter, textReply } from "./http/router.ts";
export { type HttpServerHandle, serveHttp, serveUnixSocket } from "./http/server.ts";
export { readCommandLine } from "./lifecycle/command-line.ts";
export { extendConnectTimeout } from "./lifecycle/connect-timeout.ts";
export {
  createShutdown,
  type Shutdown,
  type SignalSource,
} from "./lifecycle/shutdown.ts";
export {
  createLogger,
  silentLogger,
} from "./log/create-logger.ts";
export { type LiveLog, liveLog } from "./log/live-log.ts";
export { type LogFields, type Logger } from "./log/logger.ts";
export { openLog } from "./log/open-log.ts";
export { logLevelOf } from "./log/severity.ts";
export { switchableLogger } from "./log/switchable-logger.ts";
export type {
  Counter,
  MetricFamily,
  Gauge,
  Metrics,
  Observer,
  Sample,
} from "./metrics/metrics.ts";
export { createMetrics } from "./metrics/prometheus.ts";
export { startMetrics } from "./metrics/start-metrics.ts";
export type { DaemonRuntime, Runtime } from "./runtime.ts";
export { programVersion } from "@bulrush/base/version";
