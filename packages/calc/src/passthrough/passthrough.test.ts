import assert from "node:assert/strict";
import { test } from "node:test";
import type { IPPool, Key, NodeResource, Resource, ResourceKind, Value } from "@bulrush/model";
import type { CalcMessage } from "../graph/message.ts";
import { type KV, GraphHarness, type State, update } from "../testing/harness.ts";
import { policy, profileLabels, profileRules, tier, workload } from "../testing/fixtures.ts";
import { sequence } from "../testing/sequence.ts";

const HOST = "own-node";

function resource(kind: ResourceKind, name: string, fields: object, namespace = ""): KV {
  const metadata = namespace === "" ? { name } : { name, namespace };
  const value = { apiVersion: "projectcalico.org/v3", kind, metadata, ...fields } as Resource;
  return { key: { type: "Resource", kind, namespace, name }, value };
}

function node(name: string, spec: NodeResource["spec"] | undefined, labels?: Record<string, string>): KV {
  return resource("Node", name, { metadata: { name, ...(labels && { labels }) }, ...(spec && { spec }) });
}

function pool(cidr: string, value: Partial<IPPool> = {}): KV {
  const defaults = { ipip: "", ipip_mode: "", vxlan_mode: "", masquerade: false, ipam: true, disabled: false } as const;
  const rest = { disableBGPExport: false, assignment_mode: "Automatic", allowed_uses: ["Workload"] } as const;
  return { key: { type: "IPPool", cidr }, value: { cidr, ...defaults, ...rest, ...value } };
}

const config = (name: string, value: string): KV => ({ key: { type: "GlobalConfig", name }, value });
const hostConfig = (hostname: string, name: string, value: string): KV => ({
  key: { type: "HostConfig", hostname, name },
  value,
});
const READY: KV = { key: { type: "ReadyFlag" }, value: true };

/** Applies a datastore state, flushes the graph and returns the messages of that flush. */
function messagesOf(harness: GraphHarness, state: State): CalcMessage[] {
  harness.setState(state);
  harness.flush();
  return harness.messages;
}

function syncedHarness(config: ConstructorParameters<typeof GraphHarness>[1] = {}): GraphHarness {
  const harness = new GraphHarness(HOST, config);
  harness.inSync();
  harness.flush();
  return harness;
}

const meta = (ipv4: string, ipv6 = "", asnumber = "", ...others: string[]): unknown => ({
  h: {
    msg: "HostMetadataUpdate",
    hostname: "h",
    ipv4_addr: ipv4,
    ipv6_addr: ipv6,
    ...(others.length > 0 && { other_addrs: others }),
    asnumber,
  },
});
const INTERNAL = { address: "10.1.0.1", type: "InternalIP" } as const;
const EXTERNAL = { address: "10.2.0.1", type: "ExternalIP" } as const;

sequence("host metadata prefers BGP addresses, then internal addresses, then external addresses", [
  { name: "none", kvs: [node("h", undefined)], expect: { others: { hostMetadata: meta("") } } },
  {
    name: "BGP",
    kvs: [node("h", { bgp: { ipv4Address: "10.0.0.1/24", ipv6Address: "2001:db8:1::2/96", asNumber: 7 } }, { a: "b" })],
    expect: { others: { hostMetadata: meta("10.0.0.1/24", "2001:db8:1::2/96", "7") } },
  },
  {
    name: "internal before external",
    kvs: [node("h", { addresses: [EXTERNAL, INTERNAL, { address: "fd00::1", type: "InternalIP" }] })],
    expect: { others: { hostMetadata: meta("10.1.0.1/32", "fd00::1/128", "", "10.2.0.1") } },
  },
  {
    name: "external only",
    kvs: [node("h", { addresses: [EXTERNAL] })],
    expect: { others: { hostMetadata: meta("10.2.0.1/32") } },
  },
  {
    name: "BGP for one family",
    kvs: [node("h", { bgp: { ipv6Address: "fd00::2/64" }, addresses: [INTERNAL] })],
    expect: { others: { hostMetadata: meta("10.1.0.1/32", "fd00::2/64") } },
  },
  {
    name: "a bare BGP address",
    kvs: [node("h", { bgp: { ipv4Address: "10.0.0.1" } })],
    expect: { others: { hostMetadata: meta("", "", "", "10.0.0.1") } },
  },
  {
    name: "an address without a type",
    kvs: [node("h", { addresses: [{ address: "10.1.0.1" }] })],
    expect: { others: { hostMetadata: meta("", "", "", "10.1.0.1") } },
  },
  {
    name: "only a tunnel address in BGP",
    kvs: [node("h", { bgp: { ipv4IPIPTunnelAddr: "10.9.0.1", asNumber: 5 }, addresses: [INTERNAL] })],
    expect: { others: { hostMetadata: meta("10.1.0.1/32", "", "5", "10.9.0.1") } },
  },
  {
    name: "an empty BGP spec removes the metadata",
    kvs: [node("h", { bgp: {}, addresses: [INTERNAL] })],
    expect: { others: { hostMetadata: {} } },
  },
]);

