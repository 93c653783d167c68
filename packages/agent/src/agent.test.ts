import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy, Update, WorkloadEndpoint } from "@bulrush/model";
import type { ToDataplane } from "@bulrush/proto";
import { tempDirectory } from "@bulrush/testkit";
import { EXIT_RESTART } from "./config/settings-reloader.ts";
import { type AgentRig, agentRig, readyFlag, setting, update } from "./testing/agent-rig.ts";

function pod(hostname: string, name: string, address: string): Update {
  const value: WorkloadEndpoint = {
    state: "active",
    name: `cali${name}`,
    profile_ids: [],
    ipv4_nets: [`${address}/32`],
    ipv6_nets: [],
    labels: new Map([["app", name]]),
  };
  return update(
    { type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" },
    value,
  );
}

function policy(selector: string): Update {
  const value: Policy = {
    tier: "default",
    order: 1,
    selector,
    inbound_rules: [{ action: "allow", src_selector: "app == 'web'" }],
    outbound_rules: [],
    types: ["ingress"],
  };
  return update({ type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "p" }, value);
}

const names = (messages: readonly ToDataplane[]): string[] => messages.map(({ msg }) => msg);
const row = (rig: AgentRig, name: string): string =>
  rig.health
    .summary()
    .text.split("\n")
    .find((line) => line.startsWith(name)) ?? "";

test("starts the dataplane with the merged settings, then sends the local policy in dependency order", async () => {
  const rig = agentRig({ FELIX_LOGPREFIX: "env" });
  await rig.source.onStatusUpdated("resync");
  await rig.source.onUpdates([pod("h", "db", "10.0.0.1")]);
  assert.equal(rig.dataplane.starts.length, 0);
  await rig.sync([
    readyFlag(),
    pod("other", "web", "10.0.0.2"),
    policy("app == 'db'"),
    setting("LogPrefix", "store"),
    setting("VXLANPort", "1"),
  ]);
  assert.deepEqual(
    rig.dataplane.starts.map((config) => [config.VXLANPort, config.LogPrefix, config.FelixHostname]),
    [[1, "env", "h"]],
  );
  const sent = names(rig.dataplane.sent);
  assert.ok(!sent.includes("ConfigUpdate"));
  assert.ok(sent.indexOf("IPSetUpdate") < sent.indexOf("ActivePolicyUpdate"));
  assert.ok(sent.indexOf("ActivePolicyUpdate") < sent.indexOf("WorkloadEndpointUpdate"));
  assert.equal(sent.filter((msg) => msg === "WorkloadEndpointUpdate").length, 1);
  assert.deepEqual(rig.dataplane.sent.find((message) => message.msg === "IPSetUpdate")?.members, ["10.0.0.2/32"]);
  assert.deepEqual(rig.requests, []);
});

test("sends an update to the dataplane and acknowledges it to the source", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), pod("h", "db", "10.0.0.1"), policy("app == 'db'")]);
  await rig.source.onSequence(4);
  await rig.clock.advance(100);
  rig.dataplane.sent.length = 0;
  await rig.source.onUpdates([pod("other", "web", "10.0.0.2")]);
  await rig.source.onSequence(5);
  // The dataplane receives a sequence number only after the messages that precede it, so let the queued send finish.
  await rig.clock.advance(0);
  assert.deepEqual(names(rig.dataplane.sent), ["IPSetDeltaUpdate", "AddressNotices"]);
  assert.deepEqual(rig.dataplane.marks, [4, 5]);
  rig.dataplane.events?.onApplied?.(5);
  assert.deepEqual(rig.acks, [5]);
});

test("logs an invalid update, enforces its fallback and lists the policy as rejected", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), pod("h", "db", "10.0.0.1"), policy("app == 'db'")]);
  await rig.clock.advance(100);
  rig.dataplane.sent.length = 0;
  await rig.source.onUpdates([policy("app == ")]);
  await rig.clock.advance(100);
  assert.ok(rig.dataplane.sent.some(({ msg }) => msg === "ActivePolicyUpdate"));
  const warning = rig.logger.records.find(({ message }) => message === "Invalid update");
  assert.deepEqual(
    [warning?.fields["path"], warning?.fields["outcome"]],
    ["/calico/v1/policy/GlobalNetworkPolicy//p", "fallback"],
  );
  assert.match(await rig.metrics.text(), /^bulrush_agent_invalid_updates 1$/m);
  assert.partialDeepStrictEqual(rig.agent.rejected.list(), [{ kind: "GlobalNetworkPolicy", name: "p" }]);
  await rig.source.onUpdates([policy("app == "), policy("app == 'db'")]);
  assert.deepEqual(rig.agent.rejected.list(), []);
});

