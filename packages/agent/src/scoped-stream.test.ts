import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Policy, Update } from "@bulrush/model";
import type { Sandbox } from "@bulrush/proto";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { type AgentRig, agentRig, readyFlag, update } from "./testing/agent-rig.ts";

const root = tempDirectory();
const scope = (...namespaces: string[]): Update => update({ type: "Scope" }, { namespaces });
const labels = (app: string): Map<string, string> =>
  new Map(Object.entries({ app, "projectcalico.org/namespace": "shop", "projectcalico.org/orchestrator": "k8s" }));
const pod = (hostname: string, app: string, address: string): Update =>
  update(
    { type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload: `shop/${app}`, endpoint: "eth0" },
    {
      state: "active",
      name: `cali${app}`,
      profile_ids: [],
      ipv4_nets: [`${address}/32`],
      ipv6_nets: [],
      labels: labels(app),
    },
  );
const group = (app: string, address: string, spoofs = false): Update =>
  update(
    { type: "PeerGroup", name: app },
    { labels: labels(app), profile_ids: [], nets: [`${address}/32`], hosts: ["other"], spoofs },
  );
const POLICY: Policy = {
  namespace: "shop",
  tier: "default",
  selector: "app == 'db'",
  types: ["ingress"],
  inbound_rules: [{ action: "allow", src_selector: "app == 'web'" }],
  outbound_rules: [],
};
const LOCAL = [
  readyFlag(),
  update({ type: "Policy", kind: "KubernetesNetworkPolicy", namespace: "shop", name: "db" }, POLICY),
  pod("h", "db", "10.0.0.1"),
];
const releases = ({ dataplane }: AgentRig): unknown[] =>
  dataplane.sent.flatMap((each) => (each.msg === "AddressesReleased" ? [[each.addresses, each.reassigned]] : []));

async function synced(updates: readonly Update[], env = {}): Promise<AgentRig> {
  const rig = agentRig(env);
  await rig.sync([...LOCAL, ...updates]);
  await rig.clock.advance(100);
  return rig;
}

/** Returns a starting agent whose previous run saved `updates`. */
async function restarted(updates: readonly Update[]): Promise<AgentRig> {
  const options = { stateDirectory: mkdtempSync(join(root, "d")) };
  const first = agentRig({}, undefined, options);
  await first.started;
  await first.sync([...LOCAL, ...updates]);
  await first.agent.stop();
  return agentRig({}, undefined, options);
}

test("asks for the saved namespaces until sandboxes are known, and then for those of all static pods", async () => {
  const sandbox = (workload: string, uid: string): Sandbox => ({
    workload,
    uid,
    interface: uid,
    mac: "",
    addresses: [],
    isMirrorPodDue: false,
  });
  const rig = await restarted([scope("gone", "kept")]);
  await rig.started;
  const sandboxes = [sandbox("added/a", "a".repeat(32)), sandbox("kept/b", "b".repeat(32)), sandbox("shop/c", "1-2")];
  rig.agent.setSandboxes(sandboxes);
  rig.agent.setSandboxes(sandboxes.slice(0, 2));
  assert.deepEqual(rig.staticNamespaces, [
    ["gone", "kept"],
    ["kept", "added"],
  ]);
  await rig.agent.stop();
});

test("passes address notices to the dataplane, including those from before the graph existed", async () => {
  const rig = agentRig();
  await rig.source.onAddressNotices?.([{ address: "10.0.1.1", isOwned: false, releasedBy: "other" }]);
  await rig.source.onAddressNotices?.([{ address: "10.0.1.1", isOwned: true }]);
  await rig.sync([...LOCAL, scope()]);
  await rig.source.onAddressNotices?.([{ address: "10.0.1.2", isOwned: false, releasedBy: "other" }]);
  await rig.clock.advance(100);
  assert.deepEqual(
    rig.dataplane.sent.filter(({ msg }) => msg === "AddressNotices"),
    [
      { msg: "AddressNotices", owned: ["10.0.1.1"], vacant: [] },
      { msg: "AddressNotices", owned: [], vacant: ["10.0.1.2"] },
    ],
  );
});

