import assert from "node:assert/strict";
import { test } from "node:test";
import type { DatastoreKind } from "@bulrush/model";
import { DATASTORE_KINDS } from "@bulrush/model/testing";
import { etcdKeyOf, type NamespacedName, parseResourceKey, rangeOf } from "./key-layout.ts";

const V3 = "/calico/resources/v3/projectcalico.org";

const KEYS: readonly (readonly [DatastoreKind, NamespacedName, key: string, spec?: object])[] = [
  ["ClusterInformation", { namespace: "", name: "default" }, `${V3}/clusterinformations/default`],
  ["FelixConfiguration", { namespace: "", name: "node.h1" }, `${V3}/felixconfigurations/node.h1`],
  ["GlobalNetworkPolicy", { namespace: "", name: "g" }, `${V3}/globalnetworkpolicies/g`],
  ["StagedGlobalNetworkPolicy", { namespace: "", name: "g" }, `${V3}/stagedglobalnetworkpolicies/g`],
  ["NetworkPolicy", { namespace: "ns", name: "knp.default.x" }, `${V3}/networkpolicies/ns/knp.default.x`],
  ["StagedNetworkPolicy", { namespace: "ns", name: "p" }, `${V3}/stagednetworkpolicies/ns/p`],
  ["StagedKubernetesNetworkPolicy", { namespace: "ns", name: "p" }, `${V3}/stagedkubernetesnetworkpolicies/ns/p`],
  ["Tier", { namespace: "", name: "kube-admin" }, `${V3}/tiers/kube-admin`],
  ["GlobalNetworkSet", { namespace: "", name: "s" }, `${V3}/globalnetworksets/s`],
  ["NetworkSet", { namespace: "ns", name: "s" }, `${V3}/networksets/ns/s`],
  ["IPPool", { namespace: "", name: "p" }, `${V3}/ippools/p`],
  ["HostEndpoint", { namespace: "", name: "h" }, `${V3}/hostendpoints/h`],
  ["Node", { namespace: "", name: "n" }, `${V3}/nodes/n`],
  ["Profile", { namespace: "", name: "kns.default" }, `${V3}/profiles/kns.default`],
  [
    "WorkloadEndpoint",
    { namespace: "ns", name: "rack--7-k8s-web--0-eth0" },
    `${V3}/workloadendpoints/ns/rack--7-k8s-web--0-eth0`,
  ],
  ["BGPConfiguration", { namespace: "", name: "default" }, `${V3}/bgpconfigurations/default`],
  ["BGPPeer", { namespace: "", name: "p" }, `${V3}/bgppeers/p`],
  ["BGPFilter", { namespace: "", name: "f" }, `${V3}/bgpfilters/f`],
  ["CalicoNodeStatus", { namespace: "", name: "s" }, `${V3}/caliconodestatuses/s`],
  ["IPReservation", { namespace: "", name: "r" }, `${V3}/ipreservations/r`],
  ["KubeControllersConfiguration", { namespace: "", name: "default" }, `${V3}/kubecontrollersconfigurations/default`],
  ["IPAMBlock", { namespace: "", name: "10-0-0-0-26" }, "/calico/ipam/v2/assignment/ipv4/block/10.0.0.0-26"],
  ["IPAMBlock", { namespace: "", name: "fd00-10---122" }, "/calico/ipam/v2/assignment/ipv6/block/fd00:10::-122"],
  [
    "BlockAffinity",
    { namespace: "", name: "n-1-10-0-0-0-26" },
    "/calico/ipam/v2/host/n-1/ipv4/block/10.0.0.0-26",
    { node: "n-1", cidr: "10.0.0.0/26", type: "host" },
  ],
  [
    "BlockAffinity",
    { namespace: "", name: "lb-fd00---122" },
    "/calico/ipam/v2/virtual/lb/ipv6/block/fd00::-122",
    { node: "lb", cidr: "fd00::/122", type: "virtual" },
  ],
  ["IPAMHandle", { namespace: "", name: "ipip-tunnel-addr-n1" }, "/calico/ipam/v2/handle/ipip-tunnel-addr-n1"],
  ["IPAMConfig", { namespace: "", name: "default" }, "/calico/ipam/v2/config"],
];

