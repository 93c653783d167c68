import { lookupKind, type Resource } from "@bulrush/model";
import type { Problem } from "../item/problem.ts";
import type { ManifestResource } from "../item/resource.ts";

export interface MergedManifests {
  readonly resources: readonly ManifestResource[];
  readonly problems: readonly Problem[];
}

/**
 * Returns a string that identifies a resource by API version, kind, namespace and name. Calico's API groups are
 * equivalent.
 */
export function resourceIdentity({ apiVersion, kind, metadata }: Resource): string {
  const version = lookupKind(apiVersion, kind)?.apiVersion ?? apiVersion;
  return `${version} ${kind} ${metadata.namespace ?? ""}/${metadata.name}`;
}

/** Concatenates the resources of all files. Keeps the first definition of each resource and reports duplicates. */
export function mergeManifests(files: Iterable<readonly ManifestResource[]>): MergedManifests {
  const byIdentity = new Map<string, ManifestResource>();
  const problems: Problem[] = [];
  for (const entry of [...files].flat()) {
    const identity = resourceIdentity(entry.resource);
    const existing = byIdentity.get(identity);
    if (existing === undefined) {
      byIdentity.set(identity, entry);
      continue;
    }
    const { kind, metadata } = entry.resource;
    const { file, line } = existing.source;
    problems.push({
      severity: "error",
      message: `Already defined in ${file}${line > 0 ? `:${line}` : ""}`,
      source: entry.source,
      kind,
      ...(metadata.namespace !== undefined && { namespace: metadata.namespace }),
      name: metadata.name,
      effect: "ignored",
    });
  }
  return { resources: [...byIdentity.values()], problems };
}
