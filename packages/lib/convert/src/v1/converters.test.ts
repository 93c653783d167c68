import assert from "node:assert/strict";
import { test } from "node:test";
import { formatPath, isBlocking, type Resource } from "@bulrush/model";
import { convert, fieldsOf, valuesByPath, applyState, type ResourceState, createTracker } from "../testing/harness.ts";

test("Tier: converts the order and defaults the action to Deny", () => {
  const path = "/calico/v1/policy/tier/t/metadata";
  const convertSpec = (spec: unknown): unknown => convert("Tier", "t", { spec })[path];
  assert.deepEqual(convertSpec({ order: 3, defaultAction: "Pass" }), { order: 3, defaultAction: "Pass" });
  assert.deepEqual(convertSpec({ order: 3 }), { order: 3, defaultAction: "Deny" });
  assert.deepEqual(convertSpec({}), { defaultAction: "Deny" });
});

test("Tier: sorts first with an invalid order, and replaces an invalid default action with Deny", () => {
  const result = applyState(createTracker("Tier"), "Tier", "t", { spec: { order: "first", defaultAction: "Accept" } });
  assert.equal(result.effect, "failing closed");
  assert.deepEqual(valuesByPath(result), {
    "/calico/v1/policy/tier/t/metadata": { order: -Number.MAX_VALUE, defaultAction: "Deny" },
  });
  assert.deepEqual(fieldsOf(result.issues), ["spec.order", "spec.defaultAction"]);
});

test("Profile: emits its rules, the resource, and a labels key only if it has labels", () => {
  const spec = { ingress: [{ action: "Allow" }], labelsToApply: { b: "2", a: "1" } };
  const out = convert("Profile", "a/b", { spec });
  assert.deepEqual(out["/calico/v1/policy/profile/a%2fb/rules"], {
    inbound_rules: [{ action: "allow" }],
    outbound_rules: [],
  });
  assert.deepEqual(out["/calico/v1/policy/profile/a%2fb/labels"], { a: "1", b: "2" });
  assert.deepEqual((out["/calico/resources/v3/projectcalico.org/profiles/a/b"] as Resource).spec, spec);
  const bare = convert("Profile", "p", { spec: {} });
  assert.deepEqual(bare["/calico/v1/policy/profile/p/rules"], { inbound_rules: [], outbound_rules: [] });
  assert.equal(bare["/calico/v1/policy/profile/p/labels"], undefined);
});

test("NetworkSet: masks CIDRs, adds the namespace label and profile, and drops the invalid CIDRs of a new set", () => {
  const result = applyState(createTracker("NetworkSet"), "NetworkSet", "s", {
    namespace: "ns",
    labels: { a: "b" },
    spec: { nets: ["10.256.0.0/16", "1.2.3.4/24", "::1"] },
  });
  assert.deepEqual(valuesByPath(result), {
    "/calico/v1/netset/ns%2fs": {
      nets: ["1.2.3.0/24", "::1/128"],
      labels: { a: "b", "projectcalico.org/namespace": "ns" },
      profile_ids: ["kns.ns"],
    },
  });
  assert.deepEqual(
    result.issues.map(({ severity, path }) => [severity, formatPath(path)]),
    [["error", "spec.nets[0]"]],
  );
  assert.equal(result.effect, "field ignored");
});

test("GlobalNetworkSet: converts nets and labels", () => {
  const out = convert("GlobalNetworkSet", "s", { labels: { a: "b" }, spec: { nets: ["10.0.0.0/8"] } });
  assert.deepEqual(out, { "/calico/v1/netset/s": { nets: ["10.0.0.0/8"], labels: { a: "b" } } });
});