test("releases only local addresses when a scoped stream replaces the saved full stream", async () => {
  const pods = [pod("other", "web", "10.0.1.1"), pod("h", "job", "10.0.0.2")];
  const rig = await restarted(pods);
  await rig.started;
  await rig.sync([scope(), ...pods.map(({ key }) => update(key, undefined))]);
  await rig.clock.advance(100);
  assert.deepEqual(releases(rig), [[["10.0.0.2"], []]]);
  await rig.agent.stop();
});

test("admits a peer group that spoofs only with WorkloadSourceSpoofing=Any", async () => {
  for (const [setting, expected] of Object.entries({ Disabled: [], Any: ["10.0.1.1/32"] })) {
    const rig = await synced([scope(), group("web", "10.0.1.1", true)], { FELIX_WORKLOADSOURCESPOOFING: setting });
    const sets = [...(rig.agent.dataplane?.state.ipSets.values() ?? [])];
    assert.deepEqual(
      sets.map(({ members }) => [...members]),
      [expected],
    );
  }
});

test("explain does not take absence from the scope for absence from the cluster", async () => {
  const [full, scoped] = [await synced([]), await synced([scope(), group("guest", "10.0.1.2")])];
  const explain = ({ agent }: AgentRig, from: string, to: string): string =>
    JSON.stringify(agent.explain({ from, to, protocol: "tcp", port: "80" }));
  assert.match(explain(full, "10.0.1.9", "shop/db"), /10.0.1.9 is not a pod/);
  assert.match(explain(scoped, "10.0.1.9", "shop/db"), /no labels for 10.0.1.9 \(use --live\).*if the peer is a pod/);
  assert.match(explain(scoped, "10.0.1.2", "shop/db"), /pod 10.0.1.2 \(namespace shop\) has app=guest.*\{app: guest\}/);
  assert.match(explain(full, "shop/db", "service:ops/api"), /Unknown service/);
  for (const to of ["service:ops/api", "api.ops.svc.cluster.local"])
    assert.match(explain(scoped, "shop/db", to), /"problem":"Cannot look up .* use --live/);
  const doubted = (rig: AgentRig): string[] =>
    ["10.96.0.7", "api.ops", "example.com.", "10.0.1.2", "10.0.0.1"].filter((to) =>
      explain(rig, "shop/db", to).includes("does not go to a Service"),
    );
  assert.deepEqual([doubted(full), doubted(scoped)], [[], ["10.96.0.7", "api.ops"]]);
});

const NO_POLICY = update({ type: "Scope" }, { namespaces: [], clusterHasNoPolicy: true });
const unknownPodUpdates = ({ dataplane }: AgentRig): boolean[] =>
  dataplane.sent.flatMap((message) => (message.msg === "UnknownPodsUpdate" ? message.areAllowed : []));

test("allows unknown pods only while Typha says that the cluster has no policy", async () => {
  const rig = await synced([scope()]);
  assert.deepEqual(unknownPodUpdates(rig), []);
  for (const next of [NO_POLICY, scope(), NO_POLICY, update({ type: "Scope" }, undefined)]) {
    await rig.source.onUpdates([next]);
    await rig.clock.advance(100);
  }
  assert.deepEqual(unknownPodUpdates(rig), [true, false, true, false]);
  await rig.agent.stop();
});

test("never allows unknown pods with AlwaysFailClosed", async () => {
  const rig = await synced([NO_POLICY], { FELIX_ALWAYSFAILCLOSED: "true" });
  assert.ok(rig.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.deepEqual(unknownPodUpdates(rig), []);
  await rig.agent.stop();
});

test("remembers that the cluster has no policy when it restarts without Typha", async () => {
  const rig = await restarted([NO_POLICY]);
  await waitFor("the saved state is in use", async () => {
    await rig.clock.advance(10_000);
    assert.deepEqual(unknownPodUpdates(rig), [true]);
  });
  await rig.agent.stop();
});

test("without a scope, reports the addresses that remote pods gained while the agent was down", async () => {
  const known = pod("other", "web", "10.0.1.1");
  const rig = await restarted([known]);
  await rig.started;
  await rig.sync([known, pod("other", "heir", "10.0.1.2")]);
  await rig.clock.advance(100);
  assert.deepEqual(
    rig.dataplane.sent.filter(({ msg }) => msg === "AddressNotices"),
    [{ msg: "AddressNotices", owned: ["10.0.1.2"], vacant: [] }],
  );
  await rig.agent.stop();
});
