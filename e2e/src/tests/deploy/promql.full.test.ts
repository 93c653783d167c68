/** Evaluates the condition of every alert and the query of every panel with promtool. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { parse } from "yaml";
import { prometheusBinaries } from "../../harness/real-cluster/tools.ts";
import { CHART } from "./chart.ts";

const RULES = join(CHART, "files/alerts.yaml");

async function promtoolTest(tests: object[], ruleFiles: string[] = []): Promise<void> {
  const file = join(tempDirectory(), "test.json");
  writeFileSync(file, JSON.stringify({ rule_files: ruleFiles, evaluation_interval: "10m", tests }));
  await execa((await prometheusBinaries()).promtool, ["test", "rules", file]);
}

/** Series and their values, with one sample a minute. "0+60" grows by 1 per second. */
type Input = Record<string, string | number>;
const inputSeries = (input: Input) =>
  Object.entries(input).map(([series, values]) => ({ series, values: `${values}x70` }));

const READY = { bulrush_typha_ready: 1 };
const problem = (reason: string) => `bulrush_typha_node_agent_problem{node="n",reason="${reason}"}`;
const protection = (kind: string) => `bulrush_agent_protection_problems{kind="${kind}"}`;
const rejected = (code: string) => `bulrush_typha_connections_rejected{code="${code}"}`;
const EXPIRY = "bulrush_typha_certificate_expiry_timestamp_seconds";
const PROPAGATION = "bulrush_typha_propagation_seconds_bucket";

/** The severity, a series, its values that fire and that do not, and other series. */
const CONDITIONS: Record<string, [string, string, string | number, string | number, Input?]> = {
  TyphaDown: ["critical", "bulrush_typha_ready", 0, 1, { bulrush_typha_kind_in_sync: 1 }],
  TyphaDatastoreUnreachable: ["critical", "bulrush_typha_datastore_current", 0, 1],
  TyphaNotReady: ["warning", 'bulrush_typha_ready{instance="b"}', 0, 1, READY],
  AgentMissing: ["critical", problem("missing"), 1, "_", READY],
  AgentLagging: ["critical", problem("lagging"), 1, "_", READY],
  AgentNotStarted: ["warning", problem("new"), 1, "_", READY],
  AgentsUnknown: ["warning", 'bulrush_typha_agents{state="unknown"}', 1, 0, READY],
  TyphaResourceKindDegraded: ["warning", "bulrush_typha_kind_degraded_since_timestamp_seconds", 0, 3500],
  TyphaInvalidObjects: ["warning", "bulrush_typha_invalid_objects", 1, 0],
  AddressConflict: ["warning", "bulrush_typha_address_conflicts", 1, 0],
  TyphaCertificateExpiringSoon: ["warning", EXPIRY, 13 * 86_400, 15 * 86_400],
  TyphaCertificateExpiryImminent: ["critical", EXPIRY, 86_400, 0],
  TyphaCertificateReloadFailed: ["warning", 'bulrush_typha_certificate_reloads{result="refused"}', "0+1", 1],
  TyphaOverLimitWithoutCapacity: ["warning", "bulrush_typha_over_limit_without_capacity", 1, 0],
  TyphaRebalancingLoop: ["warning", "bulrush_typha_shed_reconnected", 6, 5],
  TyphaConnectionLimitReached: ["warning", rejected("too-many-connections"), "0+1", 1],
  TyphaClientAuthenticationFailed: ["warning", rejected("identity"), "0+1", 1],
  TyphaDiscoveryFailed: ["warning", "bulrush_typha_ready_servers", -1, 2],
  TyphaHighPingLatency: ["warning", 'typha_ping_latency{quantile="0.99"}', 2, 0.5],
  TyphaUpdateBatchesFull: ["info", 'typha_breadcrumb_size{quantile="0.99"}', 100, 50],
  PolicyPropagationSlow: [
    "warning",
    `${PROPAGATION}{syncer="felix",le="1"}`,
    0,
    "0+60",
    { [`${PROPAGATION}{syncer="felix",le="10"}`]: "0+60", [`${PROPAGATION}{syncer="felix",le="+Inf"}`]: "0+60" },
  ],
  DuplicateNodeName: ["warning", "bulrush_typha_duplicate_clients", 1, 0],
  PodsUnprotected: ["critical", protection("UnprotectedPod"), 1, 0],
  PodsBlocked: ["warning", 'bulrush_agent_pod_notices{kind="BlockedPod"}', 1, 0],
  AddressRefused: ["warning", 'bulrush_agent_pod_notices{kind="AddressRefused"}', 1, 0],
  TunnelUnavailable: ["critical", protection("TunnelUnavailable"), 1, 0],
  PodForwardingBlocked: ["critical", protection("ForwardingBlocked"), 1, 0],
  AgentProtectionProblem: ["critical", protection("LeftoverRules"), 1, 0],
  AgentDisconnected: ["info", "bulrush_source_connected", 0, 1],
  AgentNotInSync: ["info", "felix_resync_state", 2, 3],
  AgentDataplaneFailures: ["critical", "felix_int_dataplane_failures", "0+1", "0x52 20"],
  AgentStateNotSaved: ["warning", "bulrush_state_failed", 1, 0, { bulrush_state_saved: 0 }],
  AgentDriftDetected: ["info", "bulrush_dataplane_drift_total", "0+1", 1],
  AgentInvalidUpdates: ["info", "bulrush_agent_invalid_updates", "0+1", 1],
  AgentHighMemoryUsage: ["warning", "process_resident_memory_bytes", 2e9, 1e9, { felix_resync_state: 3 }],
  ManagerDown: ["warning", "bulrush_manager_problems", "_", 0],
  ManagerDegraded: ["warning", "bulrush_manager_problems", 1, 0],
  BGPSessionDown: ["warning", "bulrush_bgp_session_up", 0, 1],
  BGPDaemonDown: ["critical", "bulrush_bgp_bird_up", 0, 1],
  BGPConfigurationNotApplied: ["warning", "bulrush_bgp_problems", 1, 0],
};

