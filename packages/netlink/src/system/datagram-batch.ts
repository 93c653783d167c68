import { native } from "./native.ts";
import { SOCKET } from "./socket-fd.ts";

/** The sizes of `struct mmsghdr` and `struct iovec`, and offsets in them, on 64-bit Linux (recvmmsg(2)). */
const MMSGHDR = { bytes: 64, iov: 16, iovCount: 24, received: 56 } as const;
const IOVEC = { bytes: 16, base: 0, length: 8 } as const;

/** Buffers for the datagrams of one recvmmsg() call. A native call for each would cost more than the kernel's work. */
export class DatagramBatch {
  /** The datagrams of the latest `receive`. Each is truncated to its buffer. */
  readonly buffers: readonly Buffer[];
  readonly #headers: DataView;

  constructor(count: number, datagramBytes: number) {
    // The headers point into their own allocation, which V8 never moves and cannot free before them.
    const vectorsAt = count * MMSGHDR.bytes;
    const buffersAt = vectorsAt + count * IOVEC.bytes;
    const memory = new ArrayBuffer(buffersAt + count * datagramBytes);
    const base = native().addressOf(memory);
    const headers = new DataView(memory);
    const buffers: Buffer[] = [];
    for (let i = 0; i < count; i++) {
      const headerAt = i * MMSGHDR.bytes;
      const vectorAt = vectorsAt + i * IOVEC.bytes;
      const bufferAt = buffersAt + i * datagramBytes;
      headers.setBigUint64(headerAt + MMSGHDR.iov, base + BigInt(vectorAt), true);
      headers.setBigUint64(headerAt + MMSGHDR.iovCount, 1n, true);
      headers.setBigUint64(vectorAt + IOVEC.base, base + BigInt(bufferAt), true);
      headers.setBigUint64(vectorAt + IOVEC.length, BigInt(datagramBytes), true);
      buffers.push(Buffer.from(memory, bufferAt, datagramBytes));
    }
    this.#headers = headers;
    this.buffers = buffers;
  }

  /** Receives the waiting datagrams that fit, without blocking. Returns their number, or a negative errno. */
  receive(fd: number): number {
    const count = native().recvmmsg(fd, this.#headers.buffer, this.buffers.length, SOCKET.MSG_DONTWAIT, null);
    return count < 0 ? -native().errno() : count;
  }

  /** Returns the number of bytes that the latest `receive` put in a buffer. */
  lengthAt(index: number): number {
    return this.#headers.getUint32(index * MMSGHDR.bytes + MMSGHDR.received, true);
  }
}
