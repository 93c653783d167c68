import assert from "node:assert/strict";
import { test } from "node:test";
import type { EndpointSliceResource } from "@bulrush/model";
import { resolvePeers, typhaReplicas } from "./typha-endpoints.ts";

const SERVICE = { serviceName: "calico-typha", portName: "calico-typha" };

type Endpoint = NonNullable<EndpointSliceResource["endpoints"]>[number] & {
  readonly targetRef?: { readonly kind: string; readonly namespace: string; readonly name: string };
};

function pod(name: string, address: string, overrides: Partial<Endpoint> = {}): Endpoint {
  return {
    addresses: [address],
    conditions: { ready: true },
    targetRef: { kind: "Pod", namespace: "kube-system", name },
    ...overrides,
  };
}

function slice(endpoints: readonly Endpoint[], overrides: Partial<EndpointSliceResource> = {}): EndpointSliceResource {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: "s", namespace: "kube-system", labels: { "kubernetes.io/service-name": "calico-typha" } },
    addressType: "IPv4",
    ports: [{ name: "calico-typha", protocol: "TCP", port: 5473 }],
    endpoints,
    ...overrides,
  };
}

const otherService = { metadata: { name: "o", labels: { "kubernetes.io/service-name": "other" } } };
const rows: readonly [title: string, slices: readonly EndpointSliceResource[], addresses: readonly string[]][] = [
  ["returns nothing without slices", [], []],
  ["returns ready pods", [slice([pod("a", "10.0.0.1"), pod("b", "10.0.0.2")])], ["10.0.0.1:5473", "10.0.0.2:5473"]],
  ["skips a pod that is not ready", [slice([pod("a", "10.0.0.1", { conditions: { ready: false } })])], []],
  ["skips a terminating pod", [slice([pod("a", "10.0.0.1", { conditions: { ready: true, terminating: true } })])], []],
  ["includes a pod of unknown readiness", [slice([pod("a", "10.0.0.1", { conditions: {} })])], ["10.0.0.1:5473"]],
  [
    "counts a dual-stack pod once",
    [slice([pod("a", "fd00::1")], { addressType: "IPv6" }), slice([pod("a", "10.0.0.1")])],
    ["10.0.0.1:5473 [fd00::1]:5473"],
  ],
  [
    "counts a pod in two slices once",
    [slice([pod("a", "10.0.0.1")]), slice([pod("a", "10.0.0.1"), pod("b", "10.0.0.2")])],
    ["10.0.0.1:5473", "10.0.0.2:5473"],
  ],
  [
    "groups endpoints without a pod by node",
    [
      slice([{ addresses: ["10.0.0.1"], nodeName: "n1" }]),
      slice([{ addresses: ["fd00::1"], nodeName: "n1" }], { addressType: "IPv6" }),
    ],
    ["10.0.0.1:5473 [fd00::1]:5473"],
  ],
  [
    "identifies an endpoint without a pod or node by address",
    [slice([{ addresses: ["10.0.0.1"] }])],
    ["10.0.0.1:5473"],
  ],
  ["ignores other Services", [slice([pod("a", "10.0.0.1")], otherService)], []],
  [
    "ignores a slice without the sync port",
    [slice([pod("a", "10.0.0.1")]), slice([pod("b", "10.0.0.2")], { ports: [{ name: "metrics", port: 9093 }] })],
    ["10.0.0.1:5473"],
  ],
  ["ignores an unnamed port", [slice([pod("a", "10.0.0.1")], { ports: [{ port: 5473 }] })], []],
  ["ignores empty slices and endpoints", [slice([], { ports: [] }), slice([{}])], []],
];
for (const [title, slices, addresses] of rows) {
  test(`typhaReplicas() ${title}`, () => {
    const found = typhaReplicas(slices, SERVICE)
      .filter(({ state }) => state === "ready")
      .map((endpoint) => endpoint.addresses.join(" "));
    assert.deepEqual(found, addresses);
  });
}

test("resolvePeers() counts each replica once, and keeps a name that does not resolve", async () => {
  const records: Record<string, string[]> = { all: ["10.0.0.1", "10.0.0.2", "fd00::1"], v6: ["fd00::3"] };
  const resolve = async (name: string): Promise<string[]> => records[name] ?? Promise.reject(new Error("ENOTFOUND"));
  const replicas = await resolvePeers(["all:5473", "10.0.0.1:5473", "v6:1", "[fd00::4]:2", "gone:3"], resolve);
  assert.deepEqual(
    replicas.map(({ id }) => id),
    ["10.0.0.1:5473", "10.0.0.2:5473", "[fd00::3]:1", "[fd00::4]:2", "gone:3"],
  );
  await assert.rejects(resolvePeers(["gone:3"], resolve), /ENOTFOUND/);
});
