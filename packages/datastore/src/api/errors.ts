import { CodedError, hasCode } from "@bulrush/base";

/** All datastore error codes. Callers must match on codes, not messages. A code is never reused. */
export const DATASTORE_ERROR_CODES = [
  /**
   * The resource does not exist, or the server does not serve its kind. Remedy: For a missing CRD, run `helm upgrade`
   * or `bulrushctl initialize --install-crds`.
   */
  "DATASTORE_NOT_FOUND",
  /** The requested revision or list continue token has been compacted (HTTP 410). */
  "DATASTORE_EXPIRED",
  /** The server has not reached the requested revision ("too large resource version"). */
  "DATASTORE_REVISION_TOO_LARGE",
  /**
   * Authentication or authorization failed (HTTP 401 or 403). Remedy: Check the credentials, or run `helm upgrade` to
   * restore the chart's roles. See docs/reference/rbac.md.
   */
  "DATASTORE_UNAUTHORIZED",
  /** The server is unreachable. Remedy: Check the server and the network path to it. */
  "DATASTORE_CONNECTION_REFUSED",
  /** The server is rate limiting requests (HTTP 429). */
  "DATASTORE_TOO_MANY_REQUESTS",
  /** The driver does not support the operation for this kind. */
  "DATASTORE_NOT_SUPPORTED",
  /** A write specified a stale revision. */
  "DATASTORE_CONFLICT",
  /** A resource with that name already exists. */
  "DATASTORE_ALREADY_EXISTS",
  /** The datastore rejected the resource as invalid (HTTP 422). */
  "DATASTORE_INVALID",
  /** Timed out waiting for another process to release the write lock. */
  "DATASTORE_LOCKED",
  /** A response or stored value cannot be parsed. */
  "DATASTORE_MALFORMED",
  /** The request timed out. */
  "DATASTORE_TIMEOUT",
  /** The datastore configuration is invalid or inconsistent. */
  "DATASTORE_BAD_CONFIG",
  /**
   * The datastore contains data from a Calico version before 3.0. Remedy: On Kubernetes, convert it with
   * `bulrushctl initialize`. On etcd, use Calico's upgrade from 2.6 to 3.x.
   */
  "DATASTORE_LEGACY_DATA",
  /**
   * The required ClusterInformation resource `default` does not exist. Remedy: Run `bulrushctl initialize` with write
   * access to the datastore. If the CRDs are missing, add `--install-crds`.
   */
  "DATASTORE_NOT_INITIALIZED",
  /** A failure that no other code covers. */
  "DATASTORE_FAILED",
] as const;

export type DatastoreErrorCode = (typeof DATASTORE_ERROR_CODES)[number];

/** A failed datastore operation. `data` identifies the kind, file or endpoint involved. */
export class DatastoreError extends CodedError<DatastoreErrorCode> {
  override readonly name = "DatastoreError";
  declare readonly code: DatastoreErrorCode;
}

/** Returns the datastore error code of a thrown value, or `DATASTORE_FAILED` if it has no such code. */
export function datastoreCodeOf(error: unknown): DatastoreErrorCode {
  return DATASTORE_ERROR_CODES.find((code) => hasCode(error, code)) ?? "DATASTORE_FAILED";
}
