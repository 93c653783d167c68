import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { NodeProblem } from "@bulrush/proto";
import type { FleetView } from "@bulrush/proto/admin";
import { waitFor } from "@bulrush/testkit";
import { testReport } from "@bulrush/proto/testing";
import { runCli } from "../testing/run-cli.ts";
import { runTypha } from "../testing/running-typha.ts";

const options = { timeout: 120_000 };
const BLOCKED = { kind: "BlockedPod", subject: "shop/web", message: "Pod shop/web is held\x1b", remedy: "Fix it" };
const DEGRADED = {
  kind: "DegradedIdentity",
  subject: "shop/db",
  message: "Pod shop/db is guessed",
  remedy: "Mount it",
};

const pod = (name: string, nodeName: string, podIP?: string): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace: "shop" },
  spec: { nodeName },
  ...(podIP !== undefined && { status: { podIP } }),
});

/** Starts a Typha with three pods, and an agent on node-a that has reported `listed`. */
async function cluster(t: TestContext, listed: readonly NodeProblem[], omitted = 0) {
  const items = [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } },
    pod("web", "node-a", "10.0.0.1"),
    pod("db", "node-a", "10.0.0.2"),
    pod("far", "node-b", "10.0.1.1"),
  ];
  const typha = await runTypha(t, { "all.json": JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
  typha.connectAgent("node-a").report(testReport({ notices: { listed, omitted } }));
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: typha.directory };
  const ctl = (command: string, stdin = "", admin = typha.admin) =>
    runCli([...command.split(" "), "--admin", admin], stdin, env);
  const fleet = await waitFor("the report", async () => {
    const view = JSON.parse((await ctl("status -o json")).out) as FleetView;
    assert.deepEqual(
      view.problems.map(({ kind }) => kind),
      listed.map(({ kind }) => kind),
    );
    return view;
  });
  return { typha, ctl, fleet };
}

test("a blocked pod fails status but not wait", options, async (t) => {
  const { typha, ctl, fleet } = await cluster(t, [BLOCKED, DEGRADED], 4);
  assert.deepEqual(
    fleet.problems.map(({ severity, subject }) => `${severity} ${subject}`),
    ["error shop/web", "warning node-a"],
  );
  assert.equal(fleet.omittedProblems, 4);
  const { code, out } = await ctl("status");
  assert.equal(code, 1);
  assert.match(out, /^error: BlockedPod: Node node-a: Pod shop\/web is held\\u001b\n {2}Remedy: Fix it$/m);
  assert.equal((await ctl(`wait -f ${typha.directory}`)).code, 0);
});

test("a degraded identity leaves status healthy and explain unchanged", options, async (t) => {
  const { ctl } = await cluster(t, [DEGRADED]);
  assert.equal((await ctl("status")).code, 0);
  assert.doesNotMatch((await ctl("explain --live --from shop/web --to shop/db --port 80")).out, /blocked|warning/);
});

test("explain --live gives the reason if a pod's own node blocks it", options, async (t) => {
  const others = ["shop/far", "shop/invalid"].map((subject) => ({ ...BLOCKED, subject }));
  const { ctl } = await cluster(t, [BLOCKED, ...others]);
  const explain = (from: string, to: string) => ctl(`explain --live --from ${from} --to ${to} --port 80`);
  const { out } = await explain("shop/db", "10.0.0.1");
  assert.match(out, /^blocked {2}shop\/db -> 10\.0\.0\.1 .*policy would allow/);
  assert.match(out, /^warning: BlockedPod: Pod shop\/web is held\\u001b\. Fix it\.$/m);
  assert.match((await explain("shop/db", "shop/far")).out, /^allow /);
  assert.match((await explain("shop/invalid", "shop/db")).err, /Unknown pod .*BlockedPod: /);
  const flow = JSON.stringify({ from: "shop/web", to: "shop/far", protocol: "tcp", port: 80 });
  assert.partialDeepStrictEqual(JSON.parse((await ctl("explain --live --flows -", flow)).out), {
    verdict: "allow",
    blocked: ["shop/web"],
    problems: [BLOCKED],
  });
});

test("explain --live says when it cannot tell whether a pod is blocked", options, async (t) => {
  const { ctl } = await cluster(t, [BLOCKED], 4);
  const command = "explain --live --from shop/db --to shop/far --port 80";
  assert.deepEqual((await ctl(command)).out.match(/\S+ may be blocked/g), ["shop/db may be blocked"]);
  const { code, err } = await ctl(command, "", "http://127.0.0.1:1");
  assert.equal(code, 0);
  assert.match(err, /^warning: Cannot check for blocked pods: /);
});

test("wait accepts the manifest of a scheduled pod that has since received an address", options, async (t) => {
  const { ctl } = await cluster(t, []);
  assert.equal((await ctl("wait -f - --timeout 30", JSON.stringify(pod("web", "node-a")))).code, 0);
});
