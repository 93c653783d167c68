import { type Clock, withTimeout } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { FlowGap, RecordedFlow } from "@bulrush/proto/flows";
import type { Logger, Metrics } from "@bulrush/service";
import { ExportQueue, type Send } from "./export-queue.ts";

const STOP_TIMEOUT_MS = 1000;

interface FlowExportOptions {
  readonly settings: { readonly current: { readonly values: FelixConfig } };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** Sends flows to a file, an OTLP receiver or both. See docs/how-to/export-flows.md. */
export interface FlowExport {
  /** Queues flows, whose counts are increments, and gaps. Does no I/O. */
  add(flows: readonly RecordedFlow[], gaps: readonly FlowGap[]): void;
  /** Sends what is queued, for at most a second. Never rejects. */
  stop(): Promise<void>;
}

/** Returns undefined if the settings enable no export. Each target's libraries are loaded on its first use. */
export function startFlowExport({ settings, clock, logger, metrics }: FlowExportOptions): FlowExport | undefined {
  const config = settings.current.values;
  const node = config.FelixHostname;
  const targets = new Map<string, Send>();
  if (config.FlowLogsFileEnabled)
    targets.set("file", async (lines) => (await import("./file-target.ts")).appendLines(config, lines));
  if (config.FlowLogsOTLPEndpoint !== "") {
    let send: Send | undefined;
    targets.set("otlp", async (lines) => {
      send ??= (await import("./otlp-target.ts")).otlpTarget(config.FlowLogsOTLPEndpoint, node, clock, logger);
      return send(lines);
    });
  }
  if (targets.size === 0) return undefined;

  const results = metrics.counterFamily({
    name: "bulrush_flow_export_flows_total",
    help: "Flows that were sent to an export target, or dropped",
    labels: ["target", "result"],
  });
  const queues = [...targets].map(
    ([target, send]) =>
      new ExportQueue({
        node,
        send,
        logger: logger.child({ target }),
        sent: results.with({ target, result: "sent" }),
        dropped: results.with({ target, result: "dropped" }),
      }),
  );
  metrics.gaugeFrom(
    { name: "bulrush_flow_export_failing_targets", help: "Export targets whose latest write failed" },
    () => queues.filter(({ isFailing }) => isFailing).length,
  );
  const flush = (): Promise<unknown> => Promise.all(queues.map((queue) => queue.flush()));
  const schedule = (): (() => void) =>
    clock.after(1000 * Math.max(1, settings.current.values.FlowLogsFlushInterval), () => {
      cancel = schedule();
      void flush();
    });
  let cancel = schedule();
  return {
    add(flows, gaps) {
      for (const queue of queues) queue.add(flows, gaps);
    },
    async stop() {
      cancel();
      // The first call may join a flush that began before the last flows arrived.
      const drain = (): Promise<unknown> => Promise.all(queues.map((queue) => queue.flush().then(() => queue.flush())));
      await withTimeout(clock, STOP_TIMEOUT_MS, drain).catch(() => {});
      const flows = queues.reduce((sum, { size }) => sum + size, 0);
      if (flows > 0) logger.warn("Stopping before all flows were exported", { flows });
    },
  };
}
