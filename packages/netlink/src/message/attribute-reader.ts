import { weakCache } from "@bulrush/base";
import { malformed } from "./malformed.ts";
import { align4, NLA_TYPE_MASK } from "./header.ts";

/**
 * Cache of recently decoded strings, indexed by a hash of their bytes. Table, chain and expression names repeat
 * throughout a dump, and comparing bytes is cheaper than allocating a string.
 */
const STRING_CACHE_SLOTS = 4096;
/** A longer string is decoded each time instead of being cached. */
const MAX_CACHED_LENGTH = 128;
const stringCache = weakCache(() => Array.from<string | undefined>({ length: STRING_CACHE_SLOTS }));

/**
 * Iterates over the netlink attributes in a buffer range: `while (reader.next()) switch (reader.type) ...`. Accessors
 * read the current attribute and throw NETLINK_MALFORMED if it is too short. Returned views share the receive buffer,
 * so copy any bytes that must outlive the datagram.
 *
 * Invariant: `next` advances by at least four bytes, so iteration always terminates.
 */
export class AttributeReader {
  readonly #view: DataView;
  readonly #firstOffset: number;
  readonly #end: number;
  #nextOffset: number;
  /** Type of the current attribute, without its flag bits. */
  type = 0;
  /** Offset of the payload in the buffer. */
  start = 0;
  /** Payload length in bytes. */
  length = 0;

  constructor(view: DataView, start: number, end: number) {
    this.#view = view;
    this.#firstOffset = start;
    this.#nextOffset = start;
    this.#end = end;
  }

  /** Advances to the next attribute, or returns false at the end. Throws NETLINK_MALFORMED for an invalid length. */
  next(): boolean {
    const offset = this.#nextOffset;
    // Up to three bytes of message padding may follow the last attribute.
    if (offset + 4 > this.#end) return false;
    const length = this.#view.getUint16(offset, true);
    if (length < 4 || offset + length > this.#end)
      throw malformed(`invalid attribute length ${length} with ${this.#end - offset} bytes remaining`);
    this.type = this.#view.getUint16(offset + 2, true) & NLA_TYPE_MASK;
    this.start = offset + 4;
    this.length = length - 4;
    this.#nextOffset = offset + align4(length);
    return true;
  }

  /**
   * Returns a new reader at the first attribute of a type, or `undefined` if there is none. Each call scans from the
   * start, so decoders of large dumps, such as routes and conntrack entries, iterate once instead.
   */
  find(type: number): AttributeReader | undefined {
    const reader = new AttributeReader(this.#view, this.#firstOffset, this.#end);
    while (reader.next()) if (reader.type === type) return reader;
    return undefined;
  }

  u8(): number {
    this.#requireLength(1);
    return this.#view.getUint8(this.start);
  }

  u16(): number {
    this.#requireLength(2);
    return this.#view.getUint16(this.start, true);
  }

  u16be(): number {
    this.#requireLength(2);
    return this.#view.getUint16(this.start, false);
  }

  u32(): number {
    this.#requireLength(4);
    return this.#view.getUint32(this.start, true);
  }

  i32(): number {
    this.#requireLength(4);
    return this.#view.getInt32(this.start, true);
  }

  u32be(): number {
    this.#requireLength(4);
    return this.#view.getUint32(this.start, false);
  }

  u64(): bigint {
    this.#requireLength(8);
    return this.#view.getBigUint64(this.start, true);
  }

  u64be(): bigint {
    this.#requireLength(8);
    return this.#view.getBigUint64(this.start, false);
  }

  /** Decodes the payload as a UTF-8 string, up to the first NUL byte if there is one. */
  string(): string {
    const limit = this.start + this.length;
    let end = this.start;
    let hash = 0;
    for (; end < limit; end++) {
      const byte = this.#view.getUint8(end);
      if (byte === 0) break;
      hash = (Math.imul(hash, 31) + byte) | 0;
    }
    const slot = (hash ^ (hash >>> 12)) & (STRING_CACHE_SLOTS - 1);
    const cache = stringCache();
    const cached = cache[slot];
    if (cached !== undefined && this.#equalsAscii(cached, end)) return cached;
    const text = Buffer.from(this.#view.buffer, this.#view.byteOffset + this.start, end - this.start).toString("utf8");
    if (text.length <= MAX_CACHED_LENGTH) cache[slot] = text;
    return text;
  }

  /** Returns true if the payload up to offset `end` equals `text`. Always false for non-ASCII text. */
  #equalsAscii(text: string, end: number): boolean {
    if (text.length !== end - this.start) return false;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code >= 0x80 || code !== this.#view.getUint8(this.start + i)) return false;
    }
    return true;
  }

  /** Returns a non-cryptographic, unsigned 32-bit hash of the payload. */
  hash(): number {
    const end = this.start + this.length;
    let offset = this.start;
    let hash = this.length;
    for (; offset + 4 <= end; offset += 4) {
      hash = Math.imul(hash ^ this.#view.getUint32(offset, true), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    for (; offset < end; offset++) hash = Math.imul(hash ^ this.#view.getUint8(offset), 0x9e3779b1);
    return (hash ^ (hash >>> 13)) >>> 0;
  }

  /** Returns true if the payload equals `bytes`. */
  equals(bytes: Uint8Array): boolean {
    if (bytes.length !== this.length) return false;
    for (let i = 0; i < bytes.length; i++) if (bytes[i] !== this.#view.getUint8(this.start + i)) return false;
    return true;
  }

  /** Reads a host-order uint32 at a payload offset. Throws NETLINK_MALFORMED if the offset is out of range. */
  u32At(offset: number): number {
    this.#requireLength(offset + 4);
    return this.#view.getUint32(this.start + offset, true);
  }

  /** Returns a view of the payload without copying it. */
  bytes(): Uint8Array {
    return new Uint8Array(this.#view.buffer, this.#view.byteOffset + this.start, this.length);
  }

  nested(): AttributeReader {
    return new AttributeReader(this.#view, this.start, this.start + this.length);
  }

  #requireLength(bytes: number): void {
    if (this.length < bytes)
      throw malformed(`attribute ${this.type} has ${this.length} bytes, expected at least ${bytes}`);
  }
}
