import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProtectionProblem } from "@bulrush/dataplane";
import { agentRig, readyFlag, update } from "../testing/agent-rig.ts";

const options = { timeout: 60_000 };
const UNPROTECTED: ProtectionProblem = {
  kind: "UnprotectedPod",
  subject: "shop/db",
  message: "Pod shop/db has no veth",
  remedy: "Use a veth",
};

async function start() {
  const rig = agentRig();
  const pods = ["db", "web"].map((name, i) =>
    update(
      { type: "WorkloadEndpoint", hostname: "h", orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" },
      {
        state: "active",
        name: `cali${name}`,
        profile_ids: [],
        ipv4_nets: [`10.0.0.${i + 1}/32`],
        ipv6_nets: [],
        labels: new Map(),
      },
    ),
  );
  await rig.sync([readyFlag(), ...pods]);
  await rig.clock.advance(1000);
  const report = (...problems: ProtectionProblem[]): void =>
    rig.dataplane.status("in-sync", "In sync", {}, { workloads: 2, problems });
  return { rig, report };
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
