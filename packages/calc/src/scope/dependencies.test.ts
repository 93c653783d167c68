/** Checks docs/design/scopes.md row by row: what makes a node need a key, and what nearly does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setOrDelete } from "@bulrush/base";
import {
  formatKey,
  NAMESPACE_LABEL,
  OVER_BUDGET_LABEL,
  parseKey,
  type PeerGroup,
  type Policy,
  type Rule,
  UNKNOWN_ORDER,
  UNKNOWN_TIER,
} from "@bulrush/model";
import {
  hostEndpoint,
  labelMap,
  networkSet,
  policy,
  profileLabels,
  profileRules,
  slice,
  tier,
  workload,
} from "../testing/fixtures.ts";
import type { KV } from "../testing/harness.ts";
import { ScopeIndex } from "./scope-index.ts";

const pod = (app: string, node: string, net: string): KV =>
  workload(app, { labels: labelMap({ app, [NAMESPACE_LABEL]: "shop" }), ipv4_nets: [net], profile_ids: [app] }, node);
const resource = (kind: string, id: string, spec: object): KV => {
  const [name = "", namespace = ""] = id.split("/").reverse();
  return { key: { type: "Resource", kind, namespace, name }, value: { metadata: { name, namespace }, spec } } as KV;
};
const routeSource = (value: unknown): KV => resource("FelixConfiguration", "default", { routeSource: value });

/** The keys that node n1 needs only for a reason. Peer groups are listed by their address. */
const OPTIONAL = {
  "web pod": pod("web", "n10", "10.0.0.2/32"),
  "job pod": pod("job", "n10", "10.0.0.3/32"),
  "web labels": profileLabels("web", {}),
  "web rules": profileRules("web"),
  host: hostEndpoint("eth0", { labels: labelMap({ app: "host" }) }, "n10"),
  set: networkSet("partners", ["192.0.2.0/24"], { app: "partners" }),
  "api service": resource("KubernetesService", "default/api", { ports: [{ port: 5353 }] }),
  "dns service": resource("KubernetesService", "default/dns", { ports: [{ port: 9153 }, { port: 53 }] }),
  "api slice": slice("api-1", "api", ["10.0.0.4"]),
  "api2 slice": slice("api2-1", "api2", ["10.0.0.5"]),
  "dns slice": slice("dns-1", "dns", ["10.0.0.6"]),
};
type Optional = keyof typeof OPTIONAL;
const BASE = [pod("db", "n1", "10.0.0.1/32"), resource("Node", "n10", { podCIDRs: [] }), ...Object.values(OPTIONAL)];

/** Returns the paths that n1 holds, and the addresses of its complete peer groups. Both orders of events must agree. */
function scopeOf(...kvs: readonly KV[]): ReadonlySet<string> {
  const [streamed, snapshot] = [true, false].map((isConnectedFirst) => {
    const index = new ScopeIndex();
    const held = new Map<string, unknown>();
    const subscription = index.subscribe("n1", (part) => {
      for (const { path, value } of [part].flat()) setOrDelete(held, path, value);
    });
    const request = (): void => subscription.request({ allPeers: false, namespaces: [] });
    if (isConnectedFirst) request();
    for (const { key, value } of [...BASE, ...kvs])
      index.apply([{ key, path: formatKey(key), value, revision: "1", updateType: "unknown" }]);
    if (!isConnectedFirst) request();
    const groupOf = (path: string) =>
      parseKey(path)?.type === "PeerGroup" ? (held.get(path) as PeerGroup) : undefined;
    return new Set([...held.keys()].flatMap((path) => (groupOf(path)?.reduced ? [] : (groupOf(path)?.nets ?? path))));
  });
  assert.deepEqual(streamed, snapshot);
  return streamed ?? new Set();
}

const holds = (scope: ReadonlySet<string>, { key, value }: KV): boolean =>
  scope.has(formatKey(key)) || (key.type === "WorkloadEndpoint" && scope.has(Object(value).ipv4_nets[0]));

const WEB_SELECTOR = "app == 'web'";
const FROM_WEB: Rule = { action: "allow", src_selector: WEB_SELECTOR };
const TO_WEB: Rule = { action: "allow", dst_selector: WEB_SELECTOR };
const TO_PORT: Rule = { action: "allow", protocol: "tcp", dst_ports: ["http"] };
const BY_NAME: Rule = { action: "allow", dst_domains: ["example.com"] };
const HINT = { selector: "app == 'none'", performance_hints: ["AssumeNeededOnEveryNode"] } as const;

