/** Checks that Typha, the manager, the agent or bulrush-bgp exports every metric that a dashboard or alert queries. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { parse } from "yaml";
import { fetchMetricLines } from "../../harness/endpoints.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { LabNetwork } from "../../harness/lab/network.ts";
import { launchAgent, launchManager, launchTypha } from "../../harness/launcher.ts";
import { Program } from "../../harness/program.ts";
import { CHART } from "./chart.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const METRIC_NAME = /\b(?:typha|felix|bulrush|process|nodejs)_[a-z_]+\b/g;
/** Identifiers in PromQL expressions that look like metric names but are not. */
const NON_METRIC_NAMES: ReadonlySet<string> = new Set(["process_metrics"]);
/** Only an agent in shadow mode exports this. The test of the metrics reference starts one. */
const SHADOW_METRIC = "bulrush_agent_shadow_denied_connections";

/** Metrics that Calico's Felix and Typha export, excluding the per-device WireGuard metrics. */
const CALICO_METRICS: readonly string[] = [
  "felix_host",
  "felix_resync_state",
  "felix_resyncs_started",
  "felix_log_errors",
  "felix_logs_dropped",
  ...["endpoints", "policies", "selectors"].map((name) => `felix_active_local_${name}`),
  ...["output_events", "update_time_seconds", "updates_processed"].map((name) => `felix_calc_graph_${name}`),
  ...["hosts", "host_endpoints", "workload_endpoints", "tiers", "policies", "profiles"].map(
    (name) => `felix_cluster_num_${name}`,
  ),
  ...["failures", "messages", "initial_resync_time_seconds", "apply_time_seconds", "msg_batch_size"].map(
    (name) => `felix_int_dataplane_${name}`,
  ),
  ...["iface", "addr"].map((name) => `felix_int_dataplane_${name}_msg_batch_size`),
  ...[
    "calls",
    "errors",
    "list_calls",
    "list_errors",
    "set_calls",
    "set_errors",
    "chains",
    "rules",
    "sets",
    "maps",
    "flowtable_devices",
    "flowtable_missing_devices",
  ].map((name) => `felix_nft_${name}`),
  "felix_ipsets_calico",
  "felix_ipsets_total",
  ...["resync_seconds", "partial_resync_seconds", "conntrack_wait_seconds", "num_routes", "num_ifaces"].map(
    (name) => `felix_route_table_${name}`,
  ),
  ...["accepted", "active", "dropped", "streaming", "grace_used"].map((name) => `typha_connections_${name}`),
  ...["latency", "snapshot_send", "write_latency"].map((name) => `typha_client_${name}_secs`),
  ...["next_breadcrumb_latency_secs", "ping_latency", "kvs_per_msg", "updates_total", "updates_skipped"].map(
    (name) => `typha_${name}`,
  ),
  ...["seq_number", "block", "non_block", "size"].map((name) => `typha_breadcrumb_${name}`),
  ...["cache_size", "snapshots_generated", "snapshots_reused", "snapshot_raw_bytes", "snapshot_compressed_bytes"].map(
    (name) => `typha_${name}`,
  ),
  ...["logs_dropped", "log_errors"].map((name) => `typha_${name}`),
];

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
}

function alerts(): readonly Rule[] {
  const { groups } = parse(readFileSync(join(CHART, "files", "alerts.yaml"), "utf8")) as {
    groups: readonly { rules: readonly Rule[] }[];
  };
  return groups.flatMap(({ rules }) => rules);
}

/** Returns every PromQL expression in a dashboard, paired with its panel title. */
function expressions(name: string): readonly (readonly [title: string, expr: string])[] {
  const { panels } = JSON.parse(readFileSync(join(CHART, "files", name), "utf8")) as {
    panels: readonly { title: string; targets?: readonly { expr: string }[] }[];
  };
  return panels.flatMap(({ title, targets = [] }) => targets.map(({ expr }) => [title, expr] as const));
}

