import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli } from "../testing/run-cli.ts";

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

function runOnTerminal(argv: readonly string[], input: string): Promise<CliResult> {
  return runCli(argv, input, {}, { terminal: true });
}

/** Splits a table into its rows, each with the lines on which it continues. */
function rowsOf(table: string): string[] {
  return table.trimEnd().split(/\n(?! )/);
}

function cellsOf(row: string): string[] {
  return row.split(/\s{3,}/);
}

const MIXED_RECORD = recordOf(
  [testPeer(OPERATOR), testPeer(METRICS)],
  [{ kind: "node", name: NODE, address: IPV6 }, testPeer("shop/db")],
  [testPeer("shop/web"), testPeer("shop/db")],
);

test("a table omits the optional columns that do not fit 120 columns, and -o wide has them", async () => {
  const record = recordOf([{ kind: "external", name: IPV6, address: IPV6 }, testPeer(METRICS)]);
  const { out, err } = await runOnTerminal(["flows", "--flows", "-"], record);
  assertFits(out + err, [IPV6, `${METRICS}, no rule`]);
  assert.match(out, /^SOURCE +DESTINATION +PORT +VERDICT +POLICY\n/);
  assert.match(err, /^note: Use -o wide .*: COUNT$/m);
  const wide = await runOnTerminal(["flows", "--flows", "-", "-o", "wide"], record);
  assert.match(wide.out, /^SOURCE .* COUNT .*\n.*\n$/);
});

test("in a pipe, each denial is one line with its ends and its policy", async () => {
  const { out } = await runCli(["flows", "--flows", "-"], MIXED_RECORD);
  const [, ...rows] = out.trimEnd().split("\n").map(cellsOf);
  const denial = ["80/TCP", "deny", `${METRICS}, no rule`];
  rows.sort(([a = ""], [b = ""]) => a.localeCompare(b));
  assert.deepEqual(rows, [
    [OPERATOR, METRICS, ...denial],
    [`node:${NODE}`, "shop/db", ...denial],
    ["shop/web", "shop/db", ...denial],
  ]);
});

for (const [command, input] of [
  ["flows --flows -", MIXED_RECORD],
  ["connectivity -f -", MANIFESTS],
  ["rules -f -", MANIFESTS],
] as const)
  test(`on a terminal, a long row of "${command}" continues with whole cells on one indented line`, async () => {
    const piped = await runCli(command.split(" "), input);
    const { code, out } = await runOnTerminal(command.split(" "), input);
    assert.equal(code, 0);
    assertFits(out, [METRICS, OPERATOR]);
    assert.deepEqual(rowsOf(out).map(cellsOf), piped.out.trimEnd().split("\n").map(cellsOf));
    for (const row of rowsOf(out)) assert.match(row, /^.+(?:\n {4}\S.*)?$/);
  });

test("a name that is longer than a line is split on a terminal", async () => {
  const name = `shop/${"a".repeat(200)}`;
  const { out } = await runOnTerminal(["flows", "--flows", "-"], recordOf([testPeer("shop/web"), testPeer(name)]));
  assertFits(out, []);
  assert.ok(out.replaceAll("\n", "").includes(name), out);
});

test("a warning is wrapped on a terminal, and is one line in a pipe", async () => {
  const message = `the agent was ${"very ".repeat(20)}slow`;
  const gaps = [{ kind: "not-recording", node: NODE, fromMs: 1000, toMs: 2000, message }];
  const record = JSON.stringify({ ...JSON.parse(MIXED_RECORD), gaps });
  const piped = await runCli(["flows", "--flows", "-"], record);
  assert.match(piped.err, new RegExp(`^warning: .*${message}$`, "m"));
  assertFits((await runOnTerminal(["flows", "--flows", "-"], record)).err, [NODE]);
});

test("on a terminal, a draft and its warnings fit 120 columns", async () => {
  const record = testRecord([testFlow(testPeer(METRICS), testPeer("shop/db"), { direction: "ingress" })]);
  const { out, err } = await runOnTerminal(["suggest", "-n", "shop", "--flows", "-"], JSON.stringify(record));
  assertFits(out + err, [METRICS]);
});

test("on a terminal, a failed policy test fits 120 columns, except for the rule to paste", async () => {
  const file = join(tempDirectory(), "tests.yaml");
  writeFileSync(file, `tests: [{from: ${OPERATOR}, to: ${METRICS}, port: 22, expect: allow}]`);
  const { code, out } = await runOnTerminal(["test", file, "-f", "-"], MANIFESTS);
  assert.equal(code, 1);
  assertFits(out.replace(/^ +- \{from: .*port: 22\}\]\}$/m, ""), [METRICS]);
});

test("get -o wide prints a long selector in full", async () => {
  const selector = `app.kubernetes.io/name == 'prometheus' && app.kubernetes.io/instance == '${NAMESPACE}'`;
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: tempDirectory() };
  const policy = { apiVersion: "projectcalico.org/v3", kind: "GlobalNetworkPolicy", metadata: { name: "p" } };
  const applied = await runCli(["apply", "-f", "-"], JSON.stringify({ ...policy, spec: { selector } }), env);
  assert.equal(applied.code, 0, applied.err);
  const { out } = await runCli(["get", "gnp", "-o", "wide"], "", env);
  assert.ok(out.includes(selector), out);
});
