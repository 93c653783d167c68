import { SYNCER_TYPES, type SyncerType } from "@bulrush/proto";
import type { Counter, Gauge, Metrics, Observer } from "@bulrush/service";

/** Metrics of the client streams of one syncer type. */
export interface StreamMetrics {
  readonly streaming: Gauge;
  readonly graceUsed: Counter;
  readonly snapshotSendSeconds: Observer;
  readonly writeSeconds: Observer;
  readonly lagSeconds: Observer;
  readonly pingSeconds: Observer;
  readonly kvsPerMessage: Observer;
  readonly fanOutSeconds: Observer;
  readonly propagationSeconds: Observer;
  readonly started: Counter;
}

export interface ServerMetrics {
  readonly accepted: Counter;
  readonly active: Gauge;
  /** Connections shed for rebalancing. */
  readonly dropped: Counter;
  readonly acceptErrors: Counter;
  /** Counts a TLS failure, invalid upgrade or reject message by its code. */
  rejected(code: string): void;
  goodbye(code: string): void;
  /** Counts an attempt to reload changed certificate files. */
  certificates(result: "reloaded" | "refused"): void;
  readonly duplicates: Gauge;
  readonly bytesSent: Counter;
  stream(type: SyncerType): StreamMetrics;
}

/** Registers the sync server's metrics. Call once per registry. `typha_*` names match Calico's. */
export function createServerMetrics(metrics: Metrics): ServerMetrics {
  const labels = ["syncer"] as const;
  const streaming = metrics.gaugeFamily({
    name: "typha_connections_streaming",
    help: "Connections that have completed the sync handshake",
    labels,
  });
  const graceUsed = metrics.counterFamily({
    name: "typha_connections_grace_used",
    help: "Clients that exceeded the lag limit during their grace period",
    labels,
  });
  const snapshotSend = metrics.summaryFamily({
    name: "typha_client_snapshot_send_secs",
    help: "Seconds from a client's hello until its snapshot was written to the socket",
    labels,
  });
  const write = metrics.summaryFamily({
    name: "typha_client_write_latency_secs",
    help: "Seconds until the kernel accepted a write to a client (sampled 1 in 64)",
    labels,
  });
  const lag = metrics.summaryFamily({
    name: "typha_client_latency_secs",
    help: "Age in seconds of the oldest breadcrumb not yet written to a client (sampled 1 in 8)",
    labels,
  });
  const ping = metrics.summaryFamily({ name: "typha_ping_latency", help: "Seconds from ping to pong", labels });
  const kvs = metrics.summaryFamily({ name: "typha_kvs_per_msg", help: "KVs in a delta frame", labels });
  const fanOut = metrics.summaryFamily({
    name: "typha_next_breadcrumb_latency_secs",
    help: "Seconds from publishing a breadcrumb to writing it to the last ready client",
    labels,
  });
  const propagation = metrics.histogramFamily({
    name: "bulrush_typha_propagation_seconds",
    help: "Seconds from receiving a datastore change until a client reports it applied",
    labels,
    buckets: [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60],
  });
  const started = metrics.counterFamily({
    name: "bulrush_typha_streams_started",
    help: "Streams started",
    labels,
  });
  const streams = new Map(
    SYNCER_TYPES.map((syncer): [SyncerType, StreamMetrics] => [
      syncer,
      {
        streaming: streaming.with({ syncer }),
        graceUsed: graceUsed.with({ syncer }),
        snapshotSendSeconds: snapshotSend.with({ syncer }),
        writeSeconds: write.with({ syncer }),
        lagSeconds: lag.with({ syncer }),
        pingSeconds: ping.with({ syncer }),
        kvsPerMessage: kvs.with({ syncer }),
        fanOutSeconds: fanOut.with({ syncer }),
        propagationSeconds: propagation.with({ syncer }),
        started: started.with({ syncer }),
      },
    ]),
  );
  const rejected = metrics.counterFamily({
    name: "bulrush_typha_connections_rejected",
    help: "Connections rejected before streaming, by reason",
    labels: ["code"] as const,
  });
  const goodbyes = metrics.counterFamily({
    name: "bulrush_typha_goodbyes",
    help: "Streams that the server ended, by reason",
    labels: ["code"] as const,
  });
  const certificates = metrics.counterFamily({
    name: "bulrush_typha_certificate_reloads",
    help: "Attempts to reload changed certificate files, by result",
    labels: ["result"] as const,
  });
  return {
    accepted: metrics.counter({ name: "typha_connections_accepted", help: "Connections accepted" }),
    active: metrics.gauge({ name: "typha_connections_active", help: "Open connections, handshakes included" }),
    dropped: metrics.counter({ name: "typha_connections_dropped", help: "Connections shed for rebalancing" }),
    acceptErrors: metrics.counter({ name: "bulrush_typha_accept_errors", help: "Failures to listen or to accept" }),
    rejected: (code) => rejected.with({ code }).inc(),
    goodbye: (code) => goodbyes.with({ code }).inc(),
    certificates: (result) => certificates.with({ result }).inc(),
    duplicates: metrics.gauge({
      name: "bulrush_typha_duplicate_clients",
      help: "Node names used by more than one connected client of the same syncer type",
    }),
    bytesSent: metrics.counter({ name: "bulrush_typha_bytes_sent", help: "Bytes of sync frames written to clients" }),
    stream: (type) => streams.get(type) as StreamMetrics,
  };
}