test("names a policy that failed closed in the log and a metric until it is deleted", async () => {
  const rig = agentRig();
  const key = { type: "Policy", kind: "NetworkPolicy", namespace: "shop", name: "wide" } as const;
  // Each selector is valid, but together they are too long.
  const half = `a == '${"b".repeat(600_000)}'`;
  const rule = { action: "allow", src_selector: half, "!src_selector": half } as const;
  const value: Policy = { tier: "default", selector: "all()", inbound_rules: [rule], outbound_rules: [] };
  await rig.sync([readyFlag(), pod("h", "db", "10.0.0.1"), update(key, value)]);
  await rig.clock.advance(100);
  const warnings = rig.logger.records.filter(({ message }) => message === "Policy failed closed");
  assert.deepEqual(
    warnings.map(({ fields }) => fields["policy"]),
    ["NetworkPolicy shop/wide"],
  );
  const series = /^bulrush_agent_rejected_policies\{kind="NetworkPolicy",namespace="shop",name="wide"\} 1$/m;
  assert.match(await rig.metrics.text(), series);
  await rig.source.onUpdates([update(key, undefined)]);
  await rig.clock.advance(100);
  assert.doesNotMatch(await rig.metrics.text(), series);
});

test("reloads process settings in place and ignores settings that have no effect", async () => {
  const severities: string[] = [];
  const rig = agentRig({ FELIX_LOGPREFIX: "env" }, undefined, {
    listeners: [{ onSettings: (values) => void severities.push(values.LogSeverityScreen) }],
  });
  await rig.sync([readyFlag(), setting("VXLANPort", "1")]);
  for (const change of [
    setting("LogPrefix", "hidden by the environment"),
    setting("UsageReportingEnabled", "true"),
    setting("ClusterGUID", "x"),
    setting("HealthTimeoutOverrides", "CalculationGraph=60,InternalDataplaneMainLoop=2m1s"),
    setting("LogSeverityScreen", "debug"),
  ]) {
    await rig.source.onUpdates([change]);
    await rig.clock.advance(100);
  }
  assert.deepEqual([rig.requests, rig.dataplane.starts.length], [[], 1]);
  assert.deepEqual(severities, ["INFO", "INFO", "DEBUG"]);
  assert.match(row(rig, "CalculationGraph"), / 60s /);
  assert.match(row(rig, "InternalDataplaneMainLoop"), / 121s /);
});

test("disables a health timeout that is overridden with zero", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), setting("HealthTimeoutOverrides", "CalculationGraph=0s")]);
  assert.equal(rig.health.rows().find(({ name }) => name === "CalculationGraph")?.timeoutMs, 0);
});

test("acknowledges a change of settings only once a dataplane has them", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), setting("VXLANPort", "1")]);
  await rig.clock.advance(100);
  rig.dataplane.startError = new Error("not yet");
  await rig.source.onUpdates([setting("VXLANPort", "2")]);
  await rig.source.onSequence(8);
  await rig.clock.advance(100);
  assert.deepEqual(rig.dataplane.marks, []);
  rig.dataplane.startError = undefined;
  await rig.clock.advance(30_000);
  assert.deepEqual(rig.dataplane.marks, [8]);
});

test("replaces the dataplane and replays its state when a dataplane setting changes", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), setting("VXLANPort", "1"), pod("h", "db", "10.0.0.1"), policy("app == 'db'")]);
  await rig.source.onSequence(7);
  await rig.clock.advance(100);
  const before = names(rig.dataplane.sent);
  rig.dataplane.sent.length = 0;
  rig.dataplane.marks.length = 0;
  await rig.source.onUpdates([setting("VXLANPort", "2")]);
  await rig.clock.advance(100);
  assert.deepEqual(
    rig.dataplane.starts.map((settings) => settings.VXLANPort),
    [1, 2],
  );
  assert.deepEqual(names(rig.dataplane.sent).toSorted(), before.toSorted());
  assert.equal(names(rig.dataplane.sent).at(-1), "InSync");
  assert.deepEqual([rig.dataplane.marks, rig.requests], [[7], []]);
});

test("exits with 129 when a graph setting changes and there is no saved state", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag()]);
  await rig.source.onUpdates([setting("RouteSource", "WorkloadIPs")]);
  await rig.clock.advance(100);
  assert.deepEqual(rig.requests, [{ reason: "config changed", exitCode: EXIT_RESTART }]);
});