const ingress = (rule: Rule, fields: Partial<Policy> = {}): KV => policy("p", { inbound_rules: [rule], ...fields });
const egress = (...rules: Rule[]): KV => policy("p", { outbound_rules: rules });
const inShop = (fields: Partial<Policy>): KV => policy("p", fields, "NetworkPolicy", "shop");
const reverting = (previous: KV, fields: Partial<Policy> = {}): KV =>
  policy("p", { ...fields, rollback: { deadlineMs: 1, previous: previous.value as Policy } });
const overBudget = (namespace: string): KV => networkSet(`${namespace}/big`, [], { [OVER_BUDGET_LABEL]: "contents" });
const deleted = ({ key }: KV): KV => ({ key }) as KV;
const inTeamA = (profile: string): KV => profileLabels(profile, { team: "a" });
const HOST_ENDPOINT = hostEndpoint("eth0", { labels: labelMap({ uplink: "" }) }, "n1");
const DENY = [{ action: "log" }, { action: "deny" }] as const;

const WEB: Optional[] = ["web pod", "web labels"];
const PODS: Optional[] = [...WEB, "job pod"];
const SERVICES: Optional[] = ["api service", "dns service", "dns slice"];

const NEEDS: readonly [string, readonly KV[], readonly Optional[]][] = [
  ["no policy", [], []],
  ["the source of an ingress rule", [ingress(FROM_WEB)], WEB],
  ["the destination of an egress rule", [egress(TO_WEB)], WEB],
  ["the source of an egress rule", [egress(FROM_WEB)], WEB],
  ["a negated source", [ingress({ action: "allow", "!src_selector": WEB_SELECTOR })], WEB],
  ["a rule of its pod's profile", [profileRules("db", [FROM_WEB])], WEB],
  ["a rule of another pod's profile", [profileRules("job", [FROM_WEB])], []],
  ["a policy for another node's pod", [ingress(FROM_WEB, { selector: "app == 'job'" })], []],
  ["a host endpoint as a peer", [ingress({ src_selector: "app == 'host'" })], ["host"]],
  ["a network set as a peer", [ingress({ src_selector: "app == 'partners'" })], ["set"]],
  ["the destination of an ingress rule, which is local", [ingress(TO_WEB)], []],
  ["that destination in a deny rule", [ingress({ ...TO_WEB, action: "deny" })], WEB],
  ["that destination in a policy for forwarded traffic", [ingress(TO_WEB, { apply_on_forward: true })], WEB],
  ["that destination in a pre-DNAT policy", [ingress(TO_WEB, { pre_dnat: true })], WEB],
  ["that destination in an untracked policy", [ingress(TO_WEB, { untracked: true })], WEB],
  ["that destination in a policy whose tier is unknown", [ingress(TO_WEB, { tier: UNKNOWN_TIER })], WEB],
  ["a named port of an ingress rule", [ingress(TO_PORT)], ["host"]],
  ["a named port of an egress rule", [egress(TO_PORT)], [...PODS, "host"]],
  ["a named port with a selector", [egress({ ...TO_PORT, ...TO_WEB })], WEB],
  ["a nodes peer", [egress({ dst_node_selector: "all()" })], []],
  ["a policy for its host endpoint", [HOST_ENDPOINT, ingress(FROM_WEB, { selector: "has(uplink)" })], WEB],
  ["a policy that selects its pod's profile", [inTeamA("db"), ingress(FROM_WEB, { selector: "team == 'a'" })], WEB],
  ["that policy before the profile", [ingress(FROM_WEB, { selector: "team == 'a'" }), inTeamA("db")], WEB],
  ["a rule that selects a peer's profile", [ingress({ src_selector: "team == 'a'" }), inTeamA("web")], WEB],
  ["a rule that selects another value", [ingress({ src_selector: "team == 'ab'" }), inTeamA("web")], []],
  ["a deleted rule", [ingress(FROM_WEB), policy("p", {})], []],
  ["a deleted policy", [ingress(FROM_WEB), deleted(ingress(FROM_WEB))], []],
  ["a policy that has lost the hint", [ingress(FROM_WEB, HINT), ingress(FROM_WEB, { selector: "has(none)" })], []],
  ["a policy for a deleted pod", [ingress(FROM_WEB), deleted(pod("db", "n1", ""))], []],
  ["a deleted peer", [ingress(FROM_WEB), deleted(OPTIONAL["web pod"])], []],
  ["a rule for all peers", [ingress({ src_selector: "all()" })], [...PODS, "host", "set"]],
  ["a Service", [egress({ dst_service: "api", dst_service_ns: "default" })], ["api slice"]],
  ["a Service of that name in another namespace", [egress({ dst_service: "api", dst_service_ns: "shop" })], []],
  ["a domain name", [egress({ action: "log" }, BY_NAME)], SERVICES],
  [
    "a network set with a domain name",
    [
      egress({ dst_selector: "app == 'names'" }),
      {
        ...networkSet("names", [], {}),
        value: { nets: [], labels: labelMap({ app: "names" }), allowedEgressDomains: ["example.com"] },
      },
    ],
    SERVICES,
  ],
  ["a rule of the version that a policy reverts to", [reverting(ingress(FROM_WEB))], WEB],
  ["a rule of an unconfirmed version", [reverting(policy("p", {}), { inbound_rules: [FROM_WEB] })], WEB],
  [
    "a policy that selects its pod only after reverting",
    [reverting(ingress(FROM_WEB), { selector: "has(none)" })],
    WEB,
  ],
  ["a policy with the hint", [ingress(FROM_WEB, HINT)], WEB],
  ["a policy that reverts to the hint", [reverting(ingress(FROM_WEB, HINT), { selector: "has(none)" })], WEB],
  ["a namespaced policy with the hint", [inShop({ ...HINT, inbound_rules: [FROM_WEB] })], []],
  [
    "an ingress deny rule and an over-budget set",
    [inShop({ inbound_rules: DENY }), overBudget("shop")],
    [...PODS, "host"],
  ],
  [
    "an egress deny rule and an over-budget set",
    [inShop({ outbound_rules: DENY }), overBudget("shop")],
    [...PODS, "host"],
  ],
  ["an allow rule and an over-budget set", [inShop({ inbound_rules: [{ action: "allow" }] }), overBudget("shop")], []],
  ["a deny rule and another namespace's over-budget set", [inShop({ inbound_rules: DENY }), overBudget("shop2")], []],
  ["a deny rule and a set within the budget", [inShop({ inbound_rules: DENY }), networkSet("shop/small", [], {})], []],
  ["a tier with an invalid order", [tier("t", { order: UNKNOWN_ORDER })], PODS],
  ["a tier without an order", [tier("t")], []],
  ["routes by workload address", [routeSource("WorkloadIPs")], PODS],
  ["an invalid route source", [routeSource(["CalicoIPAM"])], PODS],
  ["routes by IPAM block", [routeSource("calicoipam")], []],
  ["no route source", [routeSource(undefined)], []],
  ["a global RouteSource", [{ key: { type: "GlobalConfig", name: "RouteSource" }, value: "WorkloadIPs" }], PODS],
  [
    "a node's RouteSource",
    [{ key: { type: "HostConfig", hostname: "n1", name: "routesource" }, value: "WorkloadIPs" }],
    PODS,
  ],
  ["another setting", [{ key: { type: "GlobalConfig", name: "RouteSourceX" }, value: "WorkloadIPs" }], []],
];

