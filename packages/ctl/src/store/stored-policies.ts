import type { DatastoreWriter, StoredResource } from "@bulrush/datastore";
import { KINDS, policyKeyOf, type PolicyKind } from "@bulrush/model";
import { listStored } from "./list-resources.ts";

/** Lists the policies of every kind that `includeKind` accepts. Unsupported kinds are treated as empty. */
export function listStoredPolicies(
  writer: DatastoreWriter,
  signal: AbortSignal,
  includeKind: (kind: PolicyKind) => boolean = () => true,
): Promise<readonly StoredResource[]> {
  const types = KINDS.filter(({ apiVersion, kind }) => {
    const key = policyKeyOf({ apiVersion, kind, metadata: { name: "any" } });
    return key !== undefined && includeKind(key.kind);
  });
  return listStored(writer, types, undefined, signal, true, new Set());
}
