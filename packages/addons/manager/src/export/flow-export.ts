import { withTimeout } from "@bulrush/base";
import type { FlowGap, RecordedFlow } from "@bulrush/proto/flows";
import type { Context } from "../context.ts";
import { ExportQueue, type Send } from "./export-queue.ts";

const FLUSH_INTERVAL_MS = 2000;
/** Time to export the queued flows at shutdown, after which the manager logs a warning and stops. */
const STOP_TIMEOUT_MS = 1000;

interface FlowExport {
  /** Queues flows, whose counts are increments, and gaps. Does no I/O. */
  add(flows: readonly RecordedFlow[], gaps: readonly FlowGap[]): void;
  /** Sends what is queued, for at most a second. Never rejects. */
  stop(): Promise<void>;
}

/**
 * Starts sending flows to a file, an OTLP receiver or both. Returns undefined if the settings enable neither. Each
 * target's libraries are loaded on its first use. See docs/how-to/storage.md#export-flows.
 */
export function startFlowExport(
  context: Pick<Context, "config" | "env" | "clock" | "logger" | "metrics">,
): FlowExport | undefined {
  const { config, env, clock, logger, metrics } = context;
  const targets = new Map<string, Send>();
  if (config.FlowLogsFileEnabled)
    targets.set("file", async (lines) =>
      (await import("./file-target.ts")).appendLines(config.FlowLogsFileDirectory, lines),
    );
  const base = env["OTEL_EXPORTER_OTLP_ENDPOINT"]?.replace(/(\/v1\/logs)?\/?$/, "");
  const url = env["OTEL_EXPORTER_OTLP_LOGS_ENDPOINT"] || (base && `${base}/v1/logs`);
  if (url && env["OTEL_LOGS_EXPORTER"] !== "none") {
    let send: Send | undefined;
    targets.set("otlp", async (lines) => {
      send ??= (await import("./otlp-target.ts")).otlpTarget(url, clock, logger);
      return send(lines);
    });
  }
  if (targets.size === 0) return undefined;

  const results = metrics.counterFamily({
    name: "bulrush_flow_export_flows_total",
    help: "Flows that were sent to an export target, or dropped",
    labels: ["target", "result"],
  });
  const queues = Array.from(targets, ([target, send]) => {
    const sent = results.with({ target, result: "sent" });
    const dropped = results.with({ target, result: "dropped" });
    return new ExportQueue({ send, logger: logger.child({ target }), sent, dropped });
  });
  metrics.gaugeFrom(
    { name: "bulrush_flow_export_failing_targets", help: "Export targets whose latest write failed" },
    () => queues.filter(({ isFailing }) => isFailing).length,
  );
  let cancel = clock.after(FLUSH_INTERVAL_MS, function flush() {
    cancel = clock.after(FLUSH_INTERVAL_MS, flush);
    for (const queue of queues) void queue.flush();
  });
  return {
    add(flows: readonly RecordedFlow[], gaps: readonly FlowGap[]): void {
      for (const queue of queues) queue.add(flows, gaps);
    },
    async stop(): Promise<void> {
      cancel();
      // The first call may join a flush that began before the last flows arrived.
      const drain = (): Promise<unknown> => Promise.all(queues.map((queue) => queue.flush().then(() => queue.flush())));
      await withTimeout(clock, STOP_TIMEOUT_MS, drain).catch(() =>
        logger.warn("Stopping before all flows were exported"),
      );
    },
  };
}
