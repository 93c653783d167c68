import { settings } from "./setting.ts";
import { authority, bool, endpointList, existingFile, host, oneOf, orNone, port, text } from "./types.ts";

/** A log level. `none` disables the output. */
export const severity = orNone(oneOf(["TRACE", "DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL", "FATAL"]), "");

/** Go's `tls.ClientAuthType` names. */
const clientAuth = oneOf([
  "NoClientCert",
  "RequireAnyClientCert",
  "VerifyClientCertIfGiven",
  "RequireAndVerifyClientCert",
]);

const DATASTORE = settings(
  { critical: true },
  {
    DatastoreType: {
      type: orNone(oneOf(["kubernetes", "etcdv3", "file"]), ""),
      nonZero: true,
      doc: "Datastore to read. Defaults to `DATASTORE_TYPE`, then `file` if `BULRUSH_DATASTORE_DIR` is set, `etcdv3` if `ETCD_ENDPOINTS` is set, and otherwise `kubernetes`.",
    },
    EtcdAddr: { type: authority(), default: "127.0.0.1:2379", doc: "etcd server, if `EtcdEndpoints` is empty." },
    EtcdScheme: { type: orNone(oneOf(["http", "https"]), ""), default: "http", doc: "Scheme for `EtcdAddr`." },
    EtcdEndpoints: { type: endpointList(), doc: "etcd servers." },
    EtcdKeyFile: { type: existingFile(), doc: "Client key for etcd." },
    EtcdCertFile: { type: existingFile(), doc: "Client certificate for etcd." },
    EtcdCaFile: { type: existingFile(), doc: "CA of the etcd servers." },
  },
);

const METRICS_ACCESS = settings(
  { reload: "process", critical: true },
  {
    PrometheusMetricsHost: { type: host(), doc: "Address of the metrics server. Defaults to all addresses." },
    PrometheusMetricsCertFile: { type: text("path"), doc: "Certificate of the metrics server. Enables HTTPS." },
    PrometheusMetricsKeyFile: { type: text("path"), doc: "Key of the metrics server." },
    PrometheusMetricsCAFile: { type: text("path"), doc: "CA of the scrapers' certificates." },
    PrometheusMetricsClientAuth: {
      type: orNone(clientAuth, ""),
      default: "NoClientCert",
      doc: "Client certificate policy of the metrics server.",
    },
  },
);

/** Returns the settings that Typha and the agent share, with the calling program's defaults. */
// oxlint-disable-next-line bulrush/declared-return-type -- The configuration's type is derived from this table.
export function commonSettings(defaults: { logFile: string; healthPort: number; metricsPort: number }) {
  const LogFilePath = {
    type: text("path"),
    default: defaults.logFile,
    field: "logFilePath",
    doc: "Log file; `none` disables it. Failure to open it is an error only if the path was set explicitly.",
  };
  const observability = settings(
    { reload: "process" },
    {
      LogSeverityFile: { type: severity, default: "INFO", doc: "Log level of the file; `none` disables it." },
      LogSeverityScreen: { type: severity, default: "INFO", doc: "Log level of standard output; `none` disables it." },
      DebugDisableLogDropping: { type: bool(), doc: "Wait for a blocked log output instead of dropping lines." },
      HealthEnabled: { type: bool(), doc: "Serve `/liveness` and `/readiness`." },
      HealthHost: { type: host(), default: "localhost", doc: "Address of the health server; `none` for all." },
      HealthPort: { type: port(), default: defaults.healthPort, doc: "Port of the health server." },
      PrometheusMetricsEnabled: { type: bool(), doc: "Serve `/metrics`." },
      PrometheusMetricsPort: { type: port(), default: defaults.metricsPort, doc: "Port of the metrics server." },
      PrometheusGoMetricsEnabled: { type: bool(), default: true, doc: "Export runtime metrics (`nodejs_*`)." },
      PrometheusProcessMetricsEnabled: { type: bool(), default: true, doc: "Export process metrics (`process_*`)." },
    },
  );
  return { ...DATASTORE, LogFilePath, ...observability, ...METRICS_ACCESS };
}

/**
 * Returns an error message if some TLS settings are set and others are empty. `values` maps setting names to their
 * values.
 */
export function incompleteTls(values: Readonly<Record<string, string>>): string[] {
  const names = Object.keys(values);
  const missing = names.filter((name) => values[name] === "");
  if (missing.length === 0 || missing.length === names.length) return [];
  return [`TLS needs all of its settings or none; missing: ${missing.join(", ")}`];
}
