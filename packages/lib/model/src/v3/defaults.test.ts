import assert from "node:assert/strict";
import { test } from "node:test";
import type { Resource } from "./resource.ts";
import { applyDefaults } from "./defaults.ts";

function calico(kind: string, spec: unknown, metadata: object = {}): Resource {
  return { apiVersion: "projectcalico.org/v3", kind, metadata: { name: "x", ...metadata }, spec };
}

function kubernetes(apiVersion: string, kind: string, spec: unknown, metadata: object = {}): Resource {
  return { apiVersion, kind, metadata: { name: "x", ...metadata }, spec };
}

const NP = "networking.k8s.io/v1";
const RULE = { action: "Allow" };

const ROWS: readonly (readonly [what: string, input: Resource, wantSpec: unknown])[] = [
  [
    "sets types to Ingress for a policy without rules",
    calico("NetworkPolicy", {}),
    { tier: "default", types: ["Ingress"] },
  ],
  [
    "sets types to Ingress for a policy with only ingress rules",
    calico("GlobalNetworkPolicy", { ingress: [RULE], tier: "" }),
    { ingress: [RULE], tier: "default", types: ["Ingress"] },
  ],
  [
    "sets types to Egress for a policy with only egress rules",
    calico("StagedNetworkPolicy", { egress: [RULE], tier: "t" }),
    { egress: [RULE], tier: "t", types: ["Egress"] },
  ],
  [
    "sets both types for a policy with ingress and egress rules",
    calico("StagedGlobalNetworkPolicy", { ingress: [RULE], egress: [RULE] }),
    { ingress: [RULE], egress: [RULE], tier: "default", types: ["Ingress", "Egress"] },
  ],
  [
    "keeps explicit types",
    calico("NetworkPolicy", { egress: [RULE], types: ["Ingress"] }),
    { egress: [RULE], types: ["Ingress"], tier: "default" },
  ],
  [
    "does not set types for a staged deletion",
    calico("StagedNetworkPolicy", { stagedAction: "Delete" }),
    { stagedAction: "Delete", tier: "default" },
  ],
  [
    "sets policyTypes to Ingress for a Kubernetes policy without egress rules",
    kubernetes(NP, "NetworkPolicy", { podSelector: {} }),
    { podSelector: {}, policyTypes: ["Ingress"] },
  ],
  [
    "sets both policyTypes and the TCP protocol for a Kubernetes policy with egress ports",
    kubernetes(NP, "NetworkPolicy", { egress: [{ ports: [{ port: 80 }, { protocol: "UDP" }] }] }),
    { egress: [{ ports: [{ port: 80, protocol: "TCP" }, { protocol: "UDP" }] }], policyTypes: ["Ingress", "Egress"] },
  ],
  [
    "sets the TCP protocol and the default service account for a pod",
    kubernetes("v1", "Pod", { containers: [{ ports: [{ containerPort: 80 }] }] }),
    { containers: [{ ports: [{ containerPort: 80, protocol: "TCP" }] }], serviceAccountName: "default" },
  ],
  [
    "sets order 1,000,000 and default action Deny for a tier",
    calico("Tier", {}),
    { order: 1_000_000, defaultAction: "Deny" },
  ],
  [
    "sets order 1,000 and default action Pass for the kube-admin tier",
    calico("Tier", { order: null }, { name: "kube-admin" }),
    { order: 1000, defaultAction: "Pass" },
  ],
  [
    "sets block size 122 for an IPv6 pool",
    calico("IPPool", { cidr: "fd00::/48", vxlanMode: "Always" }),
    {
      cidr: "fd00::/48",
      blockSize: 122,
      nodeSelector: "all()",
      ipipMode: "Never",
      vxlanMode: "Always",
      allowedUses: ["Workload", "Tunnel"],
      assignmentMode: "Automatic",
    },
  ],
  ["leaves a malformed spec unchanged", calico("NetworkPolicy", "no"), "no"],
];

for (const [description, input, wantSpec] of ROWS) {
  test(`applyDefaults() ${description}`, () => {
    const before = structuredClone(input);
    assert.deepEqual(applyDefaults(input).spec, wantSpec);
    assert.deepEqual(input, before);
  });
}

test("applyDefaults() sets a missing namespace to default", () => {
  assert.equal(applyDefaults(calico("NetworkPolicy", {})).metadata.namespace, "default");
  assert.equal(applyDefaults(calico("NetworkPolicy", {}, { namespace: "" })).metadata.namespace, "default");
  assert.equal(applyDefaults(calico("NetworkPolicy", {}, { namespace: "shop" })).metadata.namespace, "shop");
});

test("applyDefaults() removes the namespace from a cluster-scoped resource", () => {
  assert.deepEqual(applyDefaults(calico("Tier", {}, { namespace: "shop" })).metadata, { name: "x" });
});

test("applyDefaults() labels a Namespace with its name", () => {
  const namespace = applyDefaults(kubernetes("v1", "Namespace", undefined, { labels: { a: "b" } }));
  assert.deepEqual(namespace.metadata.labels, { a: "b", "kubernetes.io/metadata.name": "x" });
  assert.ok(!("spec" in namespace) || namespace.spec === undefined);
});

test("applyDefaults() overwrites the identity labels of a workload endpoint", () => {
  const spec = { node: "n", orchestrator: "openstack", workload: "vm", serviceAccountName: "robot" };
  const labels = { app: "web", "projectcalico.org/namespace": "other" };
  assert.deepEqual(applyDefaults(calico("WorkloadEndpoint", spec, { namespace: "shop", labels })).metadata.labels, {
    app: "web",
    "projectcalico.org/namespace": "shop",
    "projectcalico.org/orchestrator": "openstack",
    "projectcalico.org/serviceaccount": "robot",
  });
  assert.deepEqual(applyDefaults(calico("WorkloadEndpoint", { node: "n" })).metadata.labels, {
    "projectcalico.org/namespace": "default",
  });
});

test("applyDefaults() returns a resource of an unknown kind unchanged", () => {
  const deployment = kubernetes("apps/v1", "Deployment", { replicas: 1 });
  assert.equal(applyDefaults(deployment), deployment);
});
