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

/** A resource of `kind` (Kubernetes' own kinds of a shared name begin with "Kubernetes") with this spec. */
export function made(kind: string, spec: unknown, over: object = {}): Resource {
  return {
    apiVersion: API[kind] ?? "projectcalico.org/v3",
    kind: kind.replace(/^Kubernetes/, ""),
    metadata: { name: "a" },
    spec,
    ...over,
  } as Resource;
}

/** {@link made} with a name and no spec. */
export function named(kind: string, name: string, metadata: object = {}): Resource {
  return made(kind, undefined, { metadata: { name, ...metadata } });
}

/** A row of a table: a resource, and the paths of the issues that it must have. */
export type Row = readonly [resource: Resource, ...paths: string[]];

/** One test a row: without paths the resource must be accepted. */
export function describeRows(title: string, rows: readonly Row[]): void {
  void describe(`validateResource() of ${title}`, () => {
    for (const [resource, ...paths] of rows) {
      const name = JSON.stringify({ name: resource.metadata.name, spec: resource.spec, status: resource.status });
      void it(`${resource.kind} ${name.slice(0, 110)} ${paths.length === 0 ? "is right" : `is wrong at ${paths[0]}`}`, () =>
        assert.deepEqual(
          validateResource(resource)
            .map((issue) => formatPath(issue.path))
            .sort(),
          paths.toSorted(),
        ));
    }
  });
}
