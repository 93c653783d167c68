import { isObject } from "@bulrush/model";

/** Metadata fields that the datastore assigns. */
const STORE_ASSIGNED_FIELDS: ReadonlySet<string> = new Set([
  "uid",
  "creationTimestamp",
  "resourceVersion",
  "generation",
  "managedFields",
]);

/** Returns a copy without datastore-assigned metadata, so that values from different datastores can be compared. */
export function contentsOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(contentsOf);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value)
      // A workload endpoint carries a hash of its pod's UID.
      .filter(([key]) => key !== "uid_hash")
      .map(([key, entry]) => [key, key === "metadata" ? withoutStoreFields(entry) : contentsOf(entry)]),
  );
}

function withoutStoreFields(metadata: unknown): unknown {
  if (!isObject(metadata)) return metadata;
  return Object.fromEntries(Object.entries(metadata).filter(([key]) => !STORE_ASSIGNED_FIELDS.has(key)));
}
