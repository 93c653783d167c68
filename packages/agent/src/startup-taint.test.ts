import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { ProtectionProblem } from "@bulrush/dataplane";
import type { Update } from "@bulrush/model";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { StartupTaint } from "./startup-taint.ts";
import { type AgentRig, agentRig, COUNTERS, readyFlag, update } from "./testing/agent-rig.ts";

function node(name: string, isTainted: boolean): Update {
  const status = isTainted ? { hasStartupTaint: true } : {};
  const value = { apiVersion: "projectcalico.org/v3", kind: "Node", metadata: { name }, spec: {}, status };
  return update({ type: "Resource", kind: "Node", namespace: "", name }, value);
}

/** Starts an agent for the node "h" with a StartupTaint, whose removals are counted. */
async function start(t: TestContext, { isEnabled = true, stateDirectory = "", env = {} } = {}) {
  const clock = new ManualClock();
  const api = { removals: 0, error: undefined as Error | undefined };
  const taint: StartupTaint = new StartupTaint({
    clock,
    random: () => 0.5,
    logger: recordingLogger(),
    node: "h",
    isEnabled,
    enforcementProblem: () => rig.agent.enforcementProblem(),
    remove() {
      if (api.error !== undefined) return Promise.reject(api.error);
      api.removals++;
      return Promise.resolve(true);
    },
    onNotices: () => rig.agent.reportNode(),
  });
  const rig: AgentRig = agentRig(env, undefined, {
    listeners: [taint],
    notices: () => taint.notices(),
    hasRules: () => false,
    ...(stateDirectory !== "" && { stateDirectory }),
  });
  t.after(() => taint.stop());
  t.after(() => rig.agent.stop());
  await rig.started;
  const reason = (): string => rig.nodeReport?.notices?.listed.map(({ message }) => message).join() ?? "";
  return {
    rig,
    api,
    reason,
    /** Lets a minute pass, and returns whether the agent removed the taint in that time. */
    removes: async (): Promise<boolean> => {
      const before = api.removals;
      for (let second = 0; second < 60; second++) await clock.advance(1000);
      return api.removals > before;
    },
    enforce: async (...updates: Update[]): Promise<void> => {
      await rig.sync([readyFlag(), ...updates]);
      rig.dataplane.status("in-sync", "In sync");
    },
  };
}

test("keeps the startup taint until the rules, the stream and the gate are all in place, and says which is not", async (t) => {
  const { rig, reason, removes } = await start(t);
  const gate = rig.health.register("CNI");
  gate.report({ ready: true });
  await rig.sync([readyFlag(), node("h", true)]);
  rig.dataplane.status("programming", "Programming");
  assert.equal(await removes(), false);
  assert.match(reason(), /first ruleset/);

  rig.dataplane.status("in-sync", "In sync");
  rig.report = { connected: false, detail: "no Typha" };
  assert.equal(await removes(), false);
  assert.match(reason(), /not in sync .*no Typha/);

  rig.report = { connected: true, detail: "connected" };
  gate.report({ ready: false, detail: "No CNI configuration" });
  assert.equal(await removes(), false);
  assert.match(reason(), /CNI is not ready .*No CNI configuration/);

  gate.report({ ready: true });
  assert.equal(await removes(), true);
  assert.equal(reason(), "");
});

test("keeps the startup taint while the kernel has only the saved state", async (t) => {
  const stateDirectory = tempDirectory();
  const previous = agentRig({}, undefined, { stateDirectory });
  await previous.started;
  await previous.sync([readyFlag(), node("h", true)]);
  await previous.agent.stop();

  const { rig, reason, removes } = await start(t, { stateDirectory });
  await rig.clock.advance(2000);
  await waitFor(() => rig.dataplane.sent.some(({ msg }) => msg === "InSync"));
  rig.dataplane.status("in-sync", "In sync");
  assert.equal(await removes(), false);
  assert.match(reason(), /state saved at/);

  await rig.sync([]);
  await rig.source.onSequence(7);
  assert.equal(await removes(), false);
  assert.match(reason(), /kernel does not have the current policy/);
  rig.dataplane.events?.onApplied?.(7);
  assert.equal(await removes(), true);
});

test("an unprotected pod holds the startup taint, and a problem that only cuts traffic off does not", async (t) => {
  const { rig, enforce, reason, removes } = await start(t);
  const report = (...kinds: ProtectionProblem["kind"][]): void => {
    const problems = kinds.map((kind) => ({ kind, subject: "s", message: `About ${kind}`, remedy: "r" }));
    rig.dataplane.status("in-sync", "In sync", {}, { workloads: 1, problems });
  };
  await enforce(node("h", true));
  report("DomainNamesUnavailable", "UnprotectedPod");
  assert.equal(await removes(), false);
  assert.match(reason(), /About UnprotectedPod/);
  report("DomainNamesUnavailable", "ForwardingBlocked");
  assert.equal(rig.health.summary().ready, false);
  assert.equal(await removes(), true);
});

test("keeps the startup taint on a kernel without the bridge family until the CNI configuration rules out a bridge", async (t) => {
  const directory = tempDirectory();
  const configure = (text: string): void => writeFileSync(join(directory, "10-pods.conflist"), text);
  const { rig, enforce, reason, removes } = await start(t, { env: { FELIX_CNICONFDIR: directory } });
  await enforce(node("h", true));
  const protection = { workloads: 0, problems: [] };
  const status = { phase: "in-sync", reason: "In sync", ready: true, protection, counters: COUNTERS } as const;
  rig.dataplane.events?.onStatus?.({ ...status, lacksBridgeFamily: true });
  assert.equal(await removes(), false);
  assert.match(reason(), /CONFIG_NF_TABLES_BRIDGE.*cni\.confDir/);
  configure('{"plugins": [');
  assert.equal(await removes(), false);

  for (const type of ["bridge", "flannel"]) {
    configure(JSON.stringify({ plugins: [{ type }] }));
    assert.equal(await removes(), false);
    assert.match(reason(), /CONFIG_NF_TABLES_BRIDGE.*puts pods on a bridge/);
  }
  configure(JSON.stringify({ plugins: [{ type: "ptp" }] }));
  assert.equal(await removes(), true);
});

test("removes the startup taint each time that its own Node has it, and makes no request otherwise", async (t) => {
  const { rig, enforce, removes } = await start(t);
  await enforce(node("h", false), node("h2", true));
  assert.equal(await removes(), false);
  for (const untainted of [node("h", false), { ...node("h", false), value: undefined, type: "deleted" } as const]) {
    await rig.source.onUpdates([node("h", true)]);
    assert.equal(await removes(), true);
    assert.equal(await removes(), true, "the stream can hide a removal that was undone at once");
    await rig.source.onUpdates([untainted]);
    assert.equal(await removes(), false);
  }
});

test("reports and retries a failed removal of the startup taint", async (t) => {
  const { api, enforce, reason, removes } = await start(t);
  api.error = new Error("403 Forbidden");
  await enforce(node("h", true));
  assert.equal(await removes(), false);
  assert.match(reason(), /failed to remove it: 403 Forbidden/);
  api.error = undefined;
  assert.equal(await removes(), true);
  assert.equal(reason(), "");
});

test("only reports the startup taint if its removal is not enabled", async (t) => {
  const { rig, enforce, reason, removes } = await start(t, { isEnabled: false });
  await enforce(node("h", true));
  assert.equal(await removes(), false);
  assert.match(reason(), /not configured to remove it/);
  await rig.source.onUpdates([node("h", false)]);
  assert.equal(reason(), "");
});