labTests(import.meta.filename, () => {
  const metricsByJob = new Map<string, ReadonlySet<string>>();
  const programs: Program[] = [];
  let directory = "";

  /** Scrapes a metrics port and returns the metric family names, without suffixes such as `_bucket`. */
  const scrapeMetricNames = async (port: number): Promise<ReadonlySet<string>> => {
    const lines = await waitFor(() => fetchMetricLines(port, "# TYPE "), { timeoutMs: 300_000 });
    return new Set(lines.map((line) => line.split(" ")[2] ?? ""));
  };

  before(async () => {
    // Constructing a LabNetwork brings up the loopback device of the test's network namespace.
    new LabNetwork();
    directory = tempDirectory();
    const [sync = 0, typha = 0, agent = 0, bgp = 0, manager = 0, uploads = 0] = await freePorts(6);
    const commonEnv = { LOGFILEPATH: "none", PROMETHEUSMETRICSENABLED: "true" };
    const env = (prefix: string, overrides: Readonly<Record<string, string>>): Record<string, string> =>
      Object.fromEntries(
        Object.entries({ ...commonEnv, ...overrides }).map(([name, value]) => [`${prefix}${name}`, value]),
      );
    programs.push(
      launchTypha({
        logFile: join(directory, "typha.log"),
        env: {
          DATASTORE_TYPE: "file",
          BULRUSH_DATASTORE_DIR: directory,
          // The API server address is unreachable. Replica discovery fails, but Typha still exports its metrics.
          KUBERNETES_SERVICE_HOST: "127.0.0.1",
          KUBERNETES_SERVICE_PORT: "1",
          ...env("TYPHA_", {
            SERVERPORT: String(sync),
            PROMETHEUSMETRICSPORT: String(typha),
            ADMINPORT: "0",
            CONNECTIONREBALANCINGMODE: "kubernetes",
          }),
        },
      }),
      launchManager({
        logFile: join(directory, "manager.log"),
        env: env("MANAGER_", {
          TYPHAADDR: "127.0.0.1:1",
          SERVERPORT: String(uploads),
          PROMETHEUSMETRICSPORT: String(manager),
          STATEDIR: tempDirectory(),
        }),
      }),
      launchAgent({
        logFile: join(directory, "agent.log"),
        // The Typha address is unreachable, but the agent serves metrics before it connects.
        env: env("FELIX_", { TYPHAADDR: "127.0.0.1:1", PROMETHEUSMETRICSPORT: String(agent), STATEDIR: directory }),
      }),
      Program.start({
        name: "bulrush-bgp",
        logFile: join(directory, "bgp.log"),
        env: {
          BULRUSH_BGP_DIR: tempDirectory(),
          ...env("FELIX_", { TYPHAADDR: "127.0.0.1:1", PROMETHEUSMETRICSPORT: String(bgp), STATEDIR: directory }),
        },
      }),
    );
    metricsByJob.set("bulrush-manager", await scrapeMetricNames(manager));
    metricsByJob.set("bulrush-bgp", await scrapeMetricNames(bgp));
    metricsByJob.set("calico-typha", await scrapeMetricNames(typha));
    metricsByJob.set("bulrush-agent", await scrapeMetricNames(agent));
  });
  after(async () => {
    await Promise.all(programs.map((program) => program.stop("SIGKILL")));
  });

  test("every Calico metric is either exported or documented as unsupported", () => {
    const page = readFileSync(join(REPOSITORY, "docs/reference/calico-compatibility.md"), "utf8");
    const section = /^## Unsupported metrics\n([^]*?)^## /m.exec(page)?.[1] ?? "";
    const firstCells = section.split("\n").map((line) => /^\| (`[^|]*) \|/.exec(line)?.[1] ?? "");
    const absent = firstCells.join();
    const served = new Set([...metricsByJob.values()].flatMap((names) => [...names]));
    for (const name of CALICO_METRICS)
      assert.equal(
        absent.includes(`\`${name}\``),
        !served.has(name),
        `${name} must be either exported or listed as unsupported in the docs, but not both`,
      );
  });

  /** Asserts that every metric in the expression is exported, by `job` if specified or else by any process. */
  const assertExported = (expr: string, context: string, job?: string): void => {
    const names = (expr.match(METRIC_NAME) ?? []).filter(
      (name) => !NON_METRIC_NAMES.has(name) && name !== SHADOW_METRIC,
    );
    for (const name of names) {
      const family = name.replace(/_(?:bucket|sum|count)$/, "");
      const exporters = [...metricsByJob]
        .filter(([, metrics]) => metrics.has(name) || metrics.has(family))
        .map(([exporter]) => exporter);
      assert.ok(exporters.length > 0, `${context}: ${name} is not exported`);
      if (job !== undefined) assert.ok(exporters.includes(job), `${context}: ${name} is not a metric of ${job}`);
    }
  };

  test("dashboards query only exported metrics", () => {
    for (const [name, job] of [
      ["calico-typha.json", "calico-typha"],
      ["calico-felix.json", "bulrush-agent"],
    ] as const) {
      const all = expressions(name);
      assert.ok(all.length > 20, name);
      for (const [title, expr] of all) assertExported(expr, title, job);
    }
  });

  test("alerts query only exported metrics and have a summary and a severity", () => {
    const all = alerts();
    assert.ok(all.length > 15);
    assert.equal(new Set(all.map(({ alert }) => alert)).size, all.length);
    for (const { alert, expr, annotations, labels } of all) {
      assertExported(expr, alert);
      assert.ok(annotations["summary"], alert);
      assert.match(labels["severity"] ?? "", /^(?:critical|warning|info)$/, alert);
      for (const [, job = ""] of expr.matchAll(/job="([^"]+)"/g)) assert.ok(metricsByJob.has(job), `${alert}: ${job}`);
    }
  });

  test("label values that alerts select exist in the source code", () => {
    const source = (path: string): string => readFileSync(join(REPOSITORY, "packages", path), "utf8");
    const text = alerts()
      .map(({ expr }) => expr)
      .join("\n");
    for (const [, code = ""] of text.matchAll(/code="([^"]+)"/g))
      assert.ok(
        source("typha/src/server/sync-server.ts").includes(`"${code}"`) ||
          source("typha/src/server/sync-endpoint.ts").includes(`"${code}"`),
        code,
      );
    for (const [, result = ""] of text.matchAll(/result="([^"]+)"/g))
      assert.ok(source("typha/src/server/tls-reloader.ts").includes(`"${result}"`), result);
  });
});
