import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { runCli } from "../testing/run-cli.ts";

const NAMESPACE = "kube-prometheus-stack";
const METRICS = `${NAMESPACE}/prometheus-kube-state-metrics`;
const OPERATOR = `${NAMESPACE}/prometheus-operator-admission`;
const NODE = "ip-10-0-143-27.eu-central-1.compute.internal";
const IPV6 = "2001:db8:85a3:1f2e:9c4d:8a2e:1370:7334";
const DENIAL = {
  decision: {
    verdict: "deny",
    tier: "default",
    policy: "",
    rule: null,
    by: `NetworkPolicy ${METRICS} (no rule allows it)`,
    isolatedBy: [`KubernetesNetworkPolicy/${METRICS}`],
  },
} satisfies Partial<RecordedFlow>;

const MANIFESTS = [METRICS, OPERATOR]
  .map((id) => id.slice(NAMESPACE.length + 1))
  .map(
    (name) => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}, namespace: ${NAMESPACE}}
spec:
  selector: {matchLabels: {app: ${name}}}
  template: {metadata: {labels: {app: ${name}}}, spec: {containers: [{name: main, image: main}]}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ${name}, namespace: ${NAMESPACE}}
spec:
  podSelector: {matchLabels: {app: ${name}}}
  ingress:
  - from: [{podSelector: {}}, {ipBlock: {cidr: "${IPV6}/128"}}]
    ports: [{port: 8080}, {port: 8443}, {port: 9090}, {port: 10250}, {port: 5353, protocol: UDP}]
`,
  )
  .join("---");

function recordOf(...ends: readonly (readonly [FlowPeer, FlowPeer])[]): string {
  return JSON.stringify(testRecord(ends.map(([source, destination]) => testFlow(source, destination, DENIAL))));
}

function assertFits(text: string, names: readonly string[]): void {
  const tooLong = text.split("\n").filter((line) => line.length > 120);
  assert.deepEqual(tooLong, []);
  for (const name of names) assert.ok(text.includes(name), `${name} is missing from:\n${text}`);
}

test("a table omits the columns that do not fit 120 columns, and -o wide has them", async () => {
  const record = recordOf([{ kind: "external", name: IPV6, address: IPV6 }, testPeer(METRICS)]);
  const { out, err } = await runCli(["flows", "--flows", "-"], record);
  assertFits(out + err, [IPV6, METRICS]);
  assert.match(out, /^SOURCE +DESTINATION +PORT +VERDICT +COUNT\n.* deny +1\n$/);
  assert.match(err, /^note: Use -o wide .*: POLICY$/m);
  const wide = await runCli(["flows", "--flows", "-", "-o", "wide"], record);
  assert.ok(wide.out.includes(`${METRICS}, no rule`), wide.out);
});

test("a row whose names alone are too long continues on the next line, and displaces no other row", async () => {
  const record = recordOf(
    [testPeer(OPERATOR), testPeer(METRICS)],
    [{ kind: "node", name: NODE, address: IPV6 }, testPeer("shop/db")],
    [testPeer("shop/web"), testPeer("shop/db")],
  );
  const { out } = await runCli(["flows", "--flows", "-"], record);
  assertFits(out, [OPERATOR, METRICS, NODE]);
  assert.equal(out.match(/ deny$/gm)?.length, 3);
  const [header = "", ...rows] = out.split("\n");
  const shortRow = rows.find((row) => row.startsWith("shop/web")) ?? "";
  assert.equal(shortRow.indexOf("deny"), header.indexOf("VERDICT"));
});

for (const command of ["connectivity", "rules"])
  test(`${command} fits 120 columns without truncating a name`, async () => {
    const { code, out } = await runCli([command, "-f", "-"], MANIFESTS);
    assert.equal(code, 0);
    assertFits(out, [METRICS, OPERATOR]);
  });

test("a draft and its warnings fit 120 columns", async () => {
  const record = testRecord([testFlow(testPeer(METRICS), testPeer("shop/db"), { direction: "ingress" })]);
  const { out, err } = await runCli(["suggest", "-n", "shop", "--flows", "-"], JSON.stringify(record));
  assertFits(out + err, [METRICS]);
});
