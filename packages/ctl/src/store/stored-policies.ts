import type { DatastoreWriter, StoredResource } from "@bulrush/datastore";
import { resourceIdOf } from "@bulrush/convert";
import { KINDS, policyKeyOf, type PolicyKind } from "@bulrush/model";
import { isMissingKind } from "./missing-kind.ts";

/** Lists the policies of every kind that `includeKind` accepts. Unsupported kinds are treated as empty. */
export async function listStoredPolicies(
  writer: DatastoreWriter,
  signal: AbortSignal,
  includeKind: (kind: PolicyKind) => boolean = () => true,
): Promise<readonly StoredResource[]> {
  // Deduplicate by ID, because a datastore may list a resource under two names of its kind.
  const found = new Map<string, StoredResource>();
  for (const { apiVersion, kind } of KINDS) {
    const key = policyKeyOf({ apiVersion, kind, metadata: { name: "any" } });
    if (key === undefined || !includeKind(key.kind)) continue;
    try {
      for await (const page of writer.list({ apiVersion, kind }, signal))
        for (const stored of page) found.set(JSON.stringify(resourceIdOf(stored.resource)), stored);
    } catch (error) {
      if (!isMissingKind(error)) throw error;
    }
  }
  return [...found.values()];
}