for (const [kind, id, key, spec = {}] of KEYS) {
  test(`keyOf() and parseResourceKey() round-trip ${key}`, () => {
    assert.equal(etcdKeyOf(kind, id, spec), key);
    assert.deepEqual(parseResourceKey(kind, key), id);
    const range = rangeOf(kind);
    assert.ok(range !== undefined);
    const isInRange = range.end === undefined ? key === range.key : key >= range.key && key < range.end;
    assert.ok(isInRange, `${key} is in ${range.key} to ${range.end}`);
  });
}

test("every kind except the Kubernetes-only kinds has a key range", () => {
  const covered = new Set(KEYS.map(([kind]) => kind));
  for (const kind of DATASTORE_KINDS) {
    const isKubernetesOnly = kind.startsWith("Kubernetes");
    assert.equal(rangeOf(kind) === undefined, isKubernetesOnly, kind);
    assert.equal(covered.has(kind), !isKubernetesOnly, kind);
  }
});

test("rangeOf() narrows to a namespace and to a name", () => {
  const policies = `${V3}/networkpolicies`;
  assert.deepEqual(rangeOf("NetworkPolicy"), { key: `${policies}/`, end: `${policies}0` });
  assert.deepEqual(rangeOf("NetworkPolicy", { namespace: "a" }), { key: `${policies}/a/`, end: `${policies}/a0` });
  assert.deepEqual(rangeOf("NetworkPolicy", { namespace: "a", name: "b" }), { key: `${policies}/a/b`, end: undefined });
  assert.deepEqual(rangeOf("Node", { name: "n" }), { key: `${V3}/nodes/n`, end: undefined });
});

const INVALID_KEYS: readonly (readonly [DatastoreKind, string])[] = [
  ["NetworkPolicy", `${V3}/networkpolicies/only-one-part`],
  ["NetworkPolicy", `${V3}/networkpolicies//x`],
  ["NetworkPolicy", `${V3}/networkpolicies/a/`],
  ["NetworkPolicy", `${V3}/networkpolicies/a/b/c`],
  ["Node", `${V3}/nodes/`],
  ["Node", `${V3}/nodes/a/b`],
  ["Node", `${V3}/tiers/a`],
  ["IPAMBlock", "/calico/ipam/v2/assignment/ipv4/block/garbage"],
  ["IPAMBlock", "/calico/ipam/v2/assignment/ipv6/block/10.0.0.0-26"],
  ["BlockAffinity", "/calico/ipam/v2/host/n/ipv4/block/"],
  ["IPAMHandle", "/calico/ipam/v2/handle/a/b"],
  ["IPAMConfig", "/calico/ipam/v2/configs"],
];

for (const [kind, key] of INVALID_KEYS) {
  test(`parseResourceKey() rejects ${key} as a ${kind} key`, () =>
    assert.equal(parseResourceKey(kind, key), undefined));
}

test("keyOf() returns undefined for a name that does not round-trip", () => {
  assert.equal(etcdKeyOf("Node", { namespace: "", name: "a/b" }, {}), undefined);
  assert.equal(etcdKeyOf("Node", { namespace: "", name: "" }, {}), undefined);
  assert.equal(etcdKeyOf("NetworkPolicy", { namespace: "a/b", name: "c" }, {}), undefined);
  assert.equal(
    etcdKeyOf("BlockAffinity", { namespace: "", name: "x" }, { node: "a/b", cidr: "10.0.0.0/26" }),
    undefined,
  );
  assert.equal(etcdKeyOf("BlockAffinity", { namespace: "", name: "x" }, {}), undefined);
  assert.equal(etcdKeyOf("IPAMConfig", { namespace: "", name: "other" }, {}), undefined);
});
