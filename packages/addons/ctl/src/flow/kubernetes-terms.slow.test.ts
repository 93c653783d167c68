import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { CalcGraph, DataplaneState } from "@bulrush/calc";
import { convertResources } from "@bulrush/convert";
import { readYamlDocument } from "@bulrush/kube/yaml";
import type { Direction, Resource, Update } from "@bulrush/model";
import { randomRule, type Vocabulary } from "@bulrush/model/testing";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { Explainer, explainFlow, type Flow, type FlowEnd, type FlowVerdict, type SideVerdict } from "@bulrush/verdict";
import type { Output } from "../cli/io.ts";
import { verdictText } from "./print-verdict.ts";

const PODS = [
  ["shop", "db", { app: "db" }, "node-1"],
  ["shop", "web", { app: "web", zone: "a" }, "node-2"],
  ["shop", "guest", { app: "guest", "pod-template-hash": "x1" }, "node-2"],
  ["ops", "probe", { on: "true", zone: "1" }, "node-2"],
  ["ops", "bare", {}, "node-2"],
] as const;

const CLUSTER: readonly object[] = [
  ...Object.entries({ shop: {}, ops: { team: "ops" } }).map(([name, labels]) => ({
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name, labels: { ...labels, "kubernetes.io/metadata.name": name } },
  })),
  ...PODS.map(([namespace, name, labels, nodeName], i) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace, labels },
    spec: { nodeName, containers: [{ name: "c", ports: [{ name: "http", containerPort: 80 }] }] },
    status: { phase: "Running", podIP: `10.0.0.${i + 1}` },
  })),
];

function policy(name: string, direction: Direction, rules: readonly unknown[]): object {
  const spec = {
    podSelector: { matchLabels: { app: "db" } },
    policyTypes: [direction === "ingress" ? "Ingress" : "Egress"],
    [direction]: rules,
  };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name, namespace: "shop" }, spec };
}

function updatesOf(policies: readonly object[]): readonly Update[] {
  const { updates, problems } = convertResources([...CLUSTER, ...policies] as Resource[]);
  assert.deepEqual(problems, []);
  return updates;
}

function explain(policies: readonly object[], flow: Flow): FlowVerdict {
  const explainer = new Explainer();
  explainer.update(updatesOf(policies));
  return explainer.explain(flow, true);
}

function textOf(verdict: FlowVerdict, withSteps = false): string {
  const out = { style: (_, text) => text } as Output;
  return verdictText({ from: "a", to: "b", protocol: "" }, verdict, out, withSteps);
}

/** Returns a flow between shop/db and a peer. */
function flowOf(direction: Direction, peer: FlowEnd, port = 5432, protocol = "tcp"): Flow {
  const db = { workload: "shop/db" };
  const [source, destination] = direction === "ingress" ? [peer, db] : [db, peer];
  return { source, destination, protocol, ...(protocol !== "icmp" && { port }) };
}

const WEB = { podSelector: { matchLabels: { app: "web" } } };
const OPS = { namespaceSelector: { matchLabels: { team: "ops" } } };
const GUEST = { workload: "shop/guest" };

const MISMATCHES: readonly (readonly [Direction, rule: object, peer: FlowEnd, expected: string])[] = [
  [
    "ingress",
    { from: [WEB], ports: [{ port: 5432 }] },
    GUEST,
    "allows TCP port 5432, but only from pods with app=web in namespace shop; shop/guest has app=guest",
  ],
  [
    "ingress",
    { from: [{ podSelector: {} }], ports: [{ port: 80, endPort: 90 }, { protocol: "UDP" }] },
    GUEST,
    "allows traffic from shop/guest, but only on TCP ports 80-90, all UDP ports",
  ],
  [
    "ingress",
    { from: [OPS], ports: [{ port: 80 }] },
    GUEST,
    "allows only TCP port 80 from all pods in namespaces with team=ops; namespace shop has no label team",
  ],
  [
    "ingress",
    { from: [{ namespaceSelector: {} }] },
    { address: "192.0.2.1" },
    "allows all ports, but only from all pods in any namespace; 192.0.2.1 is not a pod",
  ],
  [
    "ingress",
    { from: [{ ipBlock: { cidr: "10.0.0.0/8", except: ["10.0.0.0/24"] } }] },
    GUEST,
    "allows all ports, but only from 10.0.0.0/8 except 10.0.0.0/24; shop/guest has the address 10.0.0.3",
  ],
  [
    "egress",
    { to: [WEB], ports: [{ port: "http" }] },
    GUEST,
    'allows only TCP port "http" to pods with app=web in namespace shop; shop/guest has app=guest',
  ],
  [
    "egress",
    { to: [WEB], ports: [{ port: "http" }] },
    { workload: "shop/web" },
    'allows traffic to shop/web, but only on TCP port "http"; the destination has no such name for port 5432',
  ],
];

