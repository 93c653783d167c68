export { settle, type SettleOptions, type TriedSettings } from "./lifecycle/settle.ts";
export { SERVICE_ERROR_CODES, ServiceError, type ServiceErrorCode } from "./errors.ts";
export {
  HealthAggregator,
  type HealthReport,
  type HealthReporter,
  type HealthSummary,
  type ReporterOptions,
} from "./health/aggregator.ts";
export { serveHealth } from "./health/health-server.ts";
export type { HealthRow } from "./health/table.ts";
export { type LiveServer, liveServer } from "./http/live-server.ts";
export { type Reply, type Routes, simpleRouter, textReply } from "./http/router.ts";
export { type HttpServerHandle, serveHttp, serveUnixSocket } from "./http/server.ts";
export { type ClientAuthMode, type HttpTlsOptions } from "./http/tls.ts";
export { waitForSlowAddresses } from "./lifecycle/connect-patience.ts";
export {
  createShutdown,
  type Shutdown,
  type ShutdownOptions,
  type ShutdownReason,
  type SignalSource,
} from "./lifecycle/shutdown.ts";
export {
  createLogger,
  type LoggerOptions,
  type LogOutput,
  type RootLogger,
  silentLogger,
} from "./log/create-logger.ts";
export { type LiveLog, liveLog } from "./log/live-log.ts";
export { LOG_LEVELS, type LogFields, type Logger, type LogLevel } from "./log/logger.ts";
export { type LogSettings, openLog } from "./log/open-log.ts";
export { logLevelOf, type LogSeverity } from "./log/severity.ts";
export { switchableLogger, type SwitchableLogger } from "./log/switchable-logger.ts";
export type {
  BucketOptions,
  Counter,
  Family,
  Gauge,
  LabelledOptions,
  MetricOptions,
  Metrics,
  Observer,
  QuantileOptions,
  Sample,
} from "./metrics/metrics.ts";
export { createMetrics } from "./metrics/prometheus.ts";
export { type MetricsSettings, startMetrics } from "./metrics/start-metrics.ts";