test("IPPool: converts every field", () => {
  const spec = { cidr: "10.0.0.1/16", ipipMode: "CrossSubnet", vxlanMode: "Never", natOutgoing: true, disabled: true };
  assert.deepEqual(convert("IPPool", "p", { spec }), {
    "/calico/v1/ipam/v4/pool/10.0.0.0-16": {
      cidr: "10.0.0.0/16",
      ipip: "tunl0",
      ipip_mode: "cross-subnet",
      vxlan_mode: "",
      masquerade: true,
      ipam: false,
      disabled: true,
      disableBGPExport: false,
      assignment_mode: "Automatic",
      allowed_uses: [],
    },
  });
  const [v6] = Object.values(convert("IPPool", "p", { spec: { cidr: "fd00::/48", vxlanMode: "Always" } }));
  assert.deepEqual([(v6 as { ipip: string }).ipip, (v6 as { vxlan_mode: string }).vxlan_mode], ["", "always"]);
});

test("HostEndpoint: splits addresses by IP family and converts ports and DSCP", () => {
  const result = applyState(createTracker("HostEndpoint"), "HostEndpoint", "eth", {
    labels: { a: "b" },
    annotations: { "qos.projectcalico.org/dscp": "EF" },
    spec: {
      node: "node-1",
      interfaceName: "*",
      expectedIPs: ["10.0.0.1", "fd00::1", "nope"],
      profiles: ["p"],
      ports: [{ name: "ssh", protocol: "TCP", port: 22 }],
    },
  });
  assert.deepEqual(valuesByPath(result), {
    "/calico/v1/host/node-1/endpoint/eth": {
      name: "*",
      expected_ipv4_addrs: ["10.0.0.1"],
      expected_ipv6_addrs: ["fd00::1"],
      labels: { a: "b" },
      profile_ids: ["p"],
      ports: [{ name: "ssh", protocol: "tcp", port: 22 }],
      qosControls: { dscp: 46 },
    },
  });
  assert.deepEqual(fieldsOf(result.issues), ["spec.expectedIPs[2]"]);
});

test("HostEndpoint: drops and reports invalid profiles, ports and addresses", () => {
  const result = applyState(createTracker("HostEndpoint"), "HostEndpoint", "eth", {
    spec: {
      node: "n",
      interfaceName: "eth0",
      expectedIPs: "here",
      profiles: ["p", "a/b", 5],
      ports: [
        { name: "a b", protocol: "TCP", port: 22 },
        { name: "six", protocol: 6, port: 22 },
        { name: "icmp", protocol: "ICMP", port: 22 },
        { name: "range", protocol: "TCP", port: "1:2" },
        { name: "SSH_x", protocol: "sctp", port: 22 },
      ],
    },
  });
  assert.deepEqual(valuesByPath(result), {
    "/calico/v1/host/n/endpoint/eth": {
      name: "eth0",
      expected_ipv4_addrs: [],
      expected_ipv6_addrs: [],
      labels: {},
      profile_ids: ["p"],
      ports: [{ name: "SSH_x", protocol: "sctp", port: 22 }],
    },
  });
  assert.equal(result.issues.filter(isBlocking).length, 7);
});

test("FelixConfiguration: node.<hostname> sets parameters of that node, even invalid ones", () => {
  const out = convert("FelixConfiguration", "node.h1", { spec: { ipipMTU: 1480, interfacePrefix: "eni,veth*" } });
  assert.deepEqual(out, {
    "/calico/v1/host/h1/config/IpInIpMtu": "1480",
    "/calico/v1/host/h1/config/InterfacePrefix": "eni,veth*",
  });
});

test("FelixConfiguration: annotations override or add parameters, and removed parameters are deleted", () => {
  const keyTracker = createTracker("FelixConfiguration");
  const X = "/calico/v1/config/X";
  const log = "/calico/v1/config/LogSeverityScreen";
  const step = (state: ResourceState | undefined): unknown =>
    valuesByPath(applyState(keyTracker, "FelixConfiguration", "default", state));
  const annotations = { "config.projectcalico.org/X": "1", "config.projectcalico.org/LogSeverityScreen": "Debug" };
  assert.deepEqual(step({ spec: { logSeverityScreen: "Info" }, annotations }), { [X]: "1", [log]: "Debug" });
  assert.deepEqual(step({ spec: { logSeverityScreen: "Info" } }), { [X]: undefined, [log]: "Info" });
  assert.deepEqual(step({ spec: {} }), { [log]: undefined });
  assert.deepEqual(step(undefined), {});
});

