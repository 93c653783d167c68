import { CodedError, type CodedErrorOptions } from "@bulrush/base";

/** All error codes of this package. Codes are never reused. */
export const NETLINK_ERROR_CODES = {
  /** A system call failed: socket, bind, setsockopt, setns, open. */
  syscall: "NETLINK_SYSCALL",
  /** The kernel rejected a request. See the error's `errno` and `data` for the cause. */
  refused: "NETLINK_REFUSED",
  /** The receive buffer overflowed (ENOBUFS). Responses or events were lost, but the socket remains usable. */
  overrun: "NETLINK_OVERRUN",
  /** A write exceeded the send buffer (EMSGSIZE). `data.bytes` is its size and `data.limit` is the maximum. */
  tooLarge: "NETLINK_TOO_LARGE",
  /** Concurrent changes interrupted every attempt at a netlink dump. */
  dumpInterrupted: "NETLINK_DUMP_INTERRUPTED",
  /** A received message violates the netlink protocol. */
  malformed: "NETLINK_MALFORMED",
  /** The kernel did not respond to a request. */
  noResponse: "NETLINK_NO_RESPONSE",
  /** An argument cannot be encoded, such as an invalid address. */
  argument: "NETLINK_ARGUMENT",
  /** The socket is already closed. */
  closed: "NETLINK_CLOSED",
} as const;

/** A netlink error code. See {@link NETLINK_ERROR_CODES} for descriptions. */
export type NetlinkErrorCode = (typeof NETLINK_ERROR_CODES)[keyof typeof NETLINK_ERROR_CODES];

interface NetlinkErrorOptions extends CodedErrorOptions {
  readonly code: NetlinkErrorCode;
  /** The operation that failed, such as "Add route". */
  readonly op: string;
  /** Positive errno value, or 0 if unknown. */
  readonly errno?: number;
  readonly errnoName?: string;
}

/** A failed netlink operation. Match on `code`, or use {@link hasErrno} or {@link isNotFound}. */
export class NetlinkError extends CodedError {
  override readonly name = "NetlinkError";
  /** Positive errno value, or 0 if the error has no errno. */
  readonly errno: number;
  /** Symbolic errno name such as "ENOENT", or empty if the error has no errno. */
  readonly errnoName: string;

  constructor(message: string, options: NetlinkErrorOptions) {
    const { data, errnoName } = options;
    super(message, { ...options, data: { ...data, ...(errnoName !== undefined && { errno: errnoName }) } });
    this.errno = options.errno ?? 0;
    this.errnoName = errnoName ?? "";
  }
}

/** Returns true if `error` is a {@link NetlinkError} whose errno name is in `names`. */
export function hasErrno(error: unknown, ...names: readonly string[]): boolean {
  return error instanceof NetlinkError && names.includes(error.errnoName);
}

/**
 * Returns true if the error means that the object does not exist: ENOENT (nftables, conntrack), ESRCH (routes), ENODEV
 * (links) or EADDRNOTAVAIL (addresses).
 */
export function isNotFound(error: unknown): boolean {
  return hasErrno(error, "ENOENT", "ESRCH", "ENODEV", "EADDRNOTAVAIL");
}
