import { read, writeSync } from "node:fs";
import { hasCode } from "@bulrush/base";
import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { NLM_F, NLMSG } from "../message/header.ts";
import { decodeKernelAck, errorFromAck } from "../message/kernel-ack.ts";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { errnoName, errnoOf, systemError } from "../system/errno.ts";
import {
  bindFd,
  closeFd,
  growBuffer,
  receiveNonBlocking,
  setReceiveTimeout,
  trySetOption,
} from "../system/socket-fd.ts";
import { openNetlinkFd, SOL_NETLINK, sockaddrNetlink } from "./netlink-socket.ts";

/** Socket options for netlink multicast membership (linux/socket.h, linux/netlink.h). */
export const NETLINK_ADD_MEMBERSHIP = 1;
const NETLINK_DROP_MEMBERSHIP = 2;

const RECEIVE_BUFFER_BYTES = 8 * 1024 * 1024;
/**
 * Timeout of the blocking read. A thread cannot exit during the read, so this bounds the delay if it crashes without
 * calling `close`, or if the wake-up is lost. Each timeout costs an idle process about five context switches.
 */
const READ_TIMEOUT_MS = 5000;
const BURST_DATAGRAMS = 512;
/** Maximum number of datagrams to drain after an overflow. Exceeds the receive buffer's capacity. */
const DRAIN_DATAGRAMS = 1_000_000;
/** Maximum size of a kernel notification datagram. */
const DATAGRAM_BYTES = 64 * 1024;

export interface MonitorOptions {
  /** Netlink protocol, such as NETLINK_ROUTE or NETLINK_NETFILTER. */
  readonly protocol: number;
  /** Bitmask of the multicast groups (1 to 32) to join initially. */
  readonly groups: number;
  /** Requested receive buffer size. Defaults to 8 MiB. The kernel may grant less. */
  readonly receiveBufferBytes?: number;
  /** Maximum number of datagrams to read before yielding to the event loop. Defaults to 512. */
  readonly burstDatagrams?: number | undefined;
  /** Sets up request-based subscriptions, such as NFLOG groups, before the monitor starts reading. */
  readonly subscribe?: (fd: number) => void;
  /** Handles one datagram, whose buffer is then reused. If it throws NETLINK_MALFORMED, the datagram counts as lost. */
  readonly onDatagram: (reader: MessageReader) => void;
  /** Called after each batch of datagrams. `lost` is true if the buffer overflowed or a datagram was malformed. */
  readonly onBurst: (lost: boolean) => void;
  /** Called when an unrecoverable error has stopped the delivery of netlink notifications. */
  readonly onError: (error: NetlinkError) => void;
}

/** A netlink socket that receives kernel notifications. */
export interface NetlinkMonitor {
  /** True once `close` has been called or the monitor has failed. */
  readonly isClosing: boolean;
  /** Joins or leaves a multicast group, identified by number rather than bitmask. Returns false on failure. */
  setMember(group: number, joined: boolean): boolean;
  /** Stops all callbacks immediately. Resolves when the socket is closed. */
  close(): Promise<void>;
}

/**
 * Opens a netlink monitor. `net.Socket` does not support netlink, so the monitor occupies one libuv thread pool thread
 * with a blocking read until it is closed.
 *
 *     fs.read (blocks in the pool) ──datagram──> read queued datagrams (non-blocking) ──> onBurst ──> fs.read
 *          ^                                        └─ ENOBUFS: events lost ──> drain the queue ──> onBurst(true)
 *          └── close() sends a NOOP request, whose acknowledgment wakes the read
 *
 * Callbacks run in kernel order on the thread that opened the monitor, never synchronously from `open` or `close`.
 */
