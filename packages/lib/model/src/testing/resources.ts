import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatPath } from "../issue.ts";
import type { Resource } from "../v3/resource.ts";
import { validateResource } from "../validation/validate-resource.ts";

const API: Readonly<Record<string, string>> = {
  KubernetesNetworkPolicy: "networking.k8s.io/v1",
  ClusterNetworkPolicy: "policy.networking.k8s.io/v1alpha2",
  EndpointSlice: "discovery.k8s.io/v1",
  KubernetesNode: "v1",
  Namespace: "v1",
  Pod: "v1",
  Service: "v1",
  ServiceAccount: "v1",
};

/**
 * Builds a test resource. Prefix `kind` with "Kubernetes" to get the Kubernetes NetworkPolicy or Node instead of
 * Calico's.
 */
export function buildResource(kind: string, spec: unknown, overrides: object = {}): Resource {
  return {
    apiVersion: API[kind] ?? "projectcalico.org/v3",
    kind: kind.replace(/^Kubernetes/, ""),
    metadata: { name: "a" },
    spec,
    ...overrides,
  } as Resource;
}

/** Builds a test resource with a name and no spec. */
export function buildNamed(kind: string, name: string, metadata: object = {}): Resource {
  return buildResource(kind, undefined, { metadata: { name, ...metadata } });
}

/** A validation test case: a resource and the field paths of its expected issues. */
export type ValidationCase = readonly [resource: Resource, ...paths: string[]];

/** Registers one test per case. A case without field paths expects the resource to be valid. */
export function describeCases(title: string, cases: readonly ValidationCase[]): void {
  void describe(`validateResource() of ${title}`, () => {
    for (const [resource, ...paths] of cases) {
      const name = JSON.stringify({ name: resource.metadata.name, spec: resource.spec, status: resource.status });
      void it(`${resource.kind} ${name.slice(0, 110)} ${paths.length === 0 ? "is valid" : `has an issue at ${paths[0]}`}`, () =>
        assert.deepEqual(
          validateResource(resource)
            .map((issue) => formatPath(issue.path))
            .sort(),
          paths.toSorted(),
        ));
    }
  });
}
