import type { DatastoreWriter, StoredResource } from "@bulrush/datastore";
import { KINDS, policyKeyOf, type PolicyKind } from "@bulrush/model";
import { listStored } from "./list-resources.ts";

/**
 * Lists the policies of every kind that `includeKind` accepts, or only those of `namespace`. Unsupported kinds are
 * treated as empty.
 */
export function listStoredPolicies(
  writer: DatastoreWriter,
  signal: AbortSignal,
  includeKind: (kind: PolicyKind) => boolean = () => true,
  namespace?: string,
): Promise<readonly StoredResource[]> {
  const types = KINDS.filter(({ apiVersion, kind, namespaced }) => {
    const key = policyKeyOf({ apiVersion, kind, metadata: { name: "any" } });
    return key !== undefined && includeKind(key.kind) && (namespaced || namespace === undefined);
  });
  return listStored(writer, types, namespace, signal, true, new Set());
}
