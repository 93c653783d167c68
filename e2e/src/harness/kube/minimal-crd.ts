import type { KubeObject } from "./kube-admin.ts";

/** Returns a minimal schemaless CRD for a third-party kind that Typha reads. */
export function minimalCrd(group: string, kind: string, scope: "Namespaced" | "Cluster", version = "v1"): KubeObject {
  const plural = `${kind.toLowerCase().replace(/y$/, "ie")}s`;
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  const versions = [{ name: version, served: true, storage: true, schema }];
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${group}`, annotations: { "api-approved.kubernetes.io": "unapproved, for a test" } },
    spec: { group, scope, names: { plural, kind }, versions },
  };
}
