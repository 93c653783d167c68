import { datastoreCodeOf } from "@bulrush/datastore";

/** Returns whether an error means that the datastore driver or server does not support a resource kind. */
export function isMissingKind(error: unknown): boolean {
  const code = datastoreCodeOf(error);
  return code === "DATASTORE_NOT_SUPPORTED" || code === "DATASTORE_NOT_FOUND";
}
