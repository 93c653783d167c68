import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { runCli } from "../testing/run-cli.ts";
import { nodeLimitProblems } from "./node-limits.ts";

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const peer = (i: number) => ({ podSelector: { matchLabels: { app: `a${i}` } } });
const allPods = (i: number) => ({ matchExpressions: [{ key: `k${i}`, operator: "DoesNotExist" }] });
const pod = (i: number): Resource => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: `pod${i}`, namespace: "shop", labels: { app: `a${i}` } },
  spec: { nodeName: "oak" },
  status: { podIPs: [{ ip: `10.0.0.${i + 1}` }, { ip: `fd00::${i + 1}` }] },
});

function policy(i: number, peers: object[], numbers = [80], podSelector = {}): Resource {
  const ports = numbers.map((port) => ({ port }));
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: `p${i}`, namespace: "shop" },
    spec: {
      podSelector,
      policyTypes: ["Ingress", "Egress"],
      ingress: [{ from: peers, ports }],
      egress: [{ to: peers, ports }],
    },
  };
}

function check(objects: Resource[], env = {}): string[] {
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } };
  const resources = [namespace, ...objects].map((resource) => ({
    resource,
    source: { file: "-", document: 1, line: 1 },
  }));
  const input = { resources, ...convertResources(resources) };
  return [...input.problems, ...nodeLimitProblems(input, env)].map(({ severity, name }) => `${severity} ${name}`);
}

const LEGITIMATE = {
  "500 selector peers with 500 ports": () => [
    ...times(250, pod),
    policy(
      0,
      times(500, (i) => ({ ...peer(i), namespaceSelector: allPods(i) })),
      times(500, (i) => 1 + 2 * i),
    ),
  ],
  "1,000 policies with their own peers and port lists": () => [
    pod(0),
    ...times(1000, (i) => policy(i, [peer(i)], [80, 1000 + i])),
  ],
  "10,000 policies for one pod": () => [pod(0), ...times(10_000, (i) => policy(i, [peer(i % 1000)], [i + 1]))],
  "200 selectors that each match 250 pods": () => [
    ...times(250, pod),
    ...times(200, (i) => policy(i, [peer(i)], [80], allPods(i))),
  ],
};
for (const [title, objects] of Object.entries(LEGITIMATE))
  test(`the default limits admit ${title}`, () => assert.deepEqual(check(objects()), []));

test("reports an error if policies must share a node, and a warning if they might", () => {
  const env = { FELIX_NAMESPACEMAXIPSETS: "1" };
  const separate = times(2, (i) => policy(i, [peer(i)], [80], allPods(i)));
  assert.deepEqual(
    check(
      times(2, (i) => policy(i, [peer(i)])),
      env,
    ),
    ["error p1"],
  );
  assert.deepEqual(check(separate, env), ["warning p1"]);
  assert.deepEqual(check([...separate, pod(0)], env), ["error p1"]);
});

test("predicts the binding limit", () => {
  assert.deepEqual(check([...times(3, pod), policy(0, [])], { FELIX_NAMESPACEMAXPOLICYBINDINGS: "2" }), ["error p0"]);
});

test("validate fails for a policy that exceeds the ruleset cost by itself", async () => {
  const stdin = JSON.stringify(policy(0, [], [80, 443]));
  const { code, err } = await runCli(["validate", "-f", "-"], stdin, { FELIX_NAMESPACEMAXRULESETCOST: "50" });
  assert.equal(code, 1);
  assert.match(err, /^error: .*NetworkPolicy shop\/p0: .*NamespaceMaxRulesetCost.*\[node-limit\]/m);
});