test("Passthrough sends a node again only when its metadata changed", () => {
  const harness = syncedHarness();
  assert.equal(messagesOf(harness, [node("h", { addresses: [INTERNAL] })]).length, 1);
  assert.deepEqual(messagesOf(harness, [node("h", { addresses: [INTERNAL], orchRefs: [] })]), []);
});

sequence("forwards IP pools with an ID derived from the CIDR", [
  {
    name: "one pool",
    kvs: [pool("10.0.0.0/16", { masquerade: true, vxlan_mode: "cross-subnet" })],
    expect: {
      others: {
        ipamPools: {
          "10.0.0.0-16": {
            msg: "IPAMPoolUpdate",
            id: "10.0.0.0-16",
            pool: {
              cidr: "10.0.0.0/16",
              masquerade: true,
              ipip_mode: "",
              vxlan_mode: "cross-subnet",
              allowed_uses: ["Workload"],
            },
          },
        },
      },
    },
  },
]);

const wireguard = (value: object): KV => ({ key: { type: "Wireguard", hostname: "h" }, value: value as Value });

sequence("forwards IPv4 and IPv6 WireGuard endpoints independently", [
  {
    name: "both",
    kvs: [wireguard({ publicKey: "k4", interfaceIPv4Addr: "1.1.1.1", publicKeyV6: "k6", interfaceIPv6Addr: "fd::1" })],
    expect: {
      others: {
        wireguard: {
          h: { msg: "WireguardEndpointUpdate", hostname: "h", public_key: "k4", interface_ipv4_addr: "1.1.1.1" },
        },
        wireguardV6: {
          h: { msg: "WireguardEndpointV6Update", hostname: "h", public_key_v6: "k6", interface_ipv6_addr: "fd::1" },
        },
      },
    },
  },
  {
    name: "IPv6 only",
    kvs: [wireguard({ publicKey: "", publicKeyV6: "k6" })],
    expect: {
      others: {
        wireguard: {},
        wireguardV6: {
          h: { msg: "WireguardEndpointV6Update", hostname: "h", public_key_v6: "k6", interface_ipv6_addr: "" },
        },
      },
    },
  },
]);

sequence("forwards services and the default BGPConfiguration", [
  {
    name: "service",
    kvs: [
      resource(
        "KubernetesService",
        "svc",
        {
          spec: {
            type: "LoadBalancer",
            clusterIP: "10.96.0.1",
            externalIPs: ["1.2.3.4"],
            loadBalancerIP: "5.6.7.8",
            ports: [{ protocol: "UDP", port: 53, nodePort: 30053 }],
          },
          status: { loadBalancer: { ingress: [{ ip: "5.6.7.8" }, { hostname: "x" }] } },
        },
        "ns",
      ),
    ],
    expect: {
      others: {
        services: {
          "ns/svc": {
            msg: "ServiceUpdate",
            name: "svc",
            namespace: "ns",
            type: "LoadBalancer",
            cluster_ips: ["10.96.0.1"],
            loadbalancer_ip: "5.6.7.8",
            external_ips: ["1.2.3.4"],
            ports: [{ protocol: "UDP", port: 53, node_port: 30053 }],
            loadbalancer_ingress_ips: ["5.6.7.8"],
          },
        },
      },
    },
  },
  {
    name: "ignores empty CIDRs and non-default BGPConfigurations",
    kvs: [
      resource("BGPConfiguration", "default", {
        spec: { serviceClusterIPs: [{ cidr: "10.96.0.0/12" }, { cidr: "" }] },
      }),
      resource("BGPConfiguration", "node.x", { spec: { serviceClusterIPs: [{ cidr: "1.0.0.0/8" }] } }),
    ],
    expect: {
      others: {
        globalBgpConfig: {
          msg: "GlobalBGPConfigUpdate",
          service_cluster_cidrs: ["10.96.0.0/12"],
          service_external_cidrs: [],
          service_loadbalancer_cidrs: [],
        },
      },
    },
  },
]);

