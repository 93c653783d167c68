/** Generates the metrics reference from what the programs register, with every feature on that has metrics. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { compareStrings } from "@bulrush/base";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { BUNDLE_VARIABLE } from "../harness/bundle.ts";
import { fetchMetricLines } from "../harness/endpoints.ts";
import { labTests } from "../harness/lab/lab-test.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import { type Env, Program } from "../harness/program.ts";
import { assertPage, code, prose, readShippedSource, table } from "./page.ts";

interface Metric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labelNames: readonly string[];
}

const NO_TYPHA = { TYPHAADDR: "127.0.0.1:1" };
/** A webhook registers its metrics, and then waits for these files. */
const WEBHOOK = { WEBHOOKCERTFILE: "/run/tls.crt", WEBHOOKKEYFILE: "/run/tls.key" };

/** Runs a program until it serves the metric `last`, which it registers after the others, and returns its own metrics. */
async function metricsOf(
  name: Parameters<typeof Program.start>[0]["name"],
  prefix: string,
  settings: Env,
  last: string,
): Promise<Metric[]> {
  const directory = tempDirectory();
  const record = join(directory, "metrics.jsonl");
  const [port = 0] = await freePorts(1);
  const all = {
    PROMETHEUSMETRICSENABLED: "true",
    PROMETHEUSMETRICSPORT: String(port),
    STATEDIR: directory,
    ...settings,
  };
  const env = {
    NODE_OPTIONS: `--import=${import.meta.resolve("./record-metrics.ts")}`,
    METRICS_RECORD: record,
    DATASTORE_TYPE: "file",
    BULRUSH_DATASTORE_DIR: tempDirectory(),
    BULRUSH_BGP_DIR: directory,
    KUBERNETES_SERVICE_HOST: "127.0.0.1",
    KUBERNETES_SERVICE_PORT: "1",
    ...Object.fromEntries(Object.entries(all).map(([setting, value]) => [prefix + setting, value])),
  };
  const logFile = join(directory, "log");
  const program = Program.start({ name, env, logFile });
  await waitFor(async () => !program.isRunning || (await fetchMetricLines(port, `# TYPE ${last} `))?.[0], {
    timeoutMs: 120_000,
  });
  assert.ok(program.isRunning, readFileSync(logFile, "utf8"));
  await program.stop("SIGKILL");
  const metrics = readFileSync(record, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Metric);
  return metrics.filter((metric) => !/^(?:process|nodejs)_/.test(metric.name));
}

function metricTable(metrics: readonly Metric[]): string {
  const rows = [...new Map(metrics.map((metric) => [metric.name, metric])).values()]
    .sort((a, b) => compareStrings(a.name, b.name))
    .map(({ name, type, help, labelNames }) => {
      const labels = labelNames.length === 0 ? "" : ` Labels: ${labelNames.map(code).join(", ")}.`;
      return [`${code(name)} (${type})`, `${prose(help)}.${labels}`];
    });
  return table(["Metric", "Description"], rows);
}

labTests(import.meta.filename, () => {
  test("the metrics reference is current, and has every metric that the source code names", async () => {
    // The preloaded module cannot reach the copy of prom-client in a bundle.
    delete process.env[BUNDLE_VARIABLE];
    // This brings up the loopback device.
    new LabNetwork();
    const programs = {
      Typha: await metricsOf(
        "bulrush-typha",
        "TYPHA_",
        { ...WEBHOOK, CONNECTIONREBALANCINGMODE: "kubernetes" },
        "bulrush_typha_admission_reviews",
      ),
      Agent: [
        ...(await metricsOf(
          "bulrush-agent",
          "FELIX_",
          { ...NO_TYPHA, TUNNELADDRESSES: "Enabled" },
          "bulrush_tunnel_address_runs_total",
        )),
        ...(await metricsOf(
          "bulrush-agent",
          "FELIX_",
          { ...NO_TYPHA, SHADOWMODE: "true" },
          "bulrush_agent_shadow_denied_connections",
        )),
      ],
      Manager: await metricsOf(
        "bulrush-manager",
        "MANAGER_",
        { ...NO_TYPHA, ...WEBHOOK, FLOWLOGSFILEENABLED: "true", FLOWLOGSFILEDIRECTORY: tempDirectory() },
        "bulrush_manager_admission_reviews",
      ),
      BGP: await metricsOf("bulrush-bgp", "FELIX_", NO_TYPHA, "bulrush_bgp_problems"),
    };
    const registered = new Set(
      Object.values(programs)
        .flat()
        .map(({ name }) => name),
    );
    const named = readShippedSource().match(/(?<=name: ")(?:typha|felix|bulrush|wireguard)_\w+/g) ?? [];
    assert.ok(named.length > 50);
    assert.deepEqual(
      named.filter((name) => !registered.has(name)),
      [],
    );
    const blocks = [
      "# Metrics",
      "[Enable monitoring](../how-to/monitor.md#enable-metrics-dashboards-and-alerts) to serve these metrics at `/metrics`, along with the standard `process_*` and `nodejs_*` metrics. The metrics of an optional feature may be absent while it is off.",
      ...Object.entries(programs).flatMap(([title, metrics]) => [`## ${title}`, metricTable(metrics)]),
    ];
    assertPage(
      "metrics",
      { source: "the metrics that the programs register", blocks },
      "npm run test:e2e -- reference/metrics",
    );
  });
});
