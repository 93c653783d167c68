import { type ServiceError, status } from "@grpc/grpc-js";
import { messageOf } from "@bulrush/base";
import { withoutNodeAdvice } from "@bulrush/base/tls";
import { datastoreCodeOf, DatastoreError, type DatastoreErrorCode } from "../../../api/errors.ts";

const LEARNER_REFUSAL = "rpc not supported for learner";

/**
 * Maps etcd error messages to codes, for cases where the gRPC status is ambiguous. The messages come from etcd's
 * api/v3rpc/rpctypes/error.go.
 */
const CODES_BY_MESSAGE: readonly (readonly [text: string, code: DatastoreErrorCode])[] = [
  ["required revision has been compacted", "DATASTORE_EXPIRED"],
  ["required revision is a future revision", "DATASTORE_REVISION_TOO_LARGE"],
  ["request is too large", "DATASTORE_INVALID"],
  // Matches only the server's size limit error (grpc-go). The client's error (grpc-js) capitalizes "Received".
  ["grpc: received message larger than max", "DATASTORE_INVALID"],
  ["authentication failed", "DATASTORE_UNAUTHORIZED"],
  ["user name is empty", "DATASTORE_UNAUTHORIZED"],
  ["invalid auth token", "DATASTORE_UNAUTHORIZED"],
  ["revision of auth store is old", "DATASTORE_UNAUTHORIZED"],
  ["permission denied", "DATASTORE_UNAUTHORIZED"],
  ["too many requests", "DATASTORE_TOO_MANY_REQUESTS"],
  [LEARNER_REFUSAL, "DATASTORE_CONNECTION_REFUSED"],
];

const CODES_BY_STATUS: Readonly<Partial<Record<number, DatastoreErrorCode>>> = {
  [status.DEADLINE_EXCEEDED]: "DATASTORE_TIMEOUT",
  [status.PERMISSION_DENIED]: "DATASTORE_UNAUTHORIZED",
  [status.UNAUTHENTICATED]: "DATASTORE_UNAUTHORIZED",
  [status.UNIMPLEMENTED]: "DATASTORE_NOT_SUPPORTED",
  [status.UNAVAILABLE]: "DATASTORE_CONNECTION_REFUSED",
};

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && typeof error.code === "number" && "details" in error;
}

/** Returns the gRPC status code, or undefined if the error is not a gRPC error. */
export function grpcStatusOf(error: unknown): number | undefined {
  return isServiceError(error) ? error.code : undefined;
}

/** Returns the error message without the gRPC status prefix. */
export function detailsOf(error: unknown): string {
  return isServiceError(error) ? error.details : messageOf(error);
}

/** Returns the datastore error code for a known etcd error message, or undefined. */
export function codeForMessage(text: string): DatastoreErrorCode | undefined {
  return CODES_BY_MESSAGE.find(([substring]) => text.includes(substring))?.[1];
}

/** Wraps an RPC failure in a DatastoreError. Returns an existing DatastoreError unchanged. */
export function rpcError(op: string, endpoint: string, error: unknown): DatastoreError {
  if (error instanceof DatastoreError) return error;
  const details = withoutNodeAdvice(detailsOf(error));
  const code = codeForMessage(details) ?? CODES_BY_STATUS[grpcStatusOf(error) ?? -1] ?? "DATASTORE_FAILED";
  return new DatastoreError(`${op} request to etcd at ${endpoint} failed: ${details}`, {
    code,
    op,
    cause: error,
    data: { endpoint },
  });
}

/** Returns true if the etcd member is unreachable, has no leader, timed out or is a learner, so that failover may help. */
export function isMemberUnavailable(error: unknown): boolean {
  const code = grpcStatusOf(error);
  if (code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED) return true;
  return datastoreCodeOf(error) === "DATASTORE_TIMEOUT" || isLearner(error);
}

/** Returns true if a member that does not vote yet refused the request, without applying it. */
export function isLearner(error: unknown): boolean {
  return detailsOf(error).includes(LEARNER_REFUSAL);
}

/** Returns true if the request was never sent because a concurrent failover had closed the channel. */
export function isChannelClosed(error: unknown): boolean {
  return grpcStatusOf(error) === undefined && detailsOf(error) === "Channel has been shut down";
}

/** Returns true if etcd rejected the auth token, so that authenticating again may help. */
export function isTokenExpired(error: unknown): boolean {
  return /invalid auth token|revision of auth store is old/.test(detailsOf(error));
}
