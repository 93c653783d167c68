import assert from "node:assert/strict";
import { test } from "node:test";
import { applyDefaults, CALICO_V3, isObject, type Resource } from "@bulrush/model";
import { withOwnedAddresses } from "../ownership/address-ownership.ts";
import { convertResources } from "../store/convert-resources.ts";

const pods = { namespaceSelector: {}, podSelector: { matchLabels: { a: "b" }, matchExpressions: [] } };
const side = { selector: "has(a)", nets: ["10.0.0.0/8"], ports: ["web"], serviceAccounts: { names: ["a"] } };
const ports = [{ name: "web", protocol: "TCP", port: 80 }];

const SAMPLES: readonly (readonly [apiVersion: string, kind: string, fields: object])[] = [
  [
    "discovery.k8s.io/v1",
    "EndpointSlice",
    {
      addressType: "IPv4",
      ports,
      endpoints: [{ addresses: ["10.0.0.1"], conditions: { ready: true }, nodeName: "n" }],
    },
  ],
  ["v1", "Service", { spec: { ports }, status: { loadBalancer: { ingress: [{ ip: "10.0.0.1" }] } } }],
  ["v1", "Pod", { spec: { nodeName: "n", containers: [{ ports: [] }] }, status: { podIP: "10.0.0.1", podIPs: [] } }],
  ["v1", "Node", { spec: { podCIDRs: ["10.0.0.0/24"] }, status: { addresses: [{ type: "Hostname", address: "n" }] } }],
  [
    "networking.k8s.io/v1",
    "NetworkPolicy",
    { spec: { ingress: [{ from: [pods], ports: [{ port: 1, endPort: 2 }] }] } },
  ],
  [
    "policy.networking.k8s.io/v1alpha2",
    "ClusterNetworkPolicy",
    { spec: { tier: "Admin", priority: 1, subject: { pods }, egress: [{ action: "Deny", to: [{ pods }] }] } },
  ],
  [CALICO_V3, "NetworkPolicy", { spec: { tier: "t", order: 1, egress: [{ action: "Deny", destination: side }] } }],
  [CALICO_V3, "NetworkSet", { spec: { nets: ["10.0.0.0/8"], allowedEgressDomains: ["example.com"] } }],
  [CALICO_V3, "HostEndpoint", { spec: { node: "n", interfaceName: "eth0", expectedIPs: [], profiles: [], ports } }],
  [CALICO_V3, "Node", { spec: { bgp: { ipv4Address: "10.0.0.1/24" }, wireguard: {}, addresses: [] }, status: {} }],
  [CALICO_V3, "Profile", { spec: { ingress: [], labelsToApply: {} } }],
  [CALICO_V3, "Tier", { spec: { order: 1, defaultAction: "Pass" } }],
];

/** Returns one copy of a value for each of its fields, at any depth, in which that field is `blank`. */
function blanked(value: unknown, blank: null | undefined): unknown[] {
  if (Array.isArray(value)) return value.flatMap((item, i) => blanked(item, blank).map((next) => value.with(i, next)));
  if (!isObject(value)) return [];
  return Object.entries(value).flatMap(([name, field]) => {
    // The keys of a label map are not fields.
    const inner = name === "matchLabels" ? [] : blanked(field, blank);
    return [blank, ...inner].map((next) => ({ ...value, [name]: next }));
  });
}

function outcomeOf(json: string) {
  const { updates, problems } = convertResources([applyDefaults(JSON.parse(json) as Resource)]);
  const owned = withOwnedAddresses(updates).updates;
  return {
    // A forwarded resource keeps its nulls.
    updates: owned.map((update) => (update.key.type === "Resource" ? update.path : update.value)),
    problems: problems.map(({ path }) => path),
  };
}

// Go writes an empty list as null, as in the EndpointSlice of a Service without pods.
for (const [apiVersion, kind, fields] of SAMPLES)
  test(`converts a null field of a ${apiVersion} ${kind} like an absent one`, () => {
    const toJson = (variant: unknown) =>
      JSON.stringify({ apiVersion, kind, metadata: { name: "a" }, ...(variant as object) });
    const absent = blanked(fields, undefined).map(toJson);
    for (const [i, json] of blanked(fields, null).map(toJson).entries())
      assert.deepEqual({ json, ...outcomeOf(json) }, { json, ...outcomeOf(absent[i] ?? "") });
  });
