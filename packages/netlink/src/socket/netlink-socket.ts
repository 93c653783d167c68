import { readSync, writeSync } from "node:fs";
import { hasCode } from "@bulrush/base";
import { hasErrno, NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { NLM_F, NLMSG } from "../message/header.ts";
import { decodeKernelAck, type KernelAck, errorFromAck } from "../message/kernel-ack.ts";
import { malformed } from "../message/malformed.ts";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { errnoName, errnoOf, systemError } from "../system/errno.ts";
import { bindFd, closeFd, growBuffer, openSocketFd, SOCKET, trySetOption } from "../system/socket-fd.ts";

export interface NetlinkSocketOptions {
  /** Requested buffer sizes, by default 1 MiB for sending and 4 MiB for receiving. The kernel may grant less. */
  readonly sendBufferBytes?: number;
  readonly receiveBufferBytes?: number;
}

/** The outcome of one pass over a kernel list. */
interface DumpResult<T> {
  readonly items: T[];
  /**
   * True if the kernel set NLM_F_DUMP_INTR, which it does for any change to the subsystem in the network namespace. If
   * the change moved the dumped objects, those at the boundary of two datagrams may be missing or repeated.
   */
  readonly isInterrupted: boolean;
}

/** The outcome of a batch of netlink requests. */
export interface ExchangeResult {
  /** The kernel's error responses, in order. Unless `lost` is true, no other request was rejected. */
  readonly rejections: readonly KernelAck[];
  /** True if the receive buffer overflowed, so that the outcome of some requests is unknown. */
  readonly lost: boolean;
}

/** Netlink address family and socket options (linux/netlink.h, linux/socket.h). */
const AF_NETLINK = 16;
export const SOL_NETLINK = 270;
const NETLINK_CAP_ACK = 10;
const NETLINK_EXT_ACK = 11;
const NETLINK_GET_STRICT_CHK = 12;

/** Maximum size of a datagram in a kernel dump. */
const RECEIVE_BYTES = 32 * 1024;
/** The kernel's netlink_sendmsg() limits a write to the send buffer size minus this overhead. */
const SEND_OVERHEAD_BYTES = 32;
/** Attempts at a dump that concurrent changes interrupt, after which it fails. */
const MAX_DUMP_ATTEMPTS = 8;
/**
 * The number of consecutive failed requests after which the socket is replaced. An error reply from the kernel, other
 * than EBUSY, does not count as a failure.
 */
const MAX_FAILURES = 3;

/**
 * A netlink socket for synchronous requests. The kernel processes a request during the write call, so the response is
 * already queued when `send` returns and reads never block.
 *
 * The socket is neither thread-safe nor reentrant: callbacks must not use it. It remains usable after errors. A receive
 * buffer overflow loses responses, so the caller must read the kernel state to learn the outcome.
 *
 * Requests have no time limit, because every read either makes progress or fails at once. After repeated failures, the
 * next request opens a new socket in the calling thread's network namespace.
 *
 * Invariant: no dump or request is in progress between calls. Responses with stale sequence numbers are discarded.
 */
export class NetlinkSocket {
  /** The largest single write, in bytes. */
  readonly maxSendBytes: number;
  /** Reusable request buffer, which `request` and `dump` reset. */
  readonly #writer = new MessageWriter();
  readonly #buffer = Buffer.allocUnsafeSlow(RECEIVE_BYTES);
  readonly #protocol: number;
  readonly #options: NetlinkSocketOptions;
  /** The file descriptor, or -1 if the socket is closed or must be reopened. */
  #fd = -1;
  #isClosed = false;
  #failures = 0;
  #seq = 0;

  private constructor(protocol: number, options: NetlinkSocketOptions) {
    this.#protocol = protocol;
    this.#options = options;
    this.maxSendBytes = this.#connect() - SEND_OVERHEAD_BYTES;
  }

  /** Opens and binds a socket. The caller closes it. Throws NETLINK_SYSCALL. */
  static open(protocol: number, options: NetlinkSocketOptions = {}): NetlinkSocket {
    return new NetlinkSocket(protocol, options);
  }

  /** Opens the kernel socket and returns the size of its send buffer. */
  #connect(): number {
    const options = this.#options;
    const fd = openNetlinkFd(this.#protocol, SOCKET.SOCK_NONBLOCK);
    try {
      // Extended acknowledgments, capped acknowledgments and strict checking are optional, so errors are ignored.
      trySetOption(fd, SOL_NETLINK, NETLINK_EXT_ACK, 1);
      trySetOption(fd, SOL_NETLINK, NETLINK_CAP_ACK, 1);
      trySetOption(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, 1);
      const sendBytes = growBuffer(fd, "send", options.sendBufferBytes ?? 1024 * 1024);
      growBuffer(fd, "receive", options.receiveBufferBytes ?? 4 * 1024 * 1024);
      bindFd(fd, sockaddrNetlink(0));
      this.#fd = fd;
      return sendBytes;
    } catch (error) {
      closeFd(fd);
      throw error;
    }
  }

  /** Returns the next message sequence number, which wraps to 1 after 2^32 - 1. */
  nextSeq(): number {
    this.#seq = this.#seq >= 0xffffffff ? 1 : this.#seq + 1;
    return this.#seq;
  }

  /** Closes the socket. Idempotent. A later `send` throws NETLINK_CLOSED. */
  close(): void {
    this.#isClosed = true;
    this.#disconnect();
  }

  /** Drops the kernel socket, along with its queued responses and any unfinished dump. */
  #disconnect(): void {
    if (this.#fd >= 0) closeFd(this.#fd);
    this.#fd = -1;
    this.#failures = 0;
  }

  /**
   * Runs a netlink request, and disconnects the socket after too many consecutive failures. An error reply
   * from the kernel does not count as a failure, except EBUSY, which indicates a stuck dump.
   */
  #track<T>(request: () => T): T {
    try {
      const result = request();
      this.#failures = 0;
      return result;
    } catch (error) {
      const isSocketWorking = hasCode(error, NETLINK_ERROR_CODES.refused) && !hasErrno(error, "EBUSY");
      this.#failures = isSocketWorking ? 0 : this.#failures + 1;
      if (this.#failures >= MAX_FAILURES) this.#disconnect();
      throw error;
    }
  }

  /** Sends encoded messages in one write. Throws NETLINK_TOO_LARGE and sends nothing if they exceed `maxSendBytes`. */
  send(op: string, bytes: Uint8Array): void {
    if (this.#isClosed)
      throw new NetlinkError(`${op} failed: socket is closed`, { code: NETLINK_ERROR_CODES.closed, op });
    if (this.#fd < 0) this.#connect();
    try {
      writeSync(this.#fd, bytes);
    } catch (error) {
      const errno = errnoOf(error);
      if (errnoName(errno) !== "EMSGSIZE") throw systemError(op, errno);
      const data = { bytes: bytes.length, limit: this.maxSendBytes };
      throw systemError(op, errno, NETLINK_ERROR_CODES.tooLarge, data);
    }
  }

  /**
   * Returns the next datagram, or `undefined` if the queue is empty. The next call reuses the reader's buffer. After an
   * overflow, throws NETLINK_OVERRUN once and then continues with the remaining datagrams.
   */
  receive(op: string): MessageReader | undefined {
    try {
      const length = readSync(this.#fd, this.#buffer, 0, RECEIVE_BYTES, null);
      return new MessageReader(this.#buffer, length);
    } catch (error) {
      const errno = errnoOf(error);
      const name = errnoName(errno);
      if (name === "EAGAIN") return undefined;
      throw systemError(op, errno, name === "ENOBUFS" ? NETLINK_ERROR_CODES.overrun : NETLINK_ERROR_CODES.syscall);
    }
  }

  /** Discards all queued responses. */
  drain(): void {
    for (;;) {
      try {
        if (this.receive("Drain netlink socket") === undefined) return;
      } catch (error) {
        if (!(error instanceof NetlinkError) || error.code !== NETLINK_ERROR_CODES.overrun) throw error;
      }
    }
  }

  /**
   * Sends one request and reads its acknowledgment. `build` encodes the request body. `onMessage` receives any messages
   * that precede the acknowledgment, such as the result of a GET.
   *
   * @throws NetlinkError NETLINK_REFUSED if the kernel rejects the request.
   */
  request(
    op: string,
    type: number,
    flags: number,
    build: (writer: MessageWriter) => void,
    onMessage?: (message: MessageReader) => void,
  ): void {
    const seq = this.#encode(type, flags | NLM_F.ACK, build);
    this.#track(() => {
      this.send(op, this.#writer.bytes);
      let ack: KernelAck | undefined;
      this.#receiveUntil(op, (message) => {
        if (message.seq !== seq) return false;
        if (message.type !== NLMSG.ERROR) {
          onMessage?.(message);
          return false;
        }
        ack = decodeKernelAck(message);
        return true;
      });
      if (ack !== undefined && ack.errno !== 0) throw errorFromAck(op, ack);
    });
  }

  /**
   * Reads one kernel object. Returns `undefined` if the kernel sends none, or refuses with one of `absentErrnos`.
   *
   * @throws NetlinkError NETLINK_REFUSED for any other refusal.
   */
  get<T>(
    op: string,
    type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
    absentErrnos: readonly string[] = [],
  ): T | undefined {
    let found: T | undefined;
    try {
      this.request(op, type, 0, build, (message) => {
        found ??= decode(message);
      });
    } catch (error) {
      if (!absentErrnos.some((name) => hasErrno(error, name))) throw error;
    }
    return found;
  }

  /**
   * Sends a batch of encoded requests and collects the kernel's error responses. The last request must have NLM_F_ACK
   * and the sequence number `lastSeq`. `isInBatch` identifies the batch's sequence numbers.
   */
  exchange(op: string, bytes: Uint8Array, lastSeq: number, isInBatch: (seq: number) => boolean): ExchangeResult {
    const rejections: KernelAck[] = [];
    return this.#track(() => {
      this.send(op, bytes);
      try {
        this.#receiveUntil(op, (message) => {
          if (message.type !== NLMSG.ERROR || !isInBatch(message.seq)) return false;
          const ack = decodeKernelAck(message);
          if (ack.errno !== 0) rejections.push(ack);
          return ack.seq === lastSeq;
        });
      } catch (error) {
        if (hasCode(error, NETLINK_ERROR_CODES.overrun)) return { rejections, lost: true };
        // If the kernel rejects the whole batch, it responds only to the first message.
        if (rejections.length === 0 || !hasCode(error, NETLINK_ERROR_CODES.noResponse)) throw error;
      }
      return { rejections, lost: false };
    });
  }

  /**
   * Dumps kernel objects. `decode` converts each message, or returns `undefined` to skip it. A dump that a concurrent
   * change interrupts is restarted, so the result is complete unless it has `limit` items.
   *
   * @throws NetlinkError NETLINK_DUMP_INTERRUPTED after eight interrupted attempts.
   */
  dump<T>(
    op: string,
    type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
    limit: number = Infinity,
  ): T[] {
    for (let attempt = 0; attempt < MAX_DUMP_ATTEMPTS; attempt++) {
      const { items, isInterrupted } = this.dumpOnce(op, type, build, decode, limit);
      if (!isInterrupted) return items;
    }
    throw new NetlinkError(`${op} failed: interrupted by concurrent changes ${MAX_DUMP_ATTEMPTS} times`, {
      code: NETLINK_ERROR_CODES.dumpInterrupted,
      op,
    });
  }

  /** Like {@link dump}, but leaves it to the caller to decide whether an interruption matters. */
  dumpOnce<T>(
    op: string,
    type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
    limit: number = Infinity,
  ): DumpResult<T> {
    return this.#track(() => this.#readDump(op, type, build, decode, limit));
  }

  /**
   * Dumps kernel objects one datagram at a time, so that the caller can do other work in between. It does not detect
   * concurrent changes. The socket must serve nothing else, and must be closed unless the dump ran to its end.
   */
  *dumpInParts<T>(
    op: string,
    type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
  ): Generator<T[]> {
    this.#requestDump(op, type, build);
    for (let isDone = false; !isDone; ) {
      const part: T[] = [];
      this.#receiveUntil(op, (message) => {
        isDone = message.type === NLMSG.ERROR || message.type === NLMSG.DONE;
        if (isDone) {
          const ack = decodeDumpEnd(message);
          if (ack.errno !== 0) throw errorFromAck(op, ack);
        } else {
          const item = decode(message);
          if (item !== undefined) part.push(item);
        }
        return true;
      });
      yield part;
    }
  }

  /** Sends a dump request and returns its sequence number. */
  #requestDump(op: string, type: number, build: (writer: MessageWriter) => void): number {
    const seq = this.#encode(type, NLM_F.DUMP, build);
    this.send(op, this.#writer.bytes);
    return seq;
  }

  /** Encodes a request into `#writer` and returns its sequence number. */
  #encode(type: number, flags: number, build: (writer: MessageWriter) => void): number {
    const seq = this.nextSeq();
    this.#writer.reset();
    this.#writer.message(type, NLM_F.REQUEST | flags, seq);
    build(this.#writer);
    this.#writer.endMessage();
    return seq;
  }

  #readDump<T>(
    op: string,
    type: number,
    build: (writer: MessageWriter) => void,
    decode: (message: MessageReader) => T | undefined,
    limit: number,
  ): DumpResult<T> {
    const seq = this.#requestDump(op, type, build);
    const list: T[] = [];
    let interrupted = false;
    let firstError: unknown;
    // Read the dump to its end even after an error. Otherwise the next dump would fail with EBUSY.
    this.#receiveUntil(op, (message) => {
      if (message.seq !== seq) return false;
      if (list.length >= limit) return true;
      if ((message.flags & NLM_F.DUMP_INTR) !== 0) interrupted = true;
      if (message.type === NLMSG.ERROR || message.type === NLMSG.DONE) {
        const ack = decodeDumpEnd(message);
        if (ack.errno !== 0 && firstError === undefined) firstError = errorFromAck(op, ack);
        return true;
      }
      if (firstError !== undefined) return false;
      try {
        const item = decode(message);
        if (item !== undefined) list.push(item);
      } catch (error) {
        firstError = error;
      }
      return false;
    });
    // Closing the kernel socket discards the unread rest of the dump.
    if (list.length >= limit) this.#disconnect();
    if (firstError !== undefined) throw firstError as Error;
    return { items: list, isInterrupted: interrupted };
  }

  /** Passes received messages to `onMessage`. Stops at the end of the first datagram in which it returns true. */
  #receiveUntil(op: string, onMessage: (message: MessageReader) => boolean): void {
    let overrun: NetlinkError | undefined;
    for (;;) {
      let datagram: MessageReader | undefined;
      try {
        datagram = this.receive(op);
      } catch (error) {
        if (!(error instanceof NetlinkError) || error.code !== NETLINK_ERROR_CODES.overrun) throw error;
        overrun = error;
        continue;
      }
      if (datagram === undefined) break;
      let done = false;
      try {
        while (datagram.next()) if (onMessage(datagram)) done = true;
      } catch (error) {
        if (error instanceof NetlinkError) this.drain();
        throw error;
      }
      if (done) {
        if (overrun !== undefined) throw overrun;
        return;
      }
    }
    if (overrun !== undefined) throw overrun;
    throw new NetlinkError(`${op} failed: no response from the kernel`, { code: NETLINK_ERROR_CODES.noResponse, op });
  }
}

/** Creates an unbound netlink socket, which the caller closes. Throws NETLINK_SYSCALL. */
export function openNetlinkFd(protocol: number, flags = 0): number {
  return openSocketFd(AF_NETLINK, SOCKET.SOCK_RAW | flags, protocol);
}

/** Encodes a `struct sockaddr_nl`. `groups` is a bitmask of multicast groups 1 to 32. */
export function sockaddrNetlink(groups: number): Uint8Array {
  // The first word holds the 16-bit address family and its padding, and the second the port ID.
  return new Uint8Array(Uint32Array.of(AF_NETLINK, 0, groups).buffer);
}

/** Decodes the errno from the NLMSG_DONE or NLMSG_ERROR that ends a dump. Old kernels send an empty NLMSG_DONE. */
function decodeDumpEnd(message: MessageReader): KernelAck {
  if (message.type === NLMSG.ERROR) {
    const ack = decodeKernelAck(message);
    if (ack.errno === 0) throw malformed("expected a dump but received an acknowledgment");
    return ack;
  }
  if (message.bodyEnd - message.bodyStart < 4) return { seq: message.seq, errno: 0 };
  return { seq: message.seq, errno: 0 - message.i32(0) };
}
