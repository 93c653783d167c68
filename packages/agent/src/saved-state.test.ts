import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CodedError } from "@bulrush/base";
import type { Policy, Update } from "@bulrush/model";
import type { ToDataplane } from "@bulrush/proto";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { EXIT_RESTART } from "./config/settings-reloader.ts";
import { type AgentRig, agentRig, readyFlag, setting, update } from "./testing/agent-rig.ts";

const root = tempDirectory();

const newDirectory = (): string => mkdtempSync(join(root, "d"));

const pod = (name: string, address = "10.0.0.1"): Update =>
  update(
    { type: "WorkloadEndpoint", hostname: "h", orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" },
    {
      state: "active",
      name: `cali${name}`,
      profile_ids: [],
      ipv4_nets: [`${address}/32`],
      ipv6_nets: [],
      labels: new Map([["app", name]]),
    },
  );
function vxlanPool(): Update {
  const cidr = "10.0.0.0/16";
  return update(
    { type: "IPPool", cidr },
    {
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
    },
  );
}
const deletionOf = (original: Update): Update => ({ ...original, value: undefined, type: "deleted" });

/** Runs an agent that syncs `contents`, saves its state in `directory` and stops. */
async function saveState(directory: string, ...contents: readonly Update[]): Promise<void> {
  const rig = agentRig({}, undefined, { stateDirectory: directory });
  await rig.started;
  await rig.sync([readyFlag(), ...contents]);
  await rig.agent.stop();
}

async function startOn(directory: string, hasRules: boolean): Promise<AgentRig> {
  const rig = agentRig({}, undefined, { stateDirectory: directory, hasRules: () => hasRules });
  rig.report = { connected: false, detail: "not connected to Typha, retrying" };
  await rig.started;
  if (!hasRules) await rig.clock.advance(2000);
  return rig;
}

const workloads = (messages: readonly ToDataplane[]): string[] =>
  messages.flatMap((message) => {
    if (message.msg === "WorkloadEndpointUpdate") return [`+${message.id.workload}`];
    return message.msg === "WorkloadEndpointRemove" ? [`-${message.id.workload}`] : [];
  });
const graphRow = (rig: AgentRig): string => /^CalculationGraph.*$/m.exec(rig.health.summary().text)?.[0] ?? "";

test("enforces the saved state after two seconds when the kernel has no rules, and reports it in readiness", async () => {
  const directory = newDirectory();
  await saveState(directory, pod("a"), pod("b", "10.0.0.2"));
  const rig = await startOn(directory, false);
  await waitFor(() => rig.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.deepEqual(workloads(rig.dataplane.sent), ["+shop/a", "+shop/b"]);
  assert.match(graphRow(rig), /NOT READY +enforcing the state saved at 1970-\S+, not connected to Typha, retrying/);
  assert.equal(rig.restored?.updates.length, 3);
  await rig.agent.stop();
});

test("tells the dataplane that it is in sync only once it has a ready datastore's state", async (t) => {
  const directory = newDirectory();
  await saveState(directory, pod("a"));
  const rig = await startOn(directory, false);
  t.after(() => rig.agent.stop());
  await waitFor(() => rig.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.equal(rig.dataplane.isInSync, false);
  const isInSyncAfterStatus = (): unknown => {
    rig.dataplane.status("in-sync", "");
    return rig.dataplane.isInSync;
  };

  rig.report = { connected: true, detail: "" };
  assert.equal(isInSyncAfterStatus(), false);

  await rig.source.onUpdates([{ ...readyFlag(), value: false } as Update]);
  await rig.source.onStatusUpdated("in-sync");
  assert.equal(isInSyncAfterStatus(), false);
});

test("saves the source's last position when it stops", async () => {
  const directory = newDirectory();
  const rig = agentRig({}, undefined, { stateDirectory: directory });
  await rig.started;
  await rig.sync([readyFlag()]);
  rig.position = [{ kind: "WorkloadEndpoint", revision: [9] }];
  await rig.agent.stop();
  const next = await startOn(directory, true);
  await next.agent.stop();
  assert.deepEqual(next.restored?.position, rig.position);
});

test("applies and saves only the differences from the restored state", async () => {
  const directory = newDirectory();
  await saveState(directory, pod("a"), pod("b", "10.0.0.2"));
  const rig = await startOn(directory, false);
  await waitFor(() => rig.dataplane.sent.some(({ msg }) => msg === "InSync"));
  rig.dataplane.sent.length = 0;
  await rig.sync([deletionOf(pod("a")), pod("c", "10.0.0.3")]);
  await rig.clock.advance(100);
  assert.deepEqual(workloads(rig.dataplane.sent).toSorted(), ["+shop/c", "-shop/a"]);
  assert.match(graphRow(rig), / ready +in-sync/);
  await rig.agent.stop();
  const third = await startOn(directory, false);
  await waitFor(() => third.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.deepEqual(workloads(third.dataplane.sent), ["+shop/b", "+shop/c"]);
  await third.agent.stop();
});

test("waits ten seconds for the source before using the saved state when the kernel has rules", async () => {
  const directory = newDirectory();
  await saveState(directory, pod("a"));
  const disconnected = await startOn(directory, true);
  await disconnected.clock.advance(9_900);
  assert.deepEqual(disconnected.dataplane.starts, []);
  await disconnected.clock.advance(200);
  await waitFor(() => disconnected.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.deepEqual(workloads(disconnected.dataplane.sent), ["+shop/a"]);
  await disconnected.agent.stop();

  const connected = await startOn(directory, true);
  await connected.sync([deletionOf(pod("a")), pod("b")]);
  await waitFor(() => connected.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.deepEqual(workloads(connected.dataplane.sent), ["+shop/b"]);
  await connected.clock.advance(20_000);
  assert.equal(connected.dataplane.starts.length, 1);
  await connected.agent.stop();
});

test("still reports an invalid policy after a settings reload and after a restart", async () => {
  const directory = newDirectory();
  const key = { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "p" } as const;
  const invalid = update(key, { tier: "default", selector: "app ==", inbound_rules: [], outbound_rules: [] });
  const rejected = ({ agent }: AgentRig): string[] => agent.rejected.list().map(({ name }) => name);
  const rig = agentRig({}, undefined, { stateDirectory: directory });
  await rig.started;
  await rig.sync([readyFlag(), pod("a"), invalid]);
  await rig.source.onUpdates([setting("RouteSource", "WorkloadIPs")]);
  await rig.clock.advance(100);
  await waitFor(() => rig.logger.records.some(({ message }) => message === "Rebuilt the calculation graph"));
  assert.deepEqual(rejected(rig), ["p"]);
  await rig.agent.stop();
  const restarted = await startOn(directory, true);
  assert.deepEqual(rejected(restarted), ["p"]);
  await restarted.agent.stop();
});

test("rebuilds the graph from the saved state when a graph setting changes", async () => {
  const rig = agentRig({}, undefined, { stateDirectory: newDirectory() });
  await rig.started;
  await rig.sync([readyFlag(), pod("a")]);
  await rig.source.onUpdates([pod("b", "10.0.0.2")]);
  await rig.source.onSequence(3);
  await rig.clock.advance(100);
  rig.dataplane.sent.length = 0;
  rig.dataplane.marks.length = 0;
  await rig.source.onUpdates([setting("RouteSource", "WorkloadIPs"), deletionOf(pod("a"))]);
  await rig.clock.advance(100);
  rig.dataplane.sent.length = 0;
  await waitFor(() => rig.dataplane.starts.length === 2);
  await waitFor(() => rig.dataplane.sent.some(({ msg }) => msg === "InSync"));
  assert.deepEqual(workloads(rig.dataplane.sent), ["+shop/b"]);
  assert.deepEqual(rig.requests, []);
  assert.deepEqual(rig.dataplane.marks, [3]);
  await rig.source.onUpdates([pod("c", "10.0.0.3")]);
  await rig.clock.advance(100);
  assert.deepEqual(workloads(rig.dataplane.sent), ["+shop/b", "+shop/c"]);
  await rig.agent.stop();
});

for (const [title, others] of [
  ["", []],
  [" together with graph settings", [setting("RouteSource", "WorkloadIPs"), vxlanPool()]],
] as const)
  test(`exits with 129 when WorkloadSourceSpoofing changes${title}, and accepts the rejected endpoint after the restart`, async () => {
    const directory = newDirectory();
    const value = { ...(pod("a").value as object), allow_spoofed_source_ips: ["192.168.0.0/16"] };
    const contents = [readyFlag(), { ...pod("a"), value } as unknown as Update];
    const rig = agentRig({}, undefined, { stateDirectory: directory });
    await rig.started;
    await rig.sync([...contents, setting("WorkloadSourceSpoofing", "Disabled")]);
    await rig.clock.advance(100);
    assert.deepEqual(workloads(rig.dataplane.sent), []);
    const changed = [setting("WorkloadSourceSpoofing", "Any"), ...others];
    await rig.source.onUpdates(changed);
    await rig.clock.advance(100);
    await waitFor(() => rig.requests.length > 0);
    assert.equal(rig.requests[0]?.exitCode, EXIT_RESTART);
    await rig.agent.stop();

    const next = await startOn(directory, true);
    await next.sync([...contents, ...changed]);
    await waitFor(() => next.dataplane.sent.some(({ msg }) => msg === "InSync"));
    assert.deepEqual([workloads(next.dataplane.sent), next.requests], [["+shop/a"], []]);
    await next.agent.stop();
  });

test("exits with 129 when a graph setting changes and the state cannot be saved", async () => {
  const file = join(newDirectory(), "file");
  writeFileSync(file, "");
  const rig = agentRig({}, undefined, { stateDirectory: join(file, "state") });
  await rig.started;
  await rig.sync([readyFlag(), pod("a")]);
  await rig.source.onUpdates([setting("RouteSource", "WorkloadIPs")]);
  await rig.clock.advance(100);
  await waitFor(() => rig.requests.length > 0);
  assert.deepEqual(rig.requests, [{ reason: "config changed", exitCode: EXIT_RESTART }]);
  await rig.agent.stop();
});

const isCalculated = (rig: AgentRig): boolean => rig.dataplane.sent.some(({ msg }) => msg === "InSync");

const FAILED_STARTS: Readonly<Record<string, (rig: AgentRig) => Promise<void>>> = {
  "was killed": () => Promise.resolve(),
  "hung until it was stopped": async (rig) => {
    rig.dataplane.hangs = true;
    await rig.clock.advance(120_000);
    const stopped = rig.agent.stop();
    rig.dataplane.recovery.resolve();
    await stopped;
  },
  "crashed the dataplane": async (rig) => {
    rig.dataplane.events?.onFatal?.(new Error("out of memory"));
    await rig.agent.stop();
  },
};
for (const [title, fail] of Object.entries(FAILED_STARTS))
  test(`sets the saved state aside after a start that ${title}`, async () => {
    const directory = newDirectory();
    await saveState(directory, pod("a"));
    const failed = await startOn(directory, false);
    await waitFor(() => isCalculated(failed));
    await fail(failed);
    const next = await startOn(directory, false);
    assert.deepEqual([next.restored, next.dataplane.starts], [undefined, []]);
    assert.ok(existsSync(join(directory, "rejected.base")));
    await next.sync([readyFlag(), pod("b")]);
    await next.agent.stop();
    assert.deepEqual(await savedWorkloads(directory), ["+shop/b"]);
    await failed.agent.stop();
  });

const BLAMELESS_STARTS: Readonly<Record<string, (rig: AgentRig) => unknown>> = {
  "was slow": (rig) => rig.clock.advance(120_000),
  "could not read the kernel": (rig) => {
    const error = new CodedError("Failed to list links", {
      code: "DATAPLANE_WORKER",
      data: { code: "DATAPLANE_MONITOR" },
    });
    rig.dataplane.events?.onFatal?.(error);
  },
};
for (const [title, disturb] of Object.entries(BLAMELESS_STARTS))
  test(`keeps the saved state after a start that ${title}`, async () => {
    const directory = newDirectory();
    await saveState(directory, pod("a"));
    const rig = await startOn(directory, false);
    await waitFor(() => isCalculated(rig));
    await disturb(rig);
    await rig.agent.stop();
    assert.deepEqual(await savedWorkloads(directory), ["+shop/a"]);
  });

async function savedWorkloads(directory: string): Promise<string[]> {
  const rig = await startOn(directory, false);
  await waitFor(() => isCalculated(rig));
  await rig.agent.stop();
  return workloads(rig.dataplane.sent);
}

test("exits, and does not use the saved state again, if starting from it throws", async () => {
  const directory = newDirectory();
  await saveState(directory, pod("a"));
  const listeners = [{ onUpdates: () => assert.fail("poison") }];
  const rig = agentRig({}, undefined, { stateDirectory: directory, listeners });
  await rig.started;
  await rig.clock.advance(10_000);
  await waitFor(() => rig.requests.length > 0);
  assert.deepEqual(rig.requests, [{ reason: "saved state failed", exitCode: 1 }]);
  await rig.agent.stop();
  const next = await startOn(directory, false);
  assert.equal(next.restored, undefined);
  await next.agent.stop();
});

test("does not enforce the saved state of another cluster", async () => {
  const directory = newDirectory();
  await saveState(directory, setting("ClusterGUID", "old"), pod("a"));
  const rig = await startOn(directory, true);
  await rig.source.onUpdates([setting("ClusterGUID", "new")]);
  await rig.clock.advance(60_000);
  assert.deepEqual(rig.dataplane.starts, []);
  await rig.sync([deletionOf(pod("a")), pod("b")]);
  await rig.agent.stop();
  assert.ok(existsSync(join(directory, "rejected.base")));
  assert.deepEqual(await savedWorkloads(directory), ["+shop/b"]);
});

test("reports a directory that refuses writes, and resumes saving when it accepts them again", async () => {
  const obstacle = join(newDirectory(), "file");
  writeFileSync(obstacle, "");
  const directory = join(obstacle, "state");
  const rig = await startOn(directory, true);
  rig.report = { connected: true, detail: "" };
  await rig.sync([readyFlag(), pod("a")]);
  await rig.source.onSequence(7);
  await waitFor(() => assert.match(JSON.stringify(rig.nodeReport?.notices), /"StateNotSaved".*ENOTDIR/));
  rmSync(obstacle);
  await rig.clock.advance(5000);
  await waitFor(() => rig.sourceStopped);
  await rig.sync([readyFlag(), pod("b")]);
  rig.dataplane.events?.onApplied?.(7);
  await rig.agent.stop();
  assert.deepEqual([rig.requests, rig.acks, rig.nodeReport?.notices], [[], [], undefined]);
  assert.deepEqual(await savedWorkloads(directory), ["+shop/b"]);
});

test("waits without exiting while a rebuilt datastore has no ready flag", async () => {
  const rig = await startOn(newDirectory(), true);
  await rig.sync([readyFlag(), pod("a")]);
  rig.dataplane.sent.length = 0;
  await rig.source.onUpdates([deletionOf(pod("a")), deletionOf(readyFlag())]);
  await rig.clock.advance(100);
  await rig.source.onUpdates([pod("b")]);
  assert.equal(rig.dataplane.sent.length, 0);
  assert.match(graphRow(rig), /NOT READY +the datastore is not ready/);
  await rig.source.onUpdates([readyFlag()]);
  await waitFor(() => isCalculated(rig));
  assert.deepEqual([workloads(rig.dataplane.sent), rig.requests], [["+shop/b"], []]);
  await rig.agent.stop();
});

const DEADLINE_MS = 8000;

/** Returns a policy that denies until the deadline, and then allows or does not exist. A deadline of 0 confirms it. */
function unconfirmed(name: string, isCreation: boolean, deadlineMs = DEADLINE_MS): Update {
  const previous = { tier: "default", selector: "all()", inbound_rules: [{ action: "allow" }], outbound_rules: [] };
  const rollback = { deadlineMs, ...(!isCreation && { previous }) };
  const value = { ...previous, inbound_rules: [{ action: "deny" }], ...(deadlineMs && { rollback }) };
  return update({ type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name }, value as Policy);
}
const POD_AND_TIER = [pod("a"), update({ type: "Tier", name: "default" }, { defaultAction: "Deny" })];

/** Returns the first ingress action of each policy that the dataplane has. */
function actions({ dataplane }: AgentRig): Record<string, unknown> {
  const policies = new Map<string, unknown>();
  for (const message of dataplane.sent) {
    if (message.msg === "ActivePolicyUpdate") policies.set(message.id.name, message.policy.inbound_rules[0]?.action);
    else if (message.msg === "ActivePolicyRemove") policies.delete(message.id.name);
  }
  return Object.fromEntries(policies);
}

test("reverts unconfirmed changes at their deadline without a connection, and keeps a confirmed one", async () => {
  const rig = agentRig();
  await rig.sync([readyFlag(), ...POD_AND_TIER, unconfirmed("edited", false), unconfirmed("created", true)]);
  await rig.source.onUpdates([unconfirmed("confirmed", false), unconfirmed("deleted", false)]);
  await rig.source.onUpdates([unconfirmed("confirmed", false, 0), deletionOf(unconfirmed("deleted", false))]);
  rig.report = { connected: false, detail: "not connected to Typha, retrying" };
  await rig.clock.advance(DEADLINE_MS - 1 - rig.clock.nowMs());
  assert.deepEqual(actions(rig), { edited: "deny", created: "deny", confirmed: "deny" });
  await rig.clock.advance(1);
  await waitFor(() => assert.deepEqual(actions(rig), { edited: "allow", confirmed: "deny" }));
  // A new snapshot repeats the expired changes.
  await rig.sync([unconfirmed("edited", false), unconfirmed("created", true)]);
  await rig.clock.advance(100);
  assert.deepEqual(actions(rig), { edited: "allow", confirmed: "deny" });
  await rig.agent.stop();
});

test("reverts an unconfirmed change on time after a restart, although the wait for Typha would be longer", async () => {
  const directory = newDirectory();
  await saveState(directory, ...POD_AND_TIER, unconfirmed("edited", false), unconfirmed("created", true));
  const rig = await startOn(directory, true);
  await rig.clock.advance(DEADLINE_MS - 1 - rig.clock.nowMs());
  await waitFor(() => assert.deepEqual(actions(rig), { edited: "deny", created: "deny" }));
  await rig.clock.advance(100);
  await waitFor(() => assert.deepEqual(actions(rig), { edited: "allow" }));
  await rig.agent.stop();
});

test("keeps running while the datastore is locked, reverts an unconfirmed change on time, and resumes", async (t) => {
  const rig = await startOn(newDirectory(), true);
  t.after(() => rig.agent.stop());
  await rig.sync([readyFlag(), ...POD_AND_TIER, unconfirmed("edited", false)]);
  await rig.source.onUpdates([readyFlag(false), pod("b")]);
  await rig.clock.advance(DEADLINE_MS - rig.clock.nowMs());
  assert.deepEqual(rig.requests, []);
  await waitFor(() => assert.deepEqual(actions(rig), { edited: "allow" }));
  assert.deepEqual(workloads(rig.dataplane.sent), ["+shop/a"]);
  await rig.source.onUpdates([readyFlag()]);
  await waitFor(() => workloads(rig.dataplane.sent).includes("+shop/b"));
});

test("reverts unconfirmed changes on time while a rebuilt datastore has no ready flag", async () => {
  const rig = await startOn(newDirectory(), true);
  const changes = ["lost", "restored", "confirmed", "extended"].map((name) => unconfirmed(name, false));
  await rig.sync([readyFlag(), ...POD_AND_TIER, ...changes]);
  await rig.source.onUpdates([deletionOf(readyFlag())]);
  await rig.clock.advance(100);
  await rig.source.onUpdates([...POD_AND_TIER, ...changes].map(deletionOf));
  await rig.source.onUpdates([
    unconfirmed("restored", false),
    unconfirmed("confirmed", false, 0),
    unconfirmed("extended", false, 2 * DEADLINE_MS),
  ]);
  await rig.source.onSequence(9);
  await rig.clock.advance(DEADLINE_MS - rig.clock.nowMs());
  const expected = { lost: "allow", restored: "allow", confirmed: "deny", extended: "deny" };
  await waitFor(() => assert.deepEqual(actions(rig), expected));
  await rig.clock.advance(DEADLINE_MS);
  await waitFor(() => assert.deepEqual(actions(rig), { ...expected, extended: "allow" }));
  assert.deepEqual([workloads(rig.dataplane.sent), rig.dataplane.marks], [["+shop/a"], []]);
  await rig.source.onUpdates([readyFlag()]);
  await waitFor(() => assert.deepEqual(rig.dataplane.marks, [9]));
  await rig.agent.stop();
});

test("forgets an invalid policy that was deleted while the source restarted to resume saving", async () => {
  const obstacle = join(newDirectory(), "file");
  writeFileSync(obstacle, "");
  const invalid = (name: string): Update =>
    update(
      { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name },
      { tier: "default", selector: "app ==", inbound_rules: [], outbound_rules: [] },
    );
  const rig = await startOn(join(obstacle, "state"), true);
  rig.report = { connected: true, detail: "" };
  await rig.sync([readyFlag(), invalid("deleted"), invalid("kept")]);
  await waitFor(() => assert.match(JSON.stringify(rig.nodeReport?.notices), /"StateNotSaved"/));
  rmSync(obstacle);
  await rig.clock.advance(5000);
  await waitFor(() => rig.sourceStopped);
  await rig.sync([readyFlag(), invalid("kept")]);
  await rig.agent.stop();
  assert.deepEqual(
    rig.agent.rejected.list().map(({ name }) => name),
    ["kept"],
  );
});