test("logs each invalid setting value once and keeps running", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), setting("VXLANPort", "4789")]);
  for (const text of ["many", "many", "lots"]) {
    await rig.source.onUpdates([setting("VXLANPort", text)]);
    await rig.clock.advance(100);
  }
  assert.deepEqual(rig.requests, []);
  const warnings = rig.logger.records.filter(
    ({ message, fields }) => message === "Ignoring setting" && fields["name"] === "VXLANPort",
  );
  assert.deepEqual(
    warnings.map(({ fields }) => /"(\w+)"/.exec(String(fields["message"]))?.[1]),
    ["many", "lots"],
  );
});

test("exits with 129 when an IP pool changes the encapsulation and there is no saved state", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag()]);
  const cidr = "10.0.0.0/16";
  const value = {
    cidr,
    ipip: "",
    ipip_mode: "",
    vxlan_mode: "always",
    masquerade: true,
    ipam: true,
    disabled: false,
    disableBGPExport: false,
    assignment_mode: "Automatic",
    allowed_uses: [],
  } as const;
  await rig.source.onUpdates([update({ type: "IPPool", cidr }, value)]);
  await rig.clock.advance(100);
  assert.deepEqual(rig.requests, [{ reason: "encapsulation changed", exitCode: EXIT_RESTART }]);
});

test("waits for an unready datastore at startup, and exits with 1 if it becomes unready later", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(false)]);
  assert.equal(rig.dataplane.starts.length, 0);
  assert.match(row(rig, "CalculationGraph"), /NOT READY +the datastore is not ready/);
  await rig.source.onUpdates([readyFlag()]);
  assert.equal(rig.dataplane.starts.length, 1);
  await rig.clock.advance(100);
  await rig.source.onUpdates([readyFlag(false)]);
  await rig.clock.advance(100);
  assert.deepEqual(rig.requests, [{ reason: "datastore not ready", exitCode: 1 }]);
});

test("explains in the readiness report why the agent is not ready", async () => {
  const rig = agentRig();
  rig.report = { connected: false, detail: "not connected to Typha, retrying: connection refused" };
  await rig.clock.advance(10_000);
  assert.match(
    row(rig, "CalculationGraph"),
    /live +NOT READY +waiting for the datastore to be in sync, 0 keys so far, not connected to Typha, retrying: connection refused/,
  );
  assert.match(row(rig, "InternalDataplaneMainLoop"), /live +NOT READY +not started: waiting for the datastore/);
  rig.report = { connected: true, detail: "connected to typha-1" };
  await rig.sync([readyFlag()]);
  rig.dataplane.status("programming", "writing 3 chains");
  assert.match(row(rig, "InternalDataplaneMainLoop"), /NOT READY +writing 3 chains/);
  rig.dataplane.status("in-sync", "all applied");
  assert.equal(rig.health.summary().ready, true);
  assert.match(row(rig, "CalculationGraph"), /ready +in-sync, connected to typha-1/);
});

test("stays ready and leaves the dataplane unchanged when the source disconnects", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), pod("h", "db", "10.0.0.1")]);
  rig.dataplane.status("in-sync", "all applied");
  rig.dataplane.sent.length = 0;
  rig.report = { connected: false, detail: "not connected to Typha, retrying" };
  await rig.clock.advance(3600_000);
  assert.deepEqual([rig.health.summary().live, rig.health.summary().ready], [true, true]);
  assert.deepEqual([rig.dataplane.sent, rig.requests], [[], []]);
  assert.match(await rig.metrics.text(), /^bulrush_source_connected 0$/m);
});

test("fails liveness when the dataplane hangs for longer than the watchdog timeout", async () => {
  const rig = agentRig({ FELIX_DATAPLANEWATCHDOGTIMEOUT: "30" });
  await rig.sync([readyFlag()]);
  rig.dataplane.status("in-sync", "all applied");
  await rig.clock.advance(60_000);
  assert.equal(rig.health.summary().live, true);
  rig.dataplane.hangs = true;
  await rig.clock.advance(30_000);
  assert.equal(rig.health.summary().live, true);
  await rig.clock.advance(10_001);
  assert.equal(rig.health.summary().live, false);
});

for (const [title, millicores, isLive] of [
  ["stays live while a starved dataplane works", 50, true],
  ["fails liveness when the dataplane spins", 1000, false],
] as const)
  test(`${title} for five minutes`, async () => {
    const rig = agentRig();
    await rig.sync([readyFlag()]);
    rig.dataplane.hangs = true;
    for (let seconds = 0; seconds < 300; seconds += 10) {
      rig.dataplane.cpuTimeMs += 10 * millicores;
      await rig.clock.advance(10_000);
    }
    assert.equal(rig.health.summary().live, isLive);
  });

