import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { ManualClock, recordingLogger, waitFor } from "@bulrush/testkit";
import { createMetrics } from "./prometheus.ts";
import { type MetricsSettings, startMetrics } from "./start-metrics.ts";

const SETTINGS: MetricsSettings = {
  PrometheusMetricsEnabled: false,
  PrometheusMetricsHost: "127.0.0.1",
  PrometheusMetricsPort: 0,
  PrometheusMetricsCertFile: "",
  PrometheusMetricsKeyFile: "",
  PrometheusMetricsCAFile: "",
  PrometheusMetricsClientAuth: "NoClientCert",
  PrometheusGoMetricsEnabled: true,
  PrometheusProcessMetricsEnabled: true,
};

function start(t: TestContext) {
  const logger = recordingLogger();
  const metrics = createMetrics();
  const started = startMetrics(SETTINGS, { metrics, clock: new ManualClock(), logger });
  t.after(() => started.close());
  const firstRecord = () => waitFor(() => logger.records[0] ?? false);
  return { ...started, metrics, firstRecord };
}

test("startMetrics() serves the metric groups that the current settings enable", async (t) => {
  const { metrics, update, firstRecord } = start(t);
  metrics.counter({ name: "x_total", help: "x" }).inc();
  for (const process of [true, false])
    for (const runtime of [true, false]) {
      update({
        ...SETTINGS,
        PrometheusMetricsEnabled: true,
        PrometheusProcessMetricsEnabled: process,
        PrometheusGoMetricsEnabled: runtime,
      });
      const { fields } = await firstRecord();
      const response = await fetch(`http://127.0.0.1:${Number(fields["port"])}/metrics`);
      assert.match(response.headers.get("content-type") ?? "", /^text\/plain; version=0\.0\.4/);
      const page = await response.text();
      assert.match(page, /^x_total 1$/m);
      for (const name of ["cpu_seconds_total", "resident_memory_bytes", "open_fds", "max_fds", "start_time_seconds"])
        assert.equal(page.includes(`\nprocess_${name} `), process, name);
      for (const name of ["heap_size_used_bytes", "eventloop_utilization"])
        assert.equal(page.includes(`\nnodejs_${name} `), runtime, name);
    }
});

test("startMetrics() does not fall back to plain HTTP when the certificate is missing", async (t) => {
  const { update, firstRecord } = start(t);
  update({ ...SETTINGS, PrometheusMetricsEnabled: true, PrometheusMetricsCertFile: "/missing" });
  assert.match((await firstRecord()).message, /^Failed to listen/);
});
