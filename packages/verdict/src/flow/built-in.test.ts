import assert from "node:assert/strict";
import { test } from "node:test";
import { hostEndpoint, type KV, labelMap, profileRules, update, workload } from "@bulrush/calc/testing";
import { Explainer } from "./explainer.ts";
import type { Flow } from "./flow.ts";

function resource(kind: string, name: string, spec: object, labels: object = {}): KV {
  return { key: { type: "Resource", kind, namespace: "", name }, value: { metadata: { name, labels }, spec } } as KV;
}

const internal = (...addresses: string[]) => ({
  addresses: addresses.map((address) => ({ address, type: "InternalIP" })),
});
const setting = (name: string, value: string, hostname?: string): KV =>
  ({ key: hostname ? { type: "HostConfig", hostname, name } : { type: "GlobalConfig", name }, value }) as KV;

/** Both nodes have a host endpoint that allows nothing. The pod `closed` has no profile, so it may send nothing. */
const CLUSTER: readonly KV[] = [
  profileRules("open", [{ action: "allow" }], [{ action: "allow" }]),
  resource("Node", "one", internal("192.168.0.1", "2001:db8::1")),
  resource("Node", "two", internal("192.168.0.2", "10.0.2.1"), { zone: "edge" }),
  ...["one", "two"].map((node) => hostEndpoint("eth0", { name: "eth0", profile_ids: [] }, node)),
  workload("a", { profile_ids: ["open"], ipv4_nets: ["10.0.1.1/32"] }, "one"),
  workload("closed", { profile_ids: [], ipv4_nets: ["10.0.1.2/32"], ipv6_nets: ["fd00::2/128"] }, "one"),
  workload("listed", { profile_ids: ["open"], ipv4_nets: ["10.0.2.1/32"] }, "two"),
];
const OUTSIDE = { address: "192.0.2.9" };

function verdictOf(flow: Pick<Flow, "source" | "destination"> & Partial<Flow>, ...more: readonly KV[]): string {
  const explainer = new Explainer();
  explainer.update([...CLUSTER, ...more].map(({ key, value }) => update(key, value)));
  return explainer.explain({ protocol: "tcp", port: 22, ...flow }).verdict;
}

test("each node has the failsafe ports of its own FelixConfiguration", () => {
  const ssh = (...more: KV[]): string[] =>
    ["one", "two"].map((host) => verdictOf({ source: OUTSIDE, destination: { host } }, ...more));
  const name = "FailsafeInboundHostPorts";
  assert.deepEqual(ssh(), ["allow", "allow"]);
  assert.deepEqual(ssh(setting(name, "none", "one")), ["deny", "allow"]);
  assert.deepEqual(ssh(setting(name, "none"), setting(name, "tcp:22", "one")), ["allow", "deny"]);
  const selected = resource("FelixConfiguration", "edge", {
    nodeSelector: "zone == 'edge'",
    failsafeInboundHostPorts: [],
  });
  assert.deepEqual(ssh(selected), ["allow", "deny"]);
});

test("DefaultEndpointToHostAction follows a pod's egress policy, and neighbor discovery precedes it", () => {
  const toNode = { source: { workload: "a" }, destination: { host: "one" } };
  const drop = setting("DefaultEndpointToHostAction", "Drop");
  assert.equal(verdictOf(toNode, drop), "deny");
  assert.equal(verdictOf(toNode, drop, setting("DefaultEndpointToHostAction", "Return", "one")), "allow");
  const icmp = (type: number): string =>
    verdictOf({ ...toNode, source: { workload: "closed" }, protocol: "icmpv6", ipVersion: 6, icmp: { type } }, drop);
  assert.deepEqual([135, 134, 128].map(icmp), ["allow", "deny", "deny"]);
});

test("a pod whose address a Node lists counts as a node for tunnel packets", () => {
  const toListed = { destination: { workload: "listed" }, protocol: "udp" };
  for (const source of [{ workload: "a" }, OUTSIDE])
    assert.deepEqual(
      [4789, 4790].map((port) => verdictOf({ ...toListed, source, port })),
      ["deny", "allow"],
    );
  assert.equal(verdictOf({ ...toListed, source: { host: "two" }, port: 4789 }), "allow");
});

test("host endpoint policy does not apply to the port of an enabled WireGuard device", () => {
  const flow = { source: OUTSIDE, destination: { host: "one" }, protocol: "udp", port: 51820 };
  assert.deepEqual([verdictOf(flow), verdictOf(flow, setting("WireguardEnabled", "true"))], ["deny", "allow"]);
});

test("a pod's egress in an IP version that it lacks gets the policy's verdict if it may have a second veth", () => {
  const egress = [
    { action: "deny", src_selector: "app == 'six'", dst_nets: ["192.0.2.9/32"] },
    { action: "allow" },
  ] as const;
  const cluster = [
    ...CLUSTER,
    profileRules("six", [], [...egress]),
    profileRules("from-one", [{ action: "allow", src_nets: ["192.168.0.1/32"] }], []),
    hostEndpoint("eth0", { name: "eth0", profile_ids: ["from-one"] }, "two"),
    workload(
      "six",
      { profile_ids: ["six"], labels: labelMap({ app: "six" }), ipv4_nets: [], ipv6_nets: ["fd00::6/128"] },
      "one",
    ),
  ];
  const explainer = new Explainer();
  explainer.update(cluster.map(({ key, value }) => update(key, value)));
  for (const [from, destination, verdict, note] of [
    ["six", { address: "192.0.2.10" }, "allow", /deny if the pod has no second veth/],
    ["six", { address: "192.168.0.2" }, "allow", /node one masquerades/],
    ["six", OUTSIDE, "deny", /^$/],
    ["six", { address: "10.0.1.1" }, "deny", /^$/],
    ["a", { address: "2001:db8:9::9" }, "deny", /allow if the pod has a second veth/],
  ] as const) {
    const result = explainer.explain({ source: { workload: from }, destination, protocol: "tcp", port: 443 });
    assert.equal(result.verdict, verdict, destination.address);
    assert.match(result.notes?.join() ?? "", note, destination.address);
  }
});
