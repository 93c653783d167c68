import { AttributeReader } from "./attribute-reader.ts";
import { align4, NLMSG_HEADER_BYTES } from "./header.ts";
import { malformed } from "./malformed.ts";

/**
 * Iterates over the netlink messages of one datagram: `while (reader.next()) ...`. Fields describe the current message.
 * Views share the socket's receive buffer, so copy any bytes that must outlive the datagram.
 *
 * Invariant: `next` advances by at least one header, so iteration always terminates.
 */
export class MessageReader {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly #end: number;
  #nextOffset = 0;
  type = 0;
  flags = 0;
  seq = 0;
  /** Port ID of the socket whose request caused the message, or 0. */
  port = 0;
  /** Start and end offsets of the current message's body in the buffer. */
  bodyStart = 0;
  bodyEnd = 0;

  constructor(bytes: Uint8Array, length: number = bytes.length) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, length);
    this.#end = length;
  }

  /** Advances to the next message, or returns false at the end. Throws NETLINK_MALFORMED for an invalid length. */
  next(): boolean {
    const offset = this.#nextOffset;
    if (offset >= this.#end) return false;
    if (offset + NLMSG_HEADER_BYTES > this.#end) throw malformed(`header truncated to ${this.#end - offset} bytes`);
    const length = this.view.getUint32(offset, true);
    if (length < NLMSG_HEADER_BYTES || offset + length > this.#end)
      throw malformed(`invalid message length ${length} with ${this.#end - offset} bytes remaining`);
    this.type = this.view.getUint16(offset + 4, true);
    this.flags = this.view.getUint16(offset + 6, true);
    this.seq = this.view.getUint32(offset + 8, true);
    this.port = this.view.getUint32(offset + 12, true);
    this.bodyStart = offset + NLMSG_HEADER_BYTES;
    this.bodyEnd = offset + length;
    this.#nextOffset = offset + align4(length);
    return true;
  }

  /** Returns a reader for the attributes that follow a protocol header of `fixedBytes` bytes. */
  attributes(fixedBytes: number): AttributeReader {
    this.requireLength(fixedBytes);
    return new AttributeReader(this.view, this.bodyStart + align4(fixedBytes), this.bodyEnd);
  }

  /** Throws NETLINK_MALFORMED if the message body is shorter than `bytes`. */
  requireLength(bytes: number): void {
    if (this.bodyEnd - this.bodyStart < bytes)
      throw malformed(`body has ${this.bodyEnd - this.bodyStart} bytes, expected at least ${bytes}`);
  }

  /** Reads one byte. In all numeric accessors, `offset` is relative to the start of the message body. */
  u8(offset: number): number {
    this.requireLength(offset + 1);
    return this.view.getUint8(this.bodyStart + offset);
  }

  u16(offset: number): number {
    this.requireLength(offset + 2);
    return this.view.getUint16(this.bodyStart + offset, true);
  }

  u32(offset: number): number {
    this.requireLength(offset + 4);
    return this.view.getUint32(this.bodyStart + offset, true);
  }

  i32(offset: number): number {
    this.requireLength(offset + 4);
    return this.view.getInt32(this.bodyStart + offset, true);
  }
}