test("every alert fires with its severity under its condition, and not otherwise", async () => {
  const { groups } = parse(readFileSync(RULES, "utf8")) as { groups: { rules: { alert: string }[] }[] };
  assert.deepEqual(
    Object.keys(CONDITIONS),
    groups.flatMap(({ rules }) => rules.map(({ alert }) => alert)),
  );
  const tests = Object.entries(CONDITIONS).flatMap(([name, [severity, series, firing, quiet, others]]) =>
    [firing, quiet].map((values) => ({
      name,
      interval: "1m",
      input_series: inputSeries({ [series]: values, ...others }),
      promql_expr_test: [
        {
          expr: `count by (severity) (ALERTS{alertname="${name}",alertstate="firing"})`,
          eval_time: "60m",
          exp_samples: values === firing ? [{ labels: `{severity="${severity}"}`, value: 1 }] : [],
        },
      ],
    })),
  );
  await promtoolTest(tests, [RULES]);
});

/** Returns the same series for three instances. */
const onThree = (name: string, labels: string, values: string | number): Input =>
  Object.fromEntries(["a", "b", "c"].map((instance) => [`${name}{instance="${instance}",${labels}}`, values]));

/** The input of each panel that does more than show a gauge or a rate per instance, and the sum of its lines. */
const AGGREGATES: Record<string, [Input, number]> = {
  "Agents by sync state": [onThree("felix_resync_state", 'job="bulrush-agent"', 3), 3],
  "Disconnected agents": [
    { ...onThree("bulrush_source_connected", "", 0), 'up{job="bulrush-agent"}': 0, 'up{job="other"}': 0 },
    4,
  ],
  "Agents by state": [onThree("bulrush_typha_agents", 'state="missing"', 2), 2],
  "Degraded resource kinds": [onThree("bulrush_typha_kind_degraded_since_timestamp_seconds", 'kind="Pod"', 9), 1],
  "Propagation latency, p99": [
    {
      ...onThree(PROPAGATION, 'syncer="felix",le="100"', "0+60"),
      ...onThree(PROPAGATION, 'syncer="felix",le="+Inf"', "0+60"),
    },
    99,
  ],
};

/** Three instances each have a gauge of 5, or a counter that grows by 1 per second. */
function plainCase(title: string, expr: string, job: string): [Input, number] {
  const [name = ""] = /\b(?:typha|felix|bulrush|process|nodejs)_\w+/.exec(expr) ?? [];
  const labels = `job="${job}",quantile="0.99"`;
  if (expr.includes("rate(")) return [onThree(name, labels, "0+60"), 3];
  // Every agent counts the same objects.
  return [onThree(name, labels, 5), title === "Hosts, endpoints, policies" ? 5 : 15];
}

for (const [file, job] of [
  ["calico-typha.json", "calico-typha"],
  ["calico-felix.json", "bulrush-agent"],
] as const)
  test(`every panel of ${file} shows the right value for three instances`, async () => {
    const { panels } = JSON.parse(readFileSync(join(CHART, "files", file), "utf8")) as {
      panels: { title: string; targets?: { expr: string }[] }[];
    };
    const tests = panels.flatMap(({ title, targets = [] }) =>
      targets.map(({ expr }) => {
        const [input, value] = AGGREGATES[title] ?? plainCase(title, expr, job);
        const query = expr.replaceAll("$instance", ".*").replaceAll("$__rate_interval", "4m");
        const check = { expr: `round(sum(${query}))`, eval_time: "10m", exp_samples: [{ labels: "{}", value }] };
        return { name: title, interval: "1m", input_series: inputSeries(input), promql_expr_test: [check] };
      }),
    );
    await promtoolTest(tests);
  });
