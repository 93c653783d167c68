import assert from "node:assert/strict";
import { it } from "node:test";
import { formatPath } from "../issue.ts";
import { validateResource } from "../validation/validate-resource.ts";
import { describeCases, buildResource, buildNamed } from "../testing/resources.ts";

const long = (length: number): string => "a".repeat(length);

describeCases("names", [
  [buildNamed("GlobalNetworkPolicy", "thing")],
  [buildNamed("GlobalNetworkPolicy", "ops.audit")],
  [buildNamed("StagedGlobalNetworkPolicy", "ops.audit")],
  [buildNamed("GlobalNetworkPolicy", "knp.default.audit"), "metadata.name"],
  [buildNamed("GlobalNetworkPolicy", "one.two.three.four"), "metadata.name"],
  [buildNamed("GlobalNetworkPolicy", "Audit"), "metadata.name"],
  [buildNamed("GlobalNetworkPolicy", "-thing"), "metadata.name"],
  [buildNamed("GlobalNetworkPolicy", ""), "metadata.name"],
  [buildNamed("NetworkPolicy", "knp.default.audit")],
  [buildNamed("NetworkPolicy", "ossg.default.ops.audit")],
  [buildNamed("StagedNetworkPolicy", "knp.default.audit")],
  [buildNamed("NetworkPolicy", "default.audit")],
  [buildNamed("NetworkPolicy", "one.two.three"), "metadata.name"],
  [buildNamed("NetworkPolicy", long(253))],
  [buildNamed("NetworkPolicy", long(254)), "metadata.name"],
  [buildNamed("KubernetesNetworkPolicy", "one.two.three.four")],
  [buildNamed("Tier", long(63))],
  [buildNamed("Tier", long(64)), "metadata.name"],
  [buildNamed("Tier", "a.b"), "metadata.name"],
  [buildNamed("Namespace", "a.b"), "metadata.name"],
  [buildNamed("ServiceAccount", "a.b")],
  [buildNamed("Service", "1a")],
  [buildNamed("Service", "a.b"), "metadata.name"],
  [buildNamed("Profile", "ksa.default.ci.runner")],
  [buildNamed("NetworkSet", "Upper"), "metadata.name"],
]);

describeCases("namespaces", [
  [buildNamed("NetworkPolicy", "a", { namespace: "shop" })],
  [buildNamed("NetworkPolicy", "a")],
  [buildNamed("NetworkPolicy", "a", { namespace: "Shop" }), "metadata.namespace"],
  [buildNamed("GlobalNetworkPolicy", "a", { namespace: "shop" }), "metadata.namespace"],
]);

describeCases("labels and annotations", [
  [buildNamed("Namespace", "a", { labels: { "kubernetes.io/metadata.name": "a", b: "", C_1: "v.1-x" } })],
  [buildNamed("Namespace", "a", { labels: { [long(63)]: long(63) } })],
  [buildNamed("Namespace", "a", { labels: { [long(64)]: "v" } }), `metadata.labels.${long(64)}`],
  [buildNamed("Namespace", "a", { labels: { a: long(64) } }), "metadata.labels.a"],
  [buildNamed("Namespace", "a", { labels: { a: "-v" } }), "metadata.labels.a"],
  [buildNamed("Namespace", "a", { labels: { a: 1 } }), "metadata.labels.a"],
  [buildNamed("Namespace", "a", { labels: { "A.b/c": "v" } }), "metadata.labels[A.b/c]"],
  [buildNamed("Namespace", "a", { labels: ["a"] }), "metadata.labels"],
  [buildNamed("Namespace", "a", { annotations: { "Upper.example/Key": "any text\n" } })],
  [buildNamed("Namespace", "a", { annotations: { "not a key": "" } }), "metadata.annotations[not a key]"],
  [buildNamed("Namespace", "a", { annotations: { a: true } }), "metadata.annotations.a"],
  [buildNamed("Namespace", "a", { annotations: { a: "x".repeat(262_143) } })],
  [buildNamed("Namespace", "a", { annotations: { a: "x".repeat(262_144) } }), "metadata.annotations"],
]);

describeCases("top-level structure", [
  [buildResource("NetworkPolicy", undefined)],
  [buildResource("NetworkPolicy", "all()"), "spec"],
  [buildResource("NetworkPolicy", { selecter: "all()" }), "spec.selecter"],
  [buildResource("NetworkPolicy", {}, { specs: {} }), "specs"],
  [buildResource("ServiceAccount", undefined, { automountServiceAccountToken: false })],
  [buildResource("NetworkPolicy", {}, { status: 1 }), "status"],
  [buildResource("NetworkPolicy", {}, { apiVersion: "crd.projectcalico.org/v1" })],
]);

it("validateResource() reports an unknown kind", () => {
  assert.deepEqual(validateResource(buildResource("NetworkPolicies", {})), [
    { path: ["kind"], severity: "error", message: 'Unknown kind "NetworkPolicies" of projectcalico.org/v3' },
  ]);
  assert.deepEqual(
    validateResource(buildResource("NetworkPolicy", {}, { apiVersion: "projectcalico.org/v4" })).map((issue) =>
      formatPath(issue.path),
    ),
    ["kind"],
  );
});

it("validateResource() reports non-objects and a missing kind or metadata", () => {
  const pathsOf = (value: unknown): readonly string[] =>
    validateResource(value as never).map((issue) => formatPath(issue.path));
  assert.deepEqual(pathsOf(null), [""]);
  assert.deepEqual(pathsOf([]), [""]);
  assert.deepEqual(pathsOf({}), ["apiVersion", "kind"]);
  assert.deepEqual(pathsOf({ apiVersion: "v1", kind: "Pod" }), ["metadata"]);
  assert.deepEqual(pathsOf({ apiVersion: "v1", kind: "Pod", metadata: {} }), ["metadata.name"]);
  assert.deepEqual(pathsOf({ apiVersion: "v1", kind: "toString", metadata: {} }), ["kind"]);
});
