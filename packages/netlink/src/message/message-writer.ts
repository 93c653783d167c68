import { assert } from "@bulrush/base";
import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { align4, NLA_F_NESTED, NLMSG_HEADER_BYTES } from "./header.ts";

/**
 * Builds one or more netlink messages in one growing buffer. Numbers are in host order (little-endian: Bulrush runs on
 * x86-64 and arm64) unless the method name ends in `be`. Call `reset` to reuse the buffer.
 *
 *     message(type, flags, seq)   16-byte header, length filled in by endMessage()
 *       u8/u32...                 fixed-size protocol header
 *       attrU32(type, value)      {length u16, type u16, payload, padding to 4}
 *       const mark = nest(type)   ... attributes ... endNest(mark)
 *     endMessage()
 *
 * Methods must allocate space before they access `#view`, because allocation can replace the buffer.
 *
 * Invariant: between calls, `length` is a multiple of four wherever an attribute or a message may begin.
 */
export class MessageWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #view: DataView;
  #length = 0;
  #messageStart = -1;

  constructor(initialBytes = 4096) {
    this.#bytes = new Uint8Array(initialBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** Number of bytes written so far. */
  get length(): number {
    return this.#length;
  }

  /** A view of the encoded messages, valid until the next write or reset. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Clears the writer but keeps its buffer. Invalidates earlier views of `bytes`. */
  reset(): void {
    this.truncate(0);
  }

  /** Frees the buffer now, instead of at a major garbage collection. The writer must not be used afterward. */
  release(): void {
    this.#bytes.buffer.transfer(0);
  }

  /** Preallocates `bytes` of additional capacity, to avoid repeated copying while a large batch is encoded. */
  reserve(bytes: number): void {
    const end = this.#length + bytes;
    if (end > this.#bytes.length) this.#grow(end);
  }

  /** Discards everything after the first `length` bytes, including any unfinished message. */
  truncate(length: number): void {
    assert(length <= this.#length, "Cannot truncate a netlink buffer beyond its length");
    this.#length = length;
    this.#messageStart = -1;
  }

  /** Starts a netlink message by writing its header. */
  message(type: number, flags: number, seq: number): void {
    assert(this.#messageStart < 0, "Cannot start a netlink message before the previous message has ended");
    this.#messageStart = this.#length;
    const offset = this.#allocate(NLMSG_HEADER_BYTES);
    this.#view.setUint32(offset, 0, true);
    this.#view.setUint16(offset + 4, type, true);
    this.#view.setUint16(offset + 6, flags, true);
    this.#view.setUint32(offset + 8, seq, true);
    this.#view.setUint32(offset + 12, 0, true);
  }

  /** Sets the message length and adds padding. Must be called before the next message starts. */
  endMessage(): void {
    assert(this.#messageStart >= 0, "No netlink message to end");
    this.#view.setUint32(this.#messageStart, this.#length - this.#messageStart, true);
    this.#pad();
    this.#messageStart = -1;
  }

  /** Adds header flags to the message at offset `start`. */
  addFlags(start: number, flags: number): void {
    this.#view.setUint16(start + 6, this.#view.getUint16(start + 6, true) | flags, true);
  }

  u8(value: number): void {
    const offset = this.#allocate(1);
    this.#view.setUint8(offset, value);
  }

  u16(value: number): void {
    const offset = this.#allocate(2);
    this.#view.setUint16(offset, value, true);
  }

  u16be(value: number): void {
    const offset = this.#allocate(2);
    this.#view.setUint16(offset, value, false);
  }

  u32(value: number): void {
    const offset = this.#allocate(4);
    this.#view.setUint32(offset, value, true);
  }

  raw(bytes: Uint8Array): void {
    const offset = this.#allocate(bytes.length);
    this.#bytes.set(bytes, offset);
  }

  attrU8(type: number, value: number): void {
    const offset = this.#attribute(type, 1);
    this.#view.setUint8(offset, value);
    this.#pad();
  }

  attrU16(type: number, value: number): void {
    const offset = this.#attribute(type, 2);
    this.#view.setUint16(offset, value, true);
    this.#pad();
  }

  attrU16be(type: number, value: number): void {
    const offset = this.#attribute(type, 2);
    this.#view.setUint16(offset, value, false);
    this.#pad();
  }

  attrU32(type: number, value: number): void {
    const offset = this.#attribute(type, 4);
    this.#view.setUint32(offset, value, true);
  }

  attrU32be(type: number, value: number): void {
    const offset = this.#attribute(type, 4);
    this.#view.setUint32(offset, value, false);
  }

  attrU64(type: number, value: bigint | number): void {
    const offset = this.#attribute(type, 8);
    this.#view.setBigUint64(offset, BigInt(value), true);
  }

  attrU64be(type: number, value: bigint | number): void {
    const offset = this.#attribute(type, 8);
    this.#view.setBigUint64(offset, BigInt(value), false);
  }

  attrBytes(type: number, bytes: Uint8Array): void {
    const offset = this.#attribute(type, bytes.length);
    this.#bytes.set(bytes, offset);
    this.#pad();
  }

  /** Writes a NUL-terminated UTF-8 string attribute. */
  attrString(type: number, text: string): void {
    const start = this.#length;
    const length = text.length;
    const offset = this.#attribute(type, length + 1);
    const bytes = this.#bytes;
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i);
      if (code >= 0x80) {
        this.#length = start;
        this.attrBytes(type, Buffer.from(`${text}\0`));
        return;
      }
      bytes[offset + i] = code;
    }
    bytes[offset + length] = 0;
    this.#pad();
  }

  /** Starts a nested attribute and returns the offset to pass to `endNest`. */
  nest(type: number): number {
    const start = this.#length;
    this.#attribute(type | NLA_F_NESTED, 0);
    return start;
  }

  /** Ends a nested attribute. Throws NETLINK_ARGUMENT if it exceeds 65,535 bytes, the limit of its length field. */
  endNest(start: number): void {
    const length = this.#length - start;
    if (length > 0xffff)
      throw new NetlinkError(`Nested netlink attribute of ${length} bytes exceeds the limit of 65535`, {
        code: NETLINK_ERROR_CODES.argument,
        op: "Build netlink message",
        data: { bytes: length, limit: 0xffff },
      });
    this.#view.setUint16(start, length, true);
  }

  #attribute(type: number, length: number): number {
    if (length + 4 > 0xffff)
      throw new NetlinkError(`Netlink attribute of ${length} bytes exceeds the limit of 65531`, {
        code: NETLINK_ERROR_CODES.argument,
        op: "Build netlink message",
        data: { bytes: length, limit: 0xffff - 4 },
      });
    const offset = this.#allocate(4 + length);
    this.#view.setUint16(offset, 4 + length, true);
    this.#view.setUint16(offset + 2, type, true);
    return offset + 4;
  }

  #pad(): void {
    const padding = align4(this.#length) - this.#length;
    if (padding === 0) return;
    const offset = this.#allocate(padding);
    this.#bytes.fill(0, offset, this.#length);
  }

  #allocate(count: number): number {
    const offset = this.#length;
    const end = offset + count;
    if (end > this.#bytes.length) this.#grow(end);
    this.#length = end;
    return offset;
  }

  #grow(needed: number): void {
    const bytes = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    bytes.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}
