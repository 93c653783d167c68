import { setImmediate as nextIteration } from "node:timers/promises";
import type { commonSettings, ValuesOf } from "@bulrush/config";
import { collectDefaultMetrics, Gauge, Registry } from "prom-client";
import { liveServer } from "../http/live-server.ts";
import { type Reply, simpleRouter } from "../http/router.ts";
import { serveHttp, type TcpAddress } from "../http/server.ts";
import type { HttpTlsOptions } from "../http/tls.ts";
import type { DaemonRuntime } from "../runtime.ts";

type CommonSettings = ValuesOf<ReturnType<typeof commonSettings>>;

/** The metrics settings that Typha and the agent share. */
export type MetricsSettings = Pick<CommonSettings, Extract<keyof CommonSettings, `Prometheus${string}`>>;

/** A metrics server that can be reconfigured at run time. The caller must close it. */
interface MetricsServer {
  /** Applies new settings, starting, restarting or stopping the metrics server as needed. */
  readonly update: (settings: MetricsSettings) => void;
  /** Stops the metrics server if it is running. */
  close(): Promise<void>;
}

type MetricsDependencies = Pick<DaemonRuntime, "metrics" | "clock" | "logger">;

/** Serves `metrics` and the process metrics at `/metrics` while the settings enable it. */
export function startMetrics(initial: MetricsSettings, { metrics, clock, logger }: MetricsDependencies): MetricsServer {
  const runtime = createRuntimeRegistry();
  let settings = initial;

  // Concurrent scrapes share one result, so a flood costs one collection per event loop iteration.
  let pending: Promise<Reply> | undefined;
  const scrape = (): Promise<Reply> =>
    (pending ??= nextIteration()
      .then(collect)
      .finally(() => (pending = undefined)));

  async function collect(): Promise<Reply> {
    const enabled = runtime
      .getMetricsAsArray()
      .filter(({ name }) =>
        name.startsWith("process_") ? settings.PrometheusProcessMetricsEnabled : settings.PrometheusGoMetricsEnabled,
      );
    const parts = await Promise.all([
      metrics.text(),
      ...enabled.map(({ name }) => runtime.getSingleMetricAsString(name)),
    ]);
    return { status: 200, contentType: runtime.contentType, body: `${parts.join("\n")}\n` };
  }

  const server = liveServer<(TcpAddress & { tls: HttpTlsOptions | undefined }) | undefined>((endpoint) => {
    if (endpoint === undefined) return undefined;
    return serveHttp({
      ...endpoint,
      name: "metrics",
      handler: simpleRouter({ "/metrics": scrape }, logger),
      clock,
      logger,
    });
  });

  function update(next: MetricsSettings): void {
    settings = next;
    const endpoint = { host: next.PrometheusMetricsHost, port: next.PrometheusMetricsPort, tls: tlsOf(next) };
    server.update(next.PrometheusMetricsEnabled ? endpoint : undefined);
  }

  update(initial);
  return { update, close: () => server.close() };
}

/** Creates a registry with the standard `process_*` and `nodejs_*` metrics. */
function createRuntimeRegistry(): Registry {
  const register = new Registry();
  // The default metrics sample event loop lag every 10 ms, which costs an idle process 0.8% of a core. Sampling cannot
  // be disabled, so make it rare, remove the lag metrics, and report event loop utilization instead.
  collectDefaultMetrics({ register, eventLoopMonitoringPrecision: 60_000 });
  for (const { name } of register.getMetricsAsArray())
    if (name.startsWith("nodejs_eventloop_lag_")) register.removeSingleMetric(name);

  let previous = performance.eventLoopUtilization();
  const utilization = new Gauge({
    name: "nodejs_eventloop_utilization",
    help: "Fraction of the time since the last scrape that the event loop was busy",
    registers: [],
    collect() {
      this.set(performance.eventLoopUtilization(previous).utilization);
      previous = performance.eventLoopUtilization();
    },
  });
  register.registerMetric(utilization);
  return register;
}

/** Returns the metrics server's TLS options, or undefined if neither a key nor a certificate is set. */
function tlsOf(settings: MetricsSettings): HttpTlsOptions | undefined {
  const { PrometheusMetricsKeyFile: keyFile, PrometheusMetricsCertFile: certFile } = settings;
  if (keyFile === "" && certFile === "") return undefined;
  const clientAuth = settings.PrometheusMetricsClientAuth || "NoClientCert";
  return { keyFile, certFile, caFile: settings.PrometheusMetricsCAFile, clientAuth };
}
