import { SYNCER_TYPES, type SyncerType } from "@bulrush/proto";
import type { MetricFamily, Gauge, Metrics, Observer } from "@bulrush/runtime";

export type ServerMetrics = ReturnType<typeof createServerMetrics>;

/** Metrics of the client streams of one syncer type. */
export type StreamMetrics = { readonly [Name in keyof Families]: ReturnType<Families[Name]["with"]> };
type Families = ReturnType<typeof createStreamFamilies>;

/** Registers the sync server's metrics. Call once per registry. `typha_*` names match Calico's. */
// oxlint-disable-next-line bulrush/declared-return-type -- ServerMetrics is derived from the result.
export function createServerMetrics(metrics: Metrics) {
  const families = Object.entries(createStreamFamilies(metrics));
  const metricsOf = (syncer: SyncerType) =>
    Object.fromEntries(families.map(([name, family]) => [name, family.with({ syncer })]));
  const streams = new Map(SYNCER_TYPES.map((syncer) => [syncer, metricsOf(syncer)]));
  const gauge = (name: string, help: string): Gauge => metrics.gauge({ name, help });
  const counterBy = (label: string, name: string, help: string) => {
    const family = metrics.counterFamily({ name, help, labels: [label] });
    return (value: string): void => family.with({ [label]: value }).inc();
  };
  return {
    accepted: metrics.counter({ name: "typha_connections_accepted", help: "Connections accepted" }),
    active: gauge("typha_connections_active", "Open connections, handshakes included"),
    dropped: metrics.counter({ name: "typha_connections_dropped", help: "Connections shed for rebalancing" }),
    acceptErrors: metrics.counter({ name: "bulrush_typha_accept_errors", help: "Failures to listen or to accept" }),
    /** Counts a TLS failure, invalid upgrade or reject message by its code. */
    rejected: counterBy(
      "code",
      "bulrush_typha_connections_rejected",
      "Connections rejected before streaming, by reason",
    ),
    goodbye: counterBy("code", "bulrush_typha_goodbyes", "Streams that the server ended, by reason"),
    certificates: counterBy(
      "result",
      "bulrush_typha_certificate_reloads",
      "Attempts to reload changed certificate files, by result",
    ),
    duplicates: gauge(
      "bulrush_typha_duplicate_clients",
      "Node names used by more than one connected client of the same syncer type",
    ),
    bytesSent: metrics.counter({ name: "bulrush_typha_bytes_sent", help: "Bytes of sync frames written to clients" }),
    stream: (type: SyncerType) => streams.get(type) as StreamMetrics,
  };
}

// oxlint-disable-next-line bulrush/declared-return-type -- StreamMetrics is derived from the result.
function createStreamFamilies(metrics: Metrics) {
  const labels = ["syncer"] as const;
  const summary = (name: string, help: string): MetricFamily<Observer, "syncer"> =>
    metrics.summaryFamily({ name, help, labels });
  return {
    started: metrics.counterFamily({ name: "bulrush_typha_streams_started", help: "Streams started", labels }),
    streaming: metrics.gaugeFamily({
      name: "typha_connections_streaming",
      help: "Connections that have completed the sync handshake",
      labels,
    }),
    graceUsed: metrics.counterFamily({
      name: "typha_connections_grace_used",
      help: "Clients that exceeded the lag limit during their grace period",
      labels,
    }),
    snapshotSendSeconds: summary(
      "typha_client_snapshot_send_secs",
      "Seconds from a client's hello until its snapshot was written to the socket",
    ),
    writeSeconds: summary(
      "typha_client_write_latency_secs",
      "Seconds until the kernel accepted a write to a client (sampled 1 in 64)",
    ),
    lagSeconds: summary(
      "typha_client_latency_secs",
      "Age in seconds of the oldest breadcrumb not yet written to a client (sampled 1 in 8)",
    ),
    pingSeconds: summary("typha_ping_latency", "Seconds from ping to pong"),
    kvsPerMessage: summary("typha_kvs_per_msg", "KVs in a delta frame"),
    fanOutSeconds: summary(
      "typha_next_breadcrumb_latency_secs",
      "Seconds from publishing a breadcrumb to writing it to the last ready client",
    ),
    propagationSeconds: metrics.histogramFamily({
      name: "bulrush_typha_propagation_seconds",
      help: "Seconds from receiving a datastore change until a client reports it applied",
      labels,
      buckets: [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60],
    }),
  };
}
