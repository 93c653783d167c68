import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { FlowGap, FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import type { RuleUsage } from "./unused-rules.ts";

const directory = tempDirectory();
const CLIENT = { ...testPeer("shop/client"), address: "10.0.0.1" };

async function listed(items: readonly object[], flows: readonly RecordedFlow[], fields: object = {}) {
  writeFileSync(join(directory, "all.yaml"), items.map((item) => JSON.stringify(item)).join("\n---\n"));
  const record = JSON.stringify({ ...testRecord(flows), ...fields });
  const argv = ["rules", "--unused", "--flows", "-", "-o", "json"];
  const { code, out, err } = await runCli(argv, record, { BULRUSH_DATASTORE_DIR: directory });
  assert.equal(code, 0, err);
  assert.match(err, /^Observed /);
  const rows = JSON.parse(out) as RuleUsage[];
  return rows.map(({ policy, field, status }) => `${policy.split("/").at(-1)} ${field} ${status}`).sort();
}

function ingress(from: FlowPeer, to: string, port: number): RecordedFlow {
  return testFlow(from, testPeer(`shop/${to}`), { direction: "ingress", port });
}

test("lists exactly the 100 unused rules of 1,000, each of which converts to four", async () => {
  const flows: RecordedFlow[] = [];
  const expected: string[] = [];
  const policies = Array.from({ length: 50 }, (_policy, p) => {
    const name = `server-${p}`;
    const rules = Array.from({ length: 20 }, (_rule, r) => {
      const port = 1000 + r;
      if ((p + r) % 10 === 0) expected.push(`${name} spec.ingress[${r}] unused`);
      else flows.push(ingress(CLIENT, name, port));
      const from = ["other", "client"].map((app) => ({ podSelector: { matchLabels: { app } } }));
      return { from, ports: ["UDP", "TCP"].map((protocol) => ({ protocol, port })) };
    });
    const spec = { podSelector: { matchLabels: { app: name } }, ingress: rules };
    return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name, namespace: "shop" }, spec };
  });
  assert.equal(expected.length, 100);
  assert.deepEqual(await listed(policies, flows), expected.sort());
});

test("reports a rule that the record cannot judge as unknown", async () => {
  const policy = (name: string, spec: object, kind = "GlobalNetworkPolicy") => ({
    apiVersion: "projectcalico.org/v3",
    kind,
    metadata: { name },
    spec,
  });
  const rule = (port: number, source = {}) => ({
    action: "Allow",
    protocol: "TCP",
    source,
    destination: { ports: [port] },
  });
  const rules = [{ action: "Log" }, rule(1), rule(1), rule(2, { ports: [20] }), rule(3, { selector: "has(app)" })];
  const policies = [
    policy("main", { ingress: rules, egress: [rule(53)] }),
    policy("raw", { doNotTrack: true, applyOnForward: true, selector: "has(host)", ingress: [rule(9)] }),
    policy("forward", { applyOnForward: true, selector: "has(host)", ingress: [rule(9)] }),
    policy("early", { preDNAT: true, applyOnForward: true, selector: "has(host)", ingress: [rule(9)] }),
    policy("trial", { ingress: [rule(9)] }, "StagedGlobalNetworkPolicy"),
  ];
  const unknown: FlowPeer = { kind: "unknown", name: "10.0.0.7", address: "10.0.0.7" };
  const flows = [ingress(CLIENT, "db", 1), ingress(CLIENT, "db", 2), ingress(unknown, "db", 3)];
  assert.deepEqual(await listed(policies, flows), [
    "early spec.ingress[0] unknown",
    "forward spec.ingress[0] unknown",
    "main spec.egress[0] unknown",
    "main spec.ingress[2] unused",
    "main spec.ingress[3] unknown",
    "main spec.ingress[4] unknown",
    "raw spec.ingress[0] unknown",
    "trial spec.ingress[0] unknown",
  ]);
  const truncated: FlowGap = { kind: "truncated", node: "", fromMs: 1000, toMs: 2000, message: "too many flows" };
  assert.equal((await listed(policies, flows, { gaps: [truncated] }))[3], "main spec.ingress[2] unknown");
  const week = { toMs: 7e8, coverage: [{ namespace: "shop", fromMs: 0, runningMs: 7e8, observedMs: 1e8 }] };
  assert.equal((await listed(policies, flows, week))[3], "main spec.ingress[2] unknown");
  const mixed = [policy("mixed", { ingress: [rule(8), { ...rule(9), action: "Deny" }] })];
  assert.deepEqual(await listed(mixed, flows, { gaps: [{ ...truncated, kind: "partial" }] }), [
    "mixed spec.ingress[0] unused",
    "mixed spec.ingress[1] unknown",
  ]);
  const saved = await runCli(["flows", "-n", "shop", "--flows", "-", "-o", "json"], JSON.stringify(testRecord(flows)));
  assert.equal((await listed(policies, [], JSON.parse(saved.out) as object))[3], "main spec.ingress[2] unknown");
  assert.doesNotMatch((await listed(policies, [])).join(), /unused/);
});

test("a saved record proves no rule unused while the agents held most of its period", async () => {
  const policy = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "db", namespace: "shop" },
    spec: { podSelector: {}, ingress: [{ ports: [{ port: 80 }] }, { ports: [{ port: 81 }] }] },
  };
  const completeUntil = (completeMs: number) =>
    listed([policy], [ingress(CLIENT, "db", 80)], { recordStartMs: 1, completeMs });
  assert.deepEqual(await completeUntil(1900), ["db spec.ingress[1] unused"]);
  assert.deepEqual(await completeUntil(1100), ["db spec.ingress[1] unknown"]);
});