for (const [cause, kvs, expected] of NEEDS)
  test(`for ${cause}, a node needs ${expected.join(", ") || "nothing more"}`, () => {
    const scope = scopeOf(...kvs);
    const held = Object.entries(OPTIONAL).flatMap(([name, kv]) => (holds(scope, kv) ? name : []));
    assert.deepEqual(new Set(held), new Set(expected));
  });

test("a node always has its own endpoints and their profiles, and all Nodes, tiers and settings", () => {
  const kvs: KV[] = [
    hostEndpoint("eth0", { profile_ids: ["host"] }, "n1"),
    ...["db", "host"].flatMap((name) => [profileLabels(name, {}), profileRules(name)]),
    resource("Node", "n2", {}),
    tier("t"),
    { key: { type: "HostConfig", hostname: "n2", name: "IPv4VXLANTunnelAddr" }, value: "10.0.2.0" },
  ];
  const scope = scopeOf(...kvs);
  for (const kv of [pod("db", "n1", ""), ...kvs]) assert.ok(scope.has(formatKey(kv.key)), formatKey(kv.key));
});

test("a host endpoint that a node has only for its named ports brings no rules", () => {
  const remote = hostEndpoint("eth1", { profile_ids: ["remote"] }, "n10");
  const [labels, rules] = [profileLabels("remote", {}), profileRules("remote")];
  const scope = scopeOf(remote, labels, rules, ingress(TO_PORT));
  assert.deepEqual(
    [remote, labels, rules].map((kv) => holds(scope, kv)),
    [true, true, false],
  );
});

test("a node has the staged policy that replaces one of its policies, whatever that selects", () => {
  const staged = ["p", "p2"].map((name) => policy(name, { selector: "has(none)" }, "StagedGlobalNetworkPolicy"));
  const scope = scopeOf(policy("p", {}), ...staged);
  assert.deepEqual(
    staged.map((kv) => holds(scope, kv)),
    [true, false],
  );
});