test("FelixConfiguration: passes through unchanged if it has a node selector", () => {
  const spec = { nodeSelector: "has(x)", bpfEnabled: true };
  const out = convert("FelixConfiguration", "rack-1", { spec });
  const path = "/calico/resources/v3/projectcalico.org/felixconfigurations/rack-1";
  assert.deepEqual(Object.keys(out), [path]);
  assert.deepEqual((out[path] as Resource).spec, spec);
});

const CLUSTER = {
  clusterGUID: "g",
  clusterType: "k8s",
  calicoVersion: "v3.32.0",
  variant: "Calico",
  datastoreReady: true,
};

test("ClusterInformation: emits four config keys, and the ready flag only for the default resource", () => {
  assert.deepEqual(convert("ClusterInformation", "default", { spec: CLUSTER }), {
    "/calico/v1/config/ClusterGUID": "g",
    "/calico/v1/config/ClusterType": "k8s",
    "/calico/v1/config/CalicoVersion": "v3.32.0",
    "/calico/v1/config/Variant": "Calico",
    "/calico/v1/Ready": true,
  });
  assert.equal(Object.keys(convert("ClusterInformation", "node.x", { spec: CLUSTER })).length, 4);
  assert.equal(
    convert("ClusterInformation", "default", { spec: { datastoreReady: false } })["/calico/v1/Ready"],
    false,
  );
});

test("WorkloadEndpoint: reports a malformed spec instead of throwing", () => {
  const result = applyState(createTracker("WorkloadEndpoint"), "WorkloadEndpoint", "n-k8s-p-eth0", {
    namespace: "ns",
    spec: { ipNetworks: "10.0.0.1" },
  });
  assert.deepEqual(valuesByPath(result), {});
  assert.equal(result.issues[0]?.severity, "error");
});

test("WorkloadEndpoint: clamps or drops invalid QoS controls and resolves DSCP names", () => {
  for (const [controls, expected] of [
    [
      { ingressPacketRate: 10, dscp: 46 },
      { ingressPacketRate: 10, dscp: 46 },
    ],
    [{ dscp: "AF41" }, { dscp: 34 }],
    [{ dscp: 64, egressMaxConnections: 0, egressBandwidth: null }, undefined],
    [{ egressPacketRate: 1.5, ingressMaxConnections: -1, ingressPacketRate: 1e6 }, { ingressPacketRate: 1e4 }],
    [{ ingressBandwidth: "10M", sideways: 5 }, undefined],
    [[], undefined],
    ["fast", undefined],
  ] as const) {
    const spec = { node: "n", ipNetworks: ["10.0.0.1/32"], interfaceName: "cali1", qosControls: controls };
    const result = applyState(createTracker("WorkloadEndpoint"), "WorkloadEndpoint", "n-k8s-p-eth0", {
      namespace: "ns",
      spec,
    });
    const [endpoint] = Object.values(valuesByPath(result)) as { readonly qosControls?: unknown }[];
    assert.ok(endpoint);
    assert.deepEqual(endpoint.qosControls, expected);
  }
});

test("BGPPeer: passes through under a resource key", () => {
  const peer = convert("BGPPeer", "p", { spec: { peerIP: "10.0.0.1", asNumber: 64512 } });
  assert.deepEqual(Object.keys(peer), ["/calico/resources/v3/projectcalico.org/bgppeers/p"]);
});

test("IPAMBlock: is keyed by its CIDR", () => {
  const spec = { cidr: "10.0.128.0/17", allocations: [], unallocated: [], attributes: [], affinity: "host:n" };
  const out = convert("IPAMBlock", "10-0-128-0-17", { spec });
  assert.deepEqual(out, { "/calico/ipam/v2/assignment/ipv4/block/10.0.128.0-17": spec });
});