for (const [direction, rule, peer, expected] of MISMATCHES)
  test(`explains that an ${direction} rule ${expected}`, () => {
    const lines = textOf(explain([policy("p", direction, [rule])], flowOf(direction, peer))).split("\n");
    assert.deepEqual(
      lines.filter((line) => line.startsWith(`  NetworkPolicy shop/p ${direction}[`)),
      [`  NetworkPolicy shop/p ${direction}[0] ${expected}`],
    );
  });

test("says that no NetworkPolicy selects a pod that is not isolated", () => {
  assert.match(textOf(explain([], flowOf("ingress", GUEST))), /^ {2}no NetworkPolicy selects shop\/guest for egress$/m);
});

test("names the rules of a ClusterNetworkPolicy by their position and name", () => {
  const from = [{ namespaces: { matchLabels: { team: "ops" } } }, { namespaces: { matchLabels: { team: "dev" } } }];
  const ingress = [
    { action: "Pass", from },
    { action: "Deny", name: "rest", from: [{ namespaces: {} }] },
  ];
  const spec = { tier: "Admin", priority: 1, subject: { namespaces: {} }, ingress };
  const admin = {
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    metadata: { name: "c" },
    spec,
  };
  const denied = textOf(explain([admin], flowOf("ingress", GUEST)), true);
  assert.match(denied, /^ingress: deny by ClusterNetworkPolicy c ingress\[1\] \("rest"\)$/m);
  const passed = textOf(explain([admin], flowOf("ingress", { workload: "ops/bare" })), true);
  assert.match(
    passed,
    /ClusterNetworkPolicy c ingress\[0\]: matched, pass: passes all ports from all pods in namespaces with team=ops$/m,
  );
  assert.doesNotMatch(denied + passed, INTERNAL);
});

test("keeps tiers and the author's selectors for a Calico policy", () => {
  const ingress = [{ action: "Allow", source: { selector: "app=='web'", namespaceSelector: "team=='ops'" } }];
  const calico = {
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "c", namespace: "shop" },
    spec: { ingress },
  };
  const text = textOf(explain([calico, policy("p", "ingress", [])], flowOf("ingress", GUEST)), true);
  assert.match(text, /^ingress: deny by the end of tier default$/m);
  assert.match(
    text,
    /\{selector: app=='web', namespaceSelector: team=='ops'\} \(shop\/guest: namespace shop has no label team; /,
  );
  assert.match(text, /to allow it, add this rule/);
  assert.doesNotMatch(text, /pcns|projectcalico/);
});

test("the graph of one node explains a remote peer, given by address, like the graph of all nodes", () => {
  const policies = [policy("p", "ingress", [{ from: [WEB, OPS] }, { from: [WEB], ports: [{ port: 1 }] }])];
  const state = new DataplaneState();
  const graph = new CalcGraph({
    hostname: "node-1",
    sink: (message) => message.msg !== "DatastoreNotReady" && state.apply(message),
  });
  graph.onUpdates(updatesOf(policies));
  graph.onStatusUpdated("in-sync");
  graph.flush();
  const flow = flowOf("ingress", { address: "10.0.0.3" });
  const lookups = { describeIpSet: graph.describeIpSet.bind(graph), itemsAt: graph.itemsAt.bind(graph) };
  assert.deepEqual(explainFlow(state, flow, { ...lookups, whatIf: true }).ingress, explain(policies, flow).ingress);
});

