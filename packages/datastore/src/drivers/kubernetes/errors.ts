import { KubeError, type KubeErrorCode } from "@bulrush/kube";
import { DatastoreError, type DatastoreErrorCode } from "../../api/errors.ts";

const CODES: Readonly<Record<KubeErrorCode, DatastoreErrorCode>> = {
  KUBE_ALREADY_EXISTS: "DATASTORE_ALREADY_EXISTS",
  KUBE_BAD_CONFIG: "DATASTORE_BAD_CONFIG",
  KUBE_CONFLICT: "DATASTORE_CONFLICT",
  KUBE_EXPIRED: "DATASTORE_EXPIRED",
  KUBE_FAILED: "DATASTORE_FAILED",
  KUBE_INVALID: "DATASTORE_INVALID",
  KUBE_MALFORMED: "DATASTORE_MALFORMED",
  KUBE_NOT_FOUND: "DATASTORE_NOT_FOUND",
  KUBE_RESPONSE_TOO_LARGE: "DATASTORE_MALFORMED",
  KUBE_REVISION_TOO_LARGE: "DATASTORE_REVISION_TOO_LARGE",
  KUBE_TIMEOUT: "DATASTORE_TIMEOUT",
  KUBE_TOO_MANY_REQUESTS: "DATASTORE_TOO_MANY_REQUESTS",
  KUBE_UNAUTHORIZED: "DATASTORE_UNAUTHORIZED",
  KUBE_UNAVAILABLE: "DATASTORE_CONNECTION_REFUSED",
};

/** Converts a KubeError to the driver-independent error type. Other errors are returned unchanged. */
export function toDatastoreError<T>(error: T): T | DatastoreError {
  if (!(error instanceof KubeError)) return error;
  const { message, code, op, data, cause } = error;
  return new DatastoreError(message, { code: CODES[code], op, data, cause });
}

export function throwAsDatastoreError(error: unknown): never {
  throw toDatastoreError(error);
}

/** Returns the error for a resource type that the API server does not serve. */
export function notServed({ apiVersion, plural }: { apiVersion: string; plural: string }): DatastoreError {
  return new DatastoreError(`The API server does not serve ${plural} (${apiVersion})`, { code: "DATASTORE_NOT_FOUND" });
}
