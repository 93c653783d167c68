import assert from "node:assert/strict";
import { test } from "node:test";
import type { PodNotice, ProtectionProblem } from "@bulrush/dataplane";
import { UNCONFIRMED_ADDRESSES_ANNOTATION } from "@bulrush/model";
import { agentRig, readyFlag, update } from "../testing/agent-rig.ts";

const options = { timeout: 60_000 };
const UNPROTECTED: ProtectionProblem = {
  kind: "UnprotectedPod",
  subject: "shop/db",
  message: "Pod shop/db has no veth",
  remedy: "Use a veth",
};

async function start(names = ["db", "web"]) {
  const rig = agentRig();
  const pods = names.map((name, i) =>
    update(
      { type: "WorkloadEndpoint", hostname: "h", orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" },
      {
        state: "active",
        name: `cali${name}`,
        profile_ids: [],
        ipv4_nets: name === "new" ? [] : [`10.0.0.${i + 1}/32`],
        ipv6_nets: [],
        labels: new Map(),
        ...(name === "new" && { annotations: new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"]]) }),
      },
    ),
  );
  await rig.sync([readyFlag(), ...pods]);
  await rig.clock.advance(1000);
  const report = (...problems: ProtectionProblem[]): void =>
    rig.dataplane.status("in-sync", "In sync", {}, { workloads: 2, problems });
  const notify = (...notices: PodNotice[]): Promise<void> => {
    rig.dataplane.status("in-sync", "In sync", {}, { workloads: 2, problems: [] }, notices);
    return rig.clock.advance(1000);
  };
  return { rig, report, notify };
}

test("a brief problem fails readiness but is not logged; a lasting one is logged once", options, async () => {
  const { rig, report } = await start();
  const logged = (): string[] => JSON.stringify(rig.logger.records).match(/Protection problem \w+/g) ?? [];
  report(UNPROTECTED);
  await rig.clock.advance(5000);
  assert.deepEqual([rig.health.summary().ready, rig.health.summary().live], [false, true]);
  report();
  await rig.clock.advance(60_000);
  assert.deepEqual([rig.health.summary().ready, logged()], [true, []]);
  for (let i = 0; i < 10; i++) {
    report({ ...UNPROTECTED, message: `Variant ${i}` });
    await rig.clock.advance(10_000);
  }
  report();
  assert.deepEqual(logged(), ["Protection problem detected", "Protection problem resolved"]);
  await rig.agent.stop();
});

test("an unprotected pod affects only its own endpoint and flows, by name or by address", options, async () => {
  const { rig, report } = await start();
  report(UNPROTECTED);
  const problemsOf = (from: string, to: string) => {
    const result = rig.agent.explain({ from, to, protocol: "tcp", port: 80 });
    assert.ok(result !== undefined && "verdict" in result);
    return result.verdict.problems;
  };
  assert.deepEqual(problemsOf("shop/db", "8.8.8.8"), [UNPROTECTED]);
  assert.deepEqual(problemsOf("shop/web", "10.0.0.1"), [UNPROTECTED]);
  assert.equal(problemsOf("shop/web", "8.8.8.8"), undefined);
  assert.deepEqual(
    rig.agent.dataplane?.report()?.endpoints.map(({ status }) => status),
    ["unprotected", undefined],
  );
  await rig.agent.stop();
});

const blocked = (subject: string): PodNotice => ({ kind: "BlockedPod", subject, message: "Held", remedy: "Wait" });
const degraded = (subject: string): PodNotice => ({ ...blocked(subject), kind: "DegradedIdentity" });

test(
  "notices leave the agent ready, and are logged once per blocked pod and once per degraded node",
  options,
  async () => {
    const { rig, notify } = await start();
    await notify(degraded("shop/db"));
    await notify(degraded("shop/web"), degraded("shop/new"), blocked("shop/db"));
    await notify(degraded("shop/web"), degraded("shop/new"), blocked("shop/db"));
    assert.equal(rig.health.summary().ready, true);
    const metrics = await rig.metrics.text();
    assert.match(metrics, /^bulrush_agent_pod_notices\{kind="BlockedPod"\} 1$/m);
    assert.match(metrics, /^bulrush_agent_pod_notices\{kind="DegradedIdentity"\} 2$/m);
    await notify();
    assert.deepEqual(
      rig.logger.records.flatMap(({ level, message }) => (message.startsWith("Pod ") ? `${level} ${message}` : [])),
      [
        "info Pod identity is degraded",
        "warn Pod is blocked",
        "info Pod identity is no longer degraded",
        "info Pod is no longer blocked",
      ],
    );
    await rig.agent.stop();
  },
);

test("a blocked pod is marked in its own endpoint and flows, also if it has no endpoint", options, async () => {
  const { rig, notify } = await start();
  const notices = [blocked("shop/db"), blocked("other/invalid"), degraded("shop/web")];
  await notify(...notices);
  const explain = (from: string, to: string): unknown => {
    const result = rig.agent.explain({ from, to, protocol: "tcp", port: 80 }) ?? assert.fail();
    return "verdict" in result ? result.verdict.problems : result.problem;
  };
  assert.deepEqual(explain("shop/web", "10.0.0.1"), [blocked("shop/db")]);
  assert.equal(explain("shop/web", "8.8.8.8"), undefined);
  assert.match(String(explain("other/invalid", "8.8.8.8")), /BlockedPod: Held\. Wait\./);
  const report = rig.agent.dataplane?.report();
  assert.deepEqual(report?.notices, notices);
  assert.deepEqual(
    report.endpoints.map(({ name, status }) => [name, status]),
    [
      ["shop/db", "blocked"],
      ["shop/web", undefined],
    ],
  );
  await rig.agent.stop();
});

test("explain says that a local pod has no address yet", options, async () => {
  const { rig } = await start(["db", "new"]);
  const result = rig.agent.explain({ from: "shop/new", to: "shop/db", protocol: "tcp", port: 80 });
  assert.match(JSON.stringify(result), /has no address yet/);
  await rig.agent.stop();
});

test("explain applies this node's host endpoints, failsafe ports and built-in rules", options, async () => {
  const { rig } = await start();
  const endpoint = { name: "eth0", expected_ipv4_addrs: ["192.0.2.1"], expected_ipv6_addrs: [], profile_ids: [] };
  await rig.source.onUpdates([
    update({ type: "HostEndpoint", hostname: "h", endpoint: "eth0" }, { ...endpoint, labels: new Map() }),
  ]);
  await rig.clock.advance(1000);
  const verdictOf = (from: string, to: string, port: number): string | undefined => {
    const result = rig.agent.explain({ from, to, protocol: "tcp", port });
    return result && ("verdict" in result ? result.verdict.verdict : result.problem);
  };
  assert.equal(verdictOf("8.8.8.8", "192.0.2.1", 80), "deny");
  assert.equal(verdictOf("8.8.8.8", "hostendpoint:h/eth0", 22), "allow");
  assert.equal(verdictOf("hostendpoint:h/eth0", "shop/db", 80), "allow");
  await rig.agent.stop();
});