sequence("forwards only the profiles of namespaces and service accounts", [
  {
    name: "four profiles",
    kvs: [
      profileLabels("kns.x", { "pcns.a": "b", other: "c" }),
      profileLabels("ksa.x.y", { "pcsa.a": "b" }),
      profileLabels("ksa.x", { a: "b" }),
      profileLabels("z", { a: "b" }),
    ],
    expect: {
      others: {
        namespaces: { x: { msg: "NamespaceUpdate", id: "x", labels: { a: "b", other: "c" } } },
        serviceAccounts: {
          "x/y": { msg: "ServiceAccountUpdate", id: { namespace: "x", name: "y" }, labels: { a: "b" } },
        },
      },
    },
  },
]);

const encapsulation = (ipip: boolean, vxlan: boolean, vxlanV6: boolean, plain: boolean): unknown => ({
  msg: "Encapsulation",
  ipip_enabled: ipip,
  vxlan_enabled: vxlan,
  vxlan_enabled_v6: vxlanV6,
  no_encap_needed: plain,
});

for (const [mode, plain] of [
  ["Disabled", false],
  ["EnabledIPIPOnly", false],
  ["EnabledNoEncapOnly", true],
  ["Enabled", true],
] as const)
  sequence(
    `encapsulation follows the pools, with programClusterRoutes ${mode}`,
    [
      { name: "none", kvs: [], expect: { others: { encapsulation: encapsulation(false, false, false, false) } } },
      {
        name: "IPIP",
        kvs: [pool("10.0.0.0/16", { ipip_mode: "always" })],
        expect: { others: { encapsulation: encapsulation(true, false, false, false) } },
      },
      {
        name: "VXLAN",
        kvs: [pool("10.0.0.0/16", { vxlan_mode: "cross-subnet" }), pool("fd00::/64", { vxlan_mode: "always" })],
        expect: { others: { encapsulation: encapsulation(false, true, true, false) } },
      },
      {
        name: "an unknown mode means no encapsulation",
        kvs: [pool("10.0.0.0/16", { ipip_mode: "sometimes" as never })],
        expect: { others: { encapsulation: encapsulation(false, false, false, plain) } },
      },
    ],
    { programClusterRoutes: mode },
  );

test("an explicit encapsulation setting overrides the IP pools", () => {
  const harness = new GraphHarness(HOST, { explicitIPIPEnabled: false, explicitVXLANEnabled: true });
  harness.setState([pool("10.0.0.0/16", { ipip_mode: "always" })]);
  harness.inSync();
  harness.flush();
  assert.deepEqual(harness.state.encapsulation, encapsulation(false, true, false, false));
});

test("sends encapsulation only after in-sync and keeps updating it during a resync", () => {
  const count = (harness: GraphHarness): number =>
    harness.messages.filter((message) => message.msg === "Encapsulation").length;
  const harness = new GraphHarness(HOST);
  harness.setState([pool("10.0.0.0/16", { vxlan_mode: "always" })]);
  harness.flush();
  assert.equal(count(harness), 0);
  harness.inSync();
  harness.flush();
  assert.equal(count(harness), 1);
  harness.graph.onStatusUpdated("resync");
  harness.setState([pool("10.0.0.0/16")]);
  harness.flush();
  assert.equal(count(harness), 1);
});

test("sends the merged configuration after in-sync, once per change", () => {
  const configs = (messages: readonly CalcMessage[]): unknown[] =>
    messages.flatMap((message) => (message.msg === "ConfigUpdate" ? [Object.fromEntries(message.config)] : []));
  const harness = new GraphHarness(HOST);
  const state = [READY, config("A", "1"), config("B", "1"), hostConfig(HOST, "B", "2")];
  harness.setState(state);
  harness.flush();
  assert.deepEqual(configs(harness.messages), []);
  harness.inSync();
  harness.flush();
  assert.deepEqual(configs(harness.messages), [{ A: "1", B: "2" }]);
  harness.graph.onUpdates([{ key: state[1]?.key as Key, path: "", value: "1", revision: "2", type: "updated" }]);
  harness.flush();
  assert.deepEqual(harness.messages, [], "the same value");
  assert.deepEqual(
    configs(messagesOf(harness, [...state, hostConfig("other", "B", "3")])),
    [],
    "another host's setting",
  );
  assert.deepEqual(configs(messagesOf(harness, state.slice(0, 3))), [{ A: "1", B: "1" }], "a deleted key");
});

