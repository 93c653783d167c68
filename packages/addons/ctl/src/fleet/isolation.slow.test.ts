import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestManager } from "@bulrush/manager/testing";
import type { IsolationView } from "@bulrush/proto/admin";
import { waitFor } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { runTypha } from "../testing/running-typha.ts";

const kubernetes = (spec: object) => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  spec: { podSelector: {}, ...spec },
});
const calico = (kind: string, spec: object) => ({ apiVersion: "projectcalico.org/v3", kind, spec });
const allExcept = (net: string) =>
  kubernetes({ policyTypes: ["Egress"], egress: [{ to: [{ ipBlock: { cidr: "0.0.0.0/0", except: [net] } }] }] });
const BASELINE = {
  apiVersion: "policy.networking.k8s.io/v1alpha2",
  kind: "ClusterNetworkPolicy",
  metadata: { name: "baseline" },
  spec: {
    tier: "Baseline",
    priority: 1,
    subject: { namespaces: { matchLabels: { case: "baseline" } } },
    ingress: [{ action: "Deny", from: [{ namespaces: {} }] }],
  },
};

/** Each namespace has one workload with two pods, labeled `track: stable` and `track: canary`. */
const CASES: [namespace: string, ingress: number, egress: number, policy?: object][] = [
  ["allow-all", 0, 0, kubernetes({ ingress: [{}] })],
  ["any-pod", 1, 0, kubernetes({ ingress: [{ from: [{ namespaceSelector: {} }] }] })],
  ["baseline", 1, 0, BASELINE],
  ["canary", 0, 0, kubernetes({ podSelector: { matchLabels: { track: "stable" } } })],
  ["closed", 1, 1, kubernetes({ policyTypes: ["Ingress", "Egress"] })],
  ["internet-only", 0, 1, allExcept("10.0.0.0/8")],
  ["no-metadata", 0, 0, allExcept("169.254.169.254/32")],
  ["no-policy", 0, 0],
  ["one-port", 1, 0, kubernetes({ ingress: [{ ports: [{ port: 80 }] }] })],
  ["pass", 0, 0, calico("NetworkPolicy", { ingress: [{ action: "Pass" }] })],
  ["staged", 0, 0, calico("StagedNetworkPolicy", { types: ["Ingress"] })],
];

test("status shows the isolated workloads of each namespace, the most open first", async (t) => {
  const objects = CASES.flatMap(([namespace, , , policy], i) => [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace, labels: { case: namespace } } },
    ...["stable", "canary"].map((track, j) => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { namespace, name: `web-${track}`, generateName: "web-", labels: { track } },
      spec: { nodeName: "node-a" },
      status: { phase: "Running", podIP: `10.0.${i}.${j + 1}` },
    })),
    ...(policy ? [{ metadata: { namespace, name: "policy" }, ...policy }] : []),
  ]);
  const typha = await runTypha(t, { "all.yaml": objects.map((each) => JSON.stringify(each)).join("\n---\n") });
  const manager = startTestManager(t, {}, { MANAGER_TYPHAADDR: typha.addr });
  const env = { MANAGER_ADMINPORT: String((await manager.apiListening)?.port) };
  const status = async (...args: string[]): Promise<string> =>
    (await runCli(["status", "--admin", typha.admin, ...args], "", env)).out;
  await waitFor("the state", () => manager.state.status === "in-sync");
  assert.match(await status(), /may not be enforcing/);

  typha.connectAgent("node-a");
  const { isolation } = JSON.parse(await status("--wait", "-ojson")) as { isolation: IsolationView };
  const expected = CASES.map(([namespace, ingress, egress]) => ({ namespace, workloads: 1, ingress, egress }));
  assert.deepEqual(
    isolation.namespaces.map(({ open: _open, ...counts }) => counts),
    expected,
  );
  const text = await status();
  assert.match(text, /^Isolation: +4 of 11 workloads isolated for ingress, 2 for egress\n\nNAMESPACE/m);
  assert.match(text, /^no-policy +1 +0 +0$[^]*^any-pod +1 +1 +0$[^]*and 1 more namespace;/m);
  assert.doesNotMatch(text, /^closed|protected/m);
  assert.match(await status("-owide"), /^closed +1 +1 +1$/m);
});

test("isolation is unknown, and status succeeds, if the manager is absent or not in sync", async (t) => {
  const typha = await runTypha(t);
  typha.connectAgent("node-a");
  const loading = startTestManager(t, {}, { MANAGER_TYPHAADDR: "127.0.0.1:1" });
  for (const [port, reason] of [
    [1, undefined],
    [(await loading.apiListening)?.port, "not in sync"],
  ]) {
    const argv = ["status", "--wait", "--admin", typha.admin];
    const env = { MANAGER_ADMINPORT: String(port) };
    const { code, out } = await runCli(argv, "", env);
    assert.equal(code, 0, out);
    if (reason === undefined) assert.doesNotMatch(out, /^Isolation:/m);
    else assert.match(out, new RegExp(`^Isolation: +unknown; .*${reason}`, "m"));
    assert.match((await runCli([...argv, "-ojson"], "", env)).out, /"isolation": null/);
  }
});
