import { CodedError } from "@bulrush/base";

/** All error codes of this package. Codes are never reused. */
export const NETLINK_ERROR_CODES = {
  /** A system call failed: socket, bind, setsockopt, setns, open. */
  syscall: "NETLINK_SYSCALL",
  /** The kernel rejected a request. See the error's `errno`, `extAck` and `offset` for the cause. */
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
  /** The response was still incomplete after the timeout. */
  timeout: "NETLINK_TIMEOUT",
  /** An argument cannot be encoded, such as an invalid address. */
  argument: "NETLINK_ARGUMENT",
  /** The socket is already closed. */
  closed: "NETLINK_CLOSED",
} as const;

/** A netlink error code. See {@link NETLINK_ERROR_CODES} for descriptions. */
export type NetlinkErrorCode = (typeof NETLINK_ERROR_CODES)[keyof typeof NETLINK_ERROR_CODES];

export interface NetlinkErrorOptions {
  readonly code: NetlinkErrorCode;
  /** The operation that failed, such as "Add route". */
  readonly op: string;
  /** Positive errno value, or 0 if unknown. */
  readonly errno?: number;
  readonly errnoName?: string;
  /** The kernel's error message from the extended acknowledgment (NLMSGERR_ATTR_MSG). */
  readonly extAck?: string;
  /** Byte offset of the offending attribute in the request (NLMSGERR_ATTR_OFFS). */
  readonly offset?: number;
  /** Sequence number of the rejected request. */
  readonly seq?: number;
  readonly cause?: unknown;
  readonly data?: Readonly<Record<string, unknown>>;
}

/** A failed netlink operation. Match on `code`, or use {@link hasErrno} or {@link isNotFound}. */
export class NetlinkError extends CodedError {
  override readonly name = "NetlinkError";
  /** Positive errno value, or 0 if the error has no errno. */
  readonly errno: number;
  /** Symbolic errno name such as "ENOENT", or empty if the error has no errno. */
  readonly errnoName: string;
  /** The kernel's error message from the extended acknowledgment, if any. */
  readonly extAck: string | undefined;
  /** Byte offset of the offending attribute in the request. */
  readonly offset: number | undefined;
  /** Sequence number of the rejected request. */
  readonly seq: number | undefined;

  constructor(message: string, options: NetlinkErrorOptions) {
    super(message, {
      code: options.code,
      op: options.op,
      ...(options.cause === undefined ? {} : { cause: options.cause }),
      data: {
        ...options.data,
        ...(options.errnoName === undefined ? {} : { errno: options.errnoName }),
        ...(options.extAck === undefined ? {} : { extAck: options.extAck }),
        ...(options.offset === undefined ? {} : { offset: options.offset }),
      },
    });
    this.errno = options.errno ?? 0;
    this.errnoName = options.errnoName ?? "";
    this.extAck = options.extAck;
    this.offset = options.offset;
    this.seq = options.seq;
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