test("sends DatastoreNotReady before ConfigUpdate", () => {
  const harness = new GraphHarness(HOST);
  harness.inSync();
  harness.flush();
  assert.deepEqual(
    harness.messages.slice(0, 2).map((message) => message.msg),
    ["DatastoreNotReady", "ConfigUpdate"],
  );
  assert.deepEqual([...(harness.state.config?.config ?? ["?"])], []);
  assert.ok(!messagesOf(harness, [READY]).some((message) => message.msg === "DatastoreNotReady"));
  assert.ok(messagesOf(harness, []).some((message) => message.msg === "DatastoreNotReady"));
  const bad: KV = { key: { type: "ReadyFlag" }, value: "true" };
  assert.ok(
    !messagesOf(harness, [bad]).some((message) => message.msg === "ConfigUpdate"),
    "a non-boolean ready flag is ignored",
  );
});

test("applies the oldest FelixConfiguration that selects the node", () => {
  const scoped = (name: string, nodeSelector: string, creationTimestamp: string): KV =>
    resource("FelixConfiguration", name, { metadata: { name, creationTimestamp }, spec: { nodeSelector } });
  const harness = new GraphHarness(HOST, {}, (felixConfig) => new Map([["From", felixConfig.metadata.name]]));
  harness.inSync();
  const localNode = node(HOST, undefined, { rack: "1" });
  const selectedName = (...state: State): string | undefined => {
    harness.setState([READY, ...state]);
    harness.flush();
    return harness.state.config?.config.get("From");
  };
  const first = scoped("c1", "rack == '1'", "2026-01-02T00:00:00Z");
  assert.equal(selectedName(first), undefined, "unknown node");
  assert.equal(selectedName(first, localNode), "c1");
  assert.equal(
    selectedName(first, localNode, scoped("c0", "has(rack)", "2026-01-02T00:00:00Z")),
    "c0",
    "same age: by name",
  );
  assert.equal(selectedName(first, localNode, scoped("c9", "has(rack)", "2026-01-01T00:00:00Z")), "c9", "the oldest");
  assert.equal(selectedName(first, node(HOST, undefined, { rack: "2" })), undefined, "labels changed");
  assert.equal(
    selectedName(localNode, scoped("c1", "", "2026-01-02T00:00:00Z")),
    undefined,
    "an empty selector selects nothing",
  );
  assert.equal(
    selectedName(localNode, scoped("c1", "rack ==", "2026-01-02T00:00:00Z")),
    undefined,
    "an invalid selector selects nothing",
  );
});

test("stats count the objects and distinct hosts in the cluster", () => {
  const harness = syncedHarness();
  const plain = policy("p0", { inbound_rules: [{ src_selector: "all()" }] });
  harness.setState([
    workload("w1", {}),
    workload("w2", {}, "h2"),
    node("h3", undefined),
    plain,
    policy("p1", { inbound_rules: [{ http: { methods: ["GET"] } }] }),
    policy("p2", { outbound_rules: [{ orig_dst_service_acct_selector: "has(a)" }] }),
    tier("t"),
    profileLabels("p", {}),
    profileRules("p"),
  ]);
  assert.deepEqual(harness.graph.stats, {
    hosts: 3,
    workloadEndpoints: 2,
    hostEndpoints: 0,
    policies: 3,
    profiles: 1,
    tiers: 1,
  });
  harness.setState([plain]);
  assert.deepEqual(Object.values(harness.graph.stats), [0, 0, 0, 1, 0, 0]);
});

test("stats count each host once, including hosts known only from their settings", () => {
  const harness = syncedHarness();
  harness.setState([
    hostConfig(HOST, "A", "1"),
    hostConfig("h2", "A", "1"),
    hostConfig("h2", "B", "1"),
    node("h2", undefined),
  ]);
  assert.equal(harness.graph.stats.hosts, 2);
  harness.graph.onUpdates([update({ type: "HostConfig", hostname: "h9", name: "A" }, undefined)]);
  harness.setState([hostConfig("h2", "B", "1")]);
  assert.equal(harness.graph.stats.hosts, 1);
  harness.setState([]);
  assert.equal(harness.graph.stats.hosts, 0);
});

test("activity counts the objects that are active on this host", () => {
  const harness = syncedHarness();
  const selecting = policy("p0", { selector: "all()", inbound_rules: [{ src_selector: "has(x)" }] });
  harness.setState([
    workload("w1", { profile_ids: ["p"] }),
    workload("w2", {}, "h2"),
    selecting,
    policy("p1", { selector: "has(y)" }),
  ]);
  harness.flush();
  const { selectorEvaluations, indexedSelectors } = harness.graph.activity;
  const { workloadEndpoints, policies, profiles, ipSets } = harness.state;
  assert.deepEqual(
    [workloadEndpoints.size, policies.size, profiles.size, ipSets.size, indexedSelectors],
    [1, 1, 1, 1, 1],
  );
  assert.ok(selectorEvaluations > 0);
});
