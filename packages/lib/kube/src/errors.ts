import { CodedError, type CodedErrorOptions, messageOf } from "@bulrush/base";
import { withoutNodeAdvice } from "@bulrush/base/tls";
import { isObject, type JsonObject } from "@bulrush/model";

/** Error codes of Kubernetes API operations. Callers match on the code, never on the message. */
export type KubeErrorCode =
  | "KUBE_ALREADY_EXISTS"
  | "KUBE_BAD_CONFIG"
  | "KUBE_CONFLICT"
  | "KUBE_EXPIRED"
  | "KUBE_FAILED"
  | "KUBE_INVALID"
  | "KUBE_MALFORMED"
  | "KUBE_NOT_FOUND"
  | "KUBE_RESPONSE_TOO_LARGE"
  | "KUBE_REVISION_TOO_LARGE"
  | "KUBE_TIMEOUT"
  | "KUBE_TOO_MANY_REQUESTS"
  | "KUBE_UNAUTHORIZED"
  | "KUBE_UNAVAILABLE";

/**
 * A failed Kubernetes API operation, with the message "OPERATION failed: reason". `data` may have `status`, `reason`
 * and `retryAfterMs`.
 */
export class KubeError extends CodedError {
  override readonly name = "KubeError";
  declare readonly code: KubeErrorCode;
  declare readonly op: string;
  /** The error message without its "OPERATION failed:" prefix. */
  readonly detail: string;

  constructor(
    code: KubeErrorCode,
    op: string,
    detail: string,
    options: Pick<CodedErrorOptions, "cause" | "data"> = {},
  ) {
    super(`${op} failed: ${detail}`, { ...options, code, op });
    this.detail = detail;
  }
}

const CODE_BY_STATUS: Readonly<Record<number, KubeErrorCode>> = {
  400: "KUBE_INVALID",
  401: "KUBE_UNAUTHORIZED",
  403: "KUBE_UNAUTHORIZED",
  404: "KUBE_NOT_FOUND",
  409: "KUBE_CONFLICT",
  410: "KUBE_EXPIRED",
  422: "KUBE_INVALID",
  429: "KUBE_TOO_MANY_REQUESTS",
  502: "KUBE_UNAVAILABLE",
  503: "KUBE_UNAVAILABLE",
  504: "KUBE_TIMEOUT",
};

/** Error text is truncated to this length, because a proxy may respond with a whole HTML page. */
const MAX_MESSAGE_LENGTH = 500;

/**
 * Converts an HTTP error response or a watch ERROR event to a KubeError.
 *
 * @param body A meta/v1 `Status`, the `{error}` of a proxied Typha, or the response text.
 * @param retryAfter The Retry-After header, in seconds.
 */
export function statusError(op: string, status: number, body: unknown, retryAfter?: string): KubeError {
  const { reason, error, message = error, details } = isObject(body) ? body : ({ message: body } as JsonObject);
  const { retryAfterSeconds, causes } = isObject(details) ? details : {};
  const text = typeof message === "string" ? message.trim().slice(0, MAX_MESSAGE_LENGTH) : "";
  const retryAfterMs = 1000 * Number(retryAfter ?? retryAfterSeconds);
  const code = specificCode(status, reason, text, causes) ?? CODE_BY_STATUS[status] ?? "KUBE_FAILED";
  const isRedirect = status >= 300 && status < 400;
  if (isRedirect)
    return new KubeError(code, op, "the server redirects, so set the final URL in the kubeconfig", {
      data: { status },
    });
  const data = { status, ...(reason !== undefined && { reason }), ...(retryAfterMs > 0 && { retryAfterMs }) };
  return new KubeError(code, op, text || `HTTP ${status}`, { data });
}

function specificCode(status: number, reason: unknown, message: string, causes: unknown): KubeErrorCode | undefined {
  if (reason === "AlreadyExists") return "KUBE_ALREADY_EXISTS";
  if (reason === "Expired" || reason === "Gone") return "KUBE_EXPIRED";
  // A failed UID precondition means that the object was deleted and recreated with the same name.
  if (status === 409 && message.includes("UID in precondition")) return "KUBE_NOT_FOUND";
  const isAhead =
    message.includes("Too large resource version") ||
    [causes].flat().some((cause) => isObject(cause) && cause["reason"] === "ResourceVersionTooLarge");
  return status === 504 && isAhead ? "KUBE_REVISION_TOO_LARGE" : undefined;
}

const UNREACHABLE = /^E(?:CONN\w+|HOST\w+|NET\w+|PIPE|NOTFOUND|AI_AGAIN|TIMEDOUT)$/;

/** Wraps a socket, DNS or TLS error in a KubeError. Returns an existing KubeError unchanged. */
export function networkError(op: string, cause: unknown, proxyUrl?: string): KubeError {
  if (cause instanceof KubeError) return cause;
  const first: unknown = cause instanceof AggregateError ? cause.errors[0] : cause;
  const isUnreachable = first instanceof Error && "code" in first && UNREACHABLE.test(String(first.code));
  // The rest of the proxy's URL may have a password.
  const route = proxyUrl === undefined ? "" : ` (through the proxy ${new URL(proxyUrl).host})`;
  const message = withoutNodeAdvice(messageOf(first)) + route;
  return new KubeError(isUnreachable ? "KUBE_UNAVAILABLE" : "KUBE_FAILED", op, message, { cause });
}

/** Returns whether a failed request got an answer, if only to its TLS handshake. The caller's own timeout got none. */
export function hasReachedServer(error: unknown): boolean {
  if (!(error instanceof KubeError)) return false;
  const isSilent = error.code === "KUBE_UNAVAILABLE" || error.code === "KUBE_TIMEOUT";
  return !isSilent || error.data["status"] !== undefined;
}

/** Calls a decoder, and throws its errors as KUBE_MALFORMED. */
export function decodeResponse<T>(op: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw new KubeError("KUBE_MALFORMED", op, `invalid response: ${messageOf(cause)}`, { cause });
  }
}