export function openMonitor(options: MonitorOptions): NetlinkMonitor {
  const { burstDatagrams = BURST_DATAGRAMS } = options;
  const fd = openMonitorFd(options);
  const buffer = Buffer.allocUnsafeSlow(DATAGRAM_BYTES);
  let closing = false;
  const closed = Promise.withResolvers<void>();

  function readNext(): void {
    read(fd, buffer, 0, DATAGRAM_BYTES, null, (error, length) => onRead(error, length));
  }

  function onRead(error: Error | null, length: number): void {
    if (closing) {
      finish();
      return;
    }
    let lost = false;
    let fatal: NetlinkError | undefined;
    const handleRead = (errno: number, bytes: number): boolean => {
      const name = errno === 0 ? "" : errnoName(errno);
      if (name === "EAGAIN" || name === "EINTR") return false;
      if (name === "ENOBUFS") lost = true;
      else if (errno !== 0) fatal = systemError("Read netlink events", errno);
      else if (!tryDispatch(options, buffer, bytes)) lost = true;
      return fatal === undefined;
    };
    let hasMore = handleRead(error === null ? 0 : errnoOf(error) || -1, length);
    // After an overflow, the kernel drops all notifications until the queue is empty, so drain it before the resync.
    for (let i = 0; hasMore && i < (lost ? DRAIN_DATAGRAMS : burstDatagrams); i++) {
      const result = receiveNonBlocking(fd, buffer);
      hasMore = handleRead(result < 0 ? -result : 0, result);
    }
    options.onBurst(lost);
    // A callback may have closed the monitor.
    if (fatal !== undefined && !isClosing()) {
      closing = true;
      finish();
      options.onError(fatal);
      return;
    }
    if (isClosing()) finish();
    else readNext();
  }

  function isClosing(): boolean {
    return closing;
  }

  function finish(): void {
    closeFd(fd);
    closed.resolve();
  }

  readNext();
  return {
    get isClosing() {
      return closing;
    },
    setMember: (group, joined) => setMembership(fd, group, joined),
    close() {
      if (!closing) {
        closing = true;
        wake(fd);
      }
      return closed.promise;
    },
  };
}

/** Joins or leaves a multicast group, identified by number rather than bitmask. Returns false on failure. */
export function setMembership(fd: number, group: number, joined: boolean): boolean {
  return trySetOption(fd, SOL_NETLINK, joined ? NETLINK_ADD_MEMBERSHIP : NETLINK_DROP_MEMBERSHIP, group) === 0;
}

/** Opens and subscribes a socket, which the caller closes. */
export function openMonitorFd(options: Omit<MonitorOptions, "onDatagram" | "onBurst" | "onError">): number {
  const fd = openNetlinkFd(options.protocol);
  try {
    growBuffer(fd, "receive", options.receiveBufferBytes ?? RECEIVE_BUFFER_BYTES);
    setReceiveTimeout(fd, READ_TIMEOUT_MS);
    bindFd(fd, sockaddrNetlink(options.groups));
    options.subscribe?.(fd);
  } catch (error) {
    closeFd(fd);
    throw error;
  }
  return fd;
}

/** Passes a datagram to `onDatagram`. Returns false if the datagram is malformed. */
function tryDispatch({ onDatagram }: MonitorOptions, buffer: Uint8Array, length: number): boolean {
  try {
    onDatagram(new MessageReader(buffer, length));
    return true;
  } catch (error) {
    if (hasCode(error, NETLINK_ERROR_CODES.malformed)) return false;
    throw error;
  }
}

function wake(fd: number): void {
  const writer = new MessageWriter(16);
  writer.message(NLMSG.NOOP, NLM_F.REQUEST | NLM_F.ACK, 1);
  writer.endMessage();
  try {
    writeSync(fd, writer.bytes);
  } catch {
    // If the wake-up message cannot be sent, the blocked read ends at its timeout.
  }
}

/** Sends a request from `MonitorOptions.subscribe` and throws a NetlinkError unless the kernel acknowledges it. */
export function sendSubscription(fd: number, op: string, request: Uint8Array): void {
  writeSync(fd, request);
  const buffer = new Uint8Array(64 * 1024);
  // The kernel has already queued its acknowledgment of the request. Packets that precede the acknowledgment are
  // discarded.
  for (;;) {
    const length = receiveNonBlocking(fd, buffer);
    if (length < 0)
      throw new NetlinkError(`${op} failed: no response from the kernel`, { code: NETLINK_ERROR_CODES.noResponse, op });
    const reader = new MessageReader(buffer, length);
    while (reader.next()) {
      if (reader.type !== NLMSG.ERROR) continue;
      const ack = decodeKernelAck(reader);
      if (ack.errno !== 0) throw errorFromAck(op, ack);
      return;
    }
  }
}
