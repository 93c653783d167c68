import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { KeyTracker, passThroughConverter, toItem } from "@bulrush/convert";
import type { Resource, Update } from "@bulrush/model";
import { ServiceAddresses } from "./service-addresses.ts";

const ranges = (...cidrs: string[]) => cidrs.map((cidr) => ({ cidr }));
const configuration = (spec: object) => ({
  apiVersion: "projectcalico.org/v3",
  kind: "BGPConfiguration",
  metadata: { name: "default" },
  spec,
});
const EXTERNAL = configuration({ serviceExternalIPs: ranges("192.0.2.0/24") });
const LISTED = configuration({ serviceExternalIPs: ranges("192.0.2.1/32") });

function service(namespace: string, spec: object, { year = 2020, ingress = "" } = {}) {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace, name: "web", creationTimestamp: `${year}-01-01T00:00:00Z` },
    spec: { clusterIP: `10.96.0.${namespace.length}`, externalTrafficPolicy: "Local", ...spec },
    status: { loadBalancer: { ingress: [{ ip: ingress }] } },
  };
}

function slice(namespace: string, nodeName: string, { ready = true, addressType = "IPv4" } = {}) {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { namespace, name: nodeName, labels: { "kubernetes.io/service-name": "web" } },
    addressType,
    endpoints: [{ addresses: [addressType === "IPv4" ? "10.0.0.1" : "fd01::1"], nodeName, conditions: { ready } }],
  };
}

function node(name: string, address: string, spec = {}) {
  const annotations = { "projectcalico.org/IPv4Address": `${address}/24` };
  return { apiVersion: "v1", kind: "Node", metadata: { name, annotations }, spec };
}

const VIP = { externalIPs: ["192.0.2.1"] };
const CLUSTER = { externalTrafficPolicy: "Cluster" };
const thief = (year: number, spec = VIP) => [service("thief", spec, { year }), slice("thief", "z")];
const balancer = (spec = {}) => [service("shop", spec, { ingress: "192.0.2.1" }), slice("shop", "a")];
const BALANCERS = { serviceLoadBalancerIPs: ranges("192.0.2.0/24") };