const INTERNAL =
  /tier|profile|pcns|pcsa|kns\.|ksa\.|knp\.|projectcalico|KubernetesN|KubernetesC|==|&&|\|\||has\(|all\(|IP set|rule \d|undefined/i;

function randomSelector(choose: Choices, key: string, values: readonly string[]): object {
  return choose.pick([
    {},
    { matchLabels: { [key]: choose.pick(values) } },
    { matchExpressions: [{ key, operator: choose.pick(["In", "NotIn"]), values }] },
    { matchLabels: { zone: "a" }, matchExpressions: [{ key, operator: choose.pick(["Exists", "DoesNotExist"]) }] },
  ]);
}

const RULES: Vocabulary = {
  values: {
    podSelector: (choose) => randomSelector(choose, "app", ["web", "api"]),
    namespaceSelector: (choose) =>
      randomSelector(choose, choose.pick(["team", "kubernetes.io/metadata.name"]), ["ops", "dev"]),
    cidr: ["10.0.0.0/24", "fd00::/8", "192.0.2.0/24"],
    except: ["10.0.0.2/31"],
    protocol: ["TCP", "UDP"],
    port: [50, 80, "http"],
    endPort: [60],
  },
  chances: { ports: 0.75, except: 0.9, endPort: 0.8 },
};

test("explanations of random NetworkPolicies have no internal terms, the manifest's rule numbers and a sufficient missing rule", () => {
  const choose = new Choices(seededRandom(SEED));
  const seen = { allow: 0, deny: 0 };
  const hasBoth = (): boolean => seen.allow > 0 && seen.deny > 0;
  for (let round = 0; round < (IS_LONG || !hasBoth() ? 5000 : 50); round++) {
    const direction = choose.pick<Direction>(["ingress", "egress"]);
    const rules = choose.many(3, () => randomRule(choose, "KubernetesNetworkPolicy", direction, RULES));
    const peer = choose.pick<FlowEnd>([
      ...PODS.slice(1).map(([namespace, name]) => ({ workload: `${namespace}/${name}` })),
      direction === "egress" && choose.chance(0.5) ? { domain: "example.com" } : { address: "192.0.2.1" },
    ]);
    const flow = flowOf(direction, peer, choose.pick([53, 80, 5432]), choose.pick(["tcp", "tcp", "udp", "icmp"]));
    const sideWith = (list: readonly unknown[]): SideVerdict =>
      explain([policy("p", direction, list)], flow)[direction] ?? assert.fail();
    const verdict = explain([policy("p", direction, rules)], flow);
    const side = verdict[direction] ?? assert.fail();
    const text = textOf(verdict);
    const message = `${JSON.stringify({ rules, flow })}\n${text}`;
    assert.doesNotMatch(text + textOf(verdict, true), INTERNAL, message);
    const numbers = [...text.matchAll(/^(?:\w+: allow by| ) NetworkPolicy shop\/p \w+\[(\d+)\]/gm)].map(([, n]) =>
      Number(n),
    );
    seen[side.verdict]++;
    if (side.verdict === "allow") {
      assert.deepEqual(numbers, [rules.findIndex((rule) => sideWith([rule]).verdict === "allow")], message);
      continue;
    }
    assert.deepEqual(numbers, [...rules.keys()], message);
    // Without its ports, a rule allows the flow exactly if the explanation blames only the port.
    for (const [i, rule] of rules.entries())
      assert.equal(
        side.steps[i]?.why.includes("but only on"),
        sideWith([{ ...rule, ports: [] }]).verdict === "allow",
        message,
      );
    const missing = readYamlDocument(/^ {4}(- .*)$/m.exec(text)?.[1] ?? "");
    assert.ok("value" in missing, message);
    assert.equal(sideWith([...rules, ...(missing.value as unknown[])]).verdict, "allow", message);
  }
  assert.ok(hasBoth(), JSON.stringify(seen));
});