test("retries when the dataplane fails to start", async () => {
  const rig = agentRig();
  rig.dataplane.startError = new Error("Open netlink socket: EPERM");
  const syncing = rig.sync([readyFlag()]);
  await rig.clock.advance(5000);
  assert.ok(rig.dataplane.starts.length >= 2);
  assert.match(row(rig, "CalculationGraph"), /the dataplane failed to start/);
  rig.dataplane.startError = undefined;
  await rig.clock.advance(30_000);
  await syncing;
  assert.ok(names(rig.dataplane.sent).includes("InSync"));
});

test("exits with 1 on a fatal dataplane error", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag()]);
  rig.dataplane.events?.onFatal?.(new Error("bug"));
  assert.deepEqual(rig.requests, [{ reason: "dataplane failed", exitCode: 1 }]);
});

test("stop() stops the source and the dataplane and sends nothing", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), pod("h", "db", "10.0.0.1")]);
  rig.dataplane.sent.length = 0;
  await rig.agent.stop();
  assert.deepEqual([rig.sourceStopped, rig.dataplane.stopped, rig.dataplane.sent], [true, true, []]);
  assert.equal(rig.health.summary().text, "");
});

test("exports metrics under Calico's names", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), pod("h", "db", "10.0.0.1"), policy("all()")]);
  rig.dataplane.status("in-sync", "ok", {
    nftTransactions: 2,
    chains: { ip: 5, ip6: 6 },
    drift: { chain: 1, set: 0, map: 0, route: 0, neighbor: 0, device: 0, sysctl: 0 },
  });
  const page = await rig.metrics.text();
  for (const line of [
    'felix_host{host="h"} 1',
    "felix_resync_state 3",
    "felix_resyncs_started 1",
    'felix_calc_graph_updates_processed{type="WorkloadEndpoint"} 1',
    "felix_calc_graph_update_time_seconds_count 1",
    "felix_cluster_num_workload_endpoints 1",
    "felix_cluster_num_policies 1",
    "felix_nft_calls 2",
    'felix_nft_chains{ip_version="4"} 5',
    'felix_nft_chains{ip_version="6"} 6',
    'bulrush_dataplane_drift_total{kind="chain"} 1',
    "bulrush_source_connected 1",
    "bulrush_state_saved 0",
    "felix_active_local_endpoints 1",
    "felix_active_local_policies 1",
    "felix_active_local_selectors 1",
    'felix_ipsets_calico{ip_version="inet"} 0',
    'felix_route_table_num_routes{table="IPv4:254"} 0',
    "felix_log_errors 0",
    'felix_int_dataplane_messages{type="WorkloadEndpointUpdate"} 1',
    'felix_int_dataplane_messages{type="InSync"} 1',
  ])
    assert.ok(page.split("\n").includes(line), line);
});

test("an invalid critical setting keeps a new agent from starting until it is corrected", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), setting("InterfacePrefix", "eni,veth*")]);
  assert.equal(rig.dataplane.starts.length, 0);
  assert.match(row(rig, "CalculationGraph"), /NOT READY +invalid settings: InterfacePrefix of FelixConfiguration/);
  await rig.source.onUpdates([setting("InterfacePrefix", "eni,veth")]);
  assert.deepEqual(rig.dataplane.starts[0]?.InterfacePrefix, ["eni", "veth"]);
});

for (const env of [{}, { FELIX_INTERFACEPREFIX: "eni+" }]) {
  test(`the last good setting survives a restart with the environment ${JSON.stringify(env)}`, async () => {
    const stateDirectory = tempDirectory();
    for (const [prefix, variables] of [
      ["eni", {}],
      ["eni,veth*", env],
      ["eni,veth*", env],
    ] as const) {
      const rig = agentRig(variables, undefined, { stateDirectory });
      await rig.started;
      await rig.sync([readyFlag(), setting("InterfacePrefix", prefix)]);
      await rig.agent.stop();
      assert.deepEqual(
        rig.dataplane.starts.map((config) => config.InterfacePrefix),
        [["eni"]],
      );
    }
  });
}

for (const spoofing of ["Disabled", "Any"]) {
  test(`handles a workload that requests spoofed addresses with WorkloadSourceSpoofing=${spoofing}`, async () => {
    const rig = agentRig({ FELIX_WORKLOADSOURCESPOOFING: spoofing });
    const { key, value } = pod("h", "db", "10.0.0.1");
    await rig.sync([
      readyFlag(),
      update(key, { ...(value as WorkloadEndpoint), allow_spoofed_source_ips: ["8.8.8.8/32"] }),
    ]);
    await rig.clock.advance(100);
    assert.equal(
      rig.dataplane.sent.some(({ msg }) => msg === "WorkloadEndpointUpdate"),
      spoofing === "Any",
    );
  });
}