const cases: readonly [title: string, resources: Resource[], advertised: object, refused?: string[]][] = [
  ["nothing is advertised without ranges", [service("shop", VIP), slice("shop", "a")], {}],
  [
    "a Local Service is advertised by the nodes with a ready endpoint of the address's family",
    [
      configuration({ serviceClusterIPs: ranges("10.96.0.0/16", "fd00::/112") }),
      service("shop", { ...VIP, clusterIPs: ["10.96.0.4", "fd00:0::4"] }),
      slice("shop", "b"),
      slice("shop", "a"),
      slice("shop", "c", { ready: false }),
      slice("other", "e"),
      slice("shop", "d", { addressType: "IPv6" }),
    ],
    { "10.96.0.4/32": { nodes: ["a", "b"] }, "fd00::4/128": { nodes: ["d"] } },
  ],
  [
    "a headless Service has no route",
    [EXTERNAL, service("shop", { ...VIP, clusterIP: "None" }), slice("shop", "a")],
    {},
  ],
  ["the aggregate route covers a Cluster Service", [configuration(BALANCERS), ...balancer(CLUSTER)], {}],
  [
    "without aggregation, every node advertises a load balancer",
    [configuration({ ...BALANCERS, serviceLoadBalancerAggregation: "Disabled" }), ...balancer(CLUSTER)],
    { "192.0.2.1/32": {} },
  ],
  [
    "every node advertises a Cluster Service's address that is listed alone",
    [configuration({ serviceExternalIPs: ranges("192.0.2.1/32") }), service("shop", { ...VIP, ...CLUSTER })],
    { "192.0.2.1/32": {} },
  ],
  ["an external IP in the load balancers' range is ignored", [configuration(BALANCERS), ...thief(2010)], {}],
  [
    "an older external IP does not take a load balancer's address",
    [configuration({ ...BALANCERS, ...EXTERNAL.spec }), ...balancer(), ...thief(2010)],
    { "192.0.2.1/32": { nodes: ["a"] } },
    ["thief"],
  ],
  [
    "an external IP does not take a cluster IP, even one that is not advertised",
    [
      configuration({ serviceExternalIPs: ranges("0.0.0.0/0") }),
      service("shop", {}),
      ...thief(2010, { externalIPs: ["10.96.0.4"] }),
    ],
    {},
    ["thief"],
  ],
  [
    "a Local Service keeps the route of its external IP when an older Service of another namespace lists it",
    [LISTED, service("shop", VIP), slice("shop", "a"), ...thief(2010, { ...VIP, ...CLUSTER })],
    { "192.0.2.1/32": { nodes: ["a"] } },
    ["shop"],
  ],
  [
    "Local Services of two namespaces both keep their nodes in the route of an external IP",
    [LISTED, service("shop", VIP), slice("shop", "a"), ...thief(2010)],
    { "192.0.2.1/32": { nodes: ["a", "z"] } },
    ["shop"],
  ],
  [
    "Cluster Services of two namespaces share an external IP without a warning",
    [LISTED, service("shop", { ...VIP, ...CLUSTER }), ...thief(2010, { ...VIP, ...CLUSTER })],
    { "192.0.2.1/32": {} },
  ],
  [
    "Services of two namespaces share a load balancer's address",
    [configuration(BALANCERS), ...balancer(), service("games", {}, { ingress: "192.0.2.1" }), slice("games", "b")],
    { "192.0.2.1/32": { nodes: ["a", "b"] } },
  ],
  [
    "a Service advertises its own load balancer's address as an external IP",
    [EXTERNAL, ...balancer(VIP)],
    { "192.0.2.1/32": { nodes: ["a"] } },
  ],
  [
    "nodes do not withdraw a cluster IP by claiming it",
    [
      configuration({ serviceClusterIPs: ranges("10.96.0.0/16") }),
      ...balancer(),
      node("x", "10.96.0.4"),
      node("y", "10.96.0.9"),
    ],
    { "10.96.0.4/32": { nodes: ["a"] } },
  ],
  [
    "a load balancer that publishes a node's address gets no route for it",
    [configuration({ serviceLoadBalancerIPs: ranges("192.0.2.1/32") }), ...balancer(), node("x", "192.0.2.1")],
    {},
    ["shop"],
  ],
  [
    "an external IP does not take a node's address through the Service's load balancer status",
    [EXTERNAL, ...balancer(VIP), node("x", "192.0.2.1")],
    {},
    ["shop"],
  ],
  [
    "a Service takes no address of a node or its pods",
    [
      EXTERNAL,
      ...thief(2010, { externalIPs: ["192.0.2.1", "192.0.2.2", "192.0.2.200"] }),
      node("a", "192.0.2.1", { podCIDR: "192.0.2.128/25" }),
    ],
    { "192.0.2.2/32": { nodes: ["z"] } },
    ["thief", "thief"],
  ],
];

function outcomeOf(updates: readonly Update[]) {
  const addresses = new ServiceAddresses();
  const advertised = new Map<string, unknown>();
  for (const update of updates) {
    addresses.onUpdate(update);
    for (const { key, value } of addresses.flush()) advertised.set("cidr" in key ? key.cidr : "", value);
  }
  return {
    advertised: Object.fromEntries([...advertised].filter(([, value]) => value !== undefined)),
    refused: addresses.problems().map(({ namespace, name }) => namespace || name),
  };
}

for (const [title, resources, advertised, refused = []] of cases)
  test(title, () => {
    const updates = resources.flatMap(
      (each) => new KeyTracker(passThroughConverter).set(must(toItem(each), "an item"), "1").updates,
    );
    for (const [index, last] of updates.entries()) {
      const others = updates.toSpliced(index, 1);
      assert.deepEqual(outcomeOf([...others, last]), { advertised, refused }, `${last.path} arrives last`);
      assert.deepEqual(
        outcomeOf([...updates, { ...last, value: undefined }]),
        outcomeOf(others),
        `${last.path} is deleted`,
      );
    }
  });
