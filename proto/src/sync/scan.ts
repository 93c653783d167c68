import { ProtoError } from "./errors.ts";
import { MAX_DEPTH, maxContainers } from "./limits.ts";

/** msgpackr encodes record IDs with the bytes that standard MessagePack uses for the integers 64 to 127. */
const RECORD_ID_MIN = 0x40;
const RECORD_ID_COUNT = 64;
/** Weight of one msgpackr record definition toward a message's limit on containers (arrays, maps and records). */
const DEFINITION_COST = 8;

/** Extension types (MessagePack extensions as msgpackr uses them). */
const EXT_RECORD = 0x72;
const EXT_UNDEFINED = 0x00;

/** Container kinds on the scanner's stack: an array or record (ITEMS), or a map. */
const ITEMS = 0;
const MAP = 1;

/**
 * Checks, without decoding it, that `body` is exactly one value in the protocol's subset of MessagePack: nil, booleans,
 * numbers, strings, arrays, maps with string keys, inline records and the "undefined" extension. To bound the decoder's
 * memory use, it checks lengths against the remaining bytes, nesting against MAX_DEPTH, and the container count against
 * the largest body that the receiver accepts.
 *
 * Throws PROTO_TRUNCATED, PROTO_TOO_BIG or PROTO_MALFORMED.
 *
 * @param outerDepth The number of containers around the value, if it is only a part of a body.
 */
export function scanBody(body: Uint8Array, maxBodyBytes: number, outerDepth = 0): void {
  new Scanner(body, maxContainers(maxBodyBytes), MAX_DEPTH - outerDepth).run();
}

class Scanner {
  readonly #body: Uint8Array;
  readonly #end: number;
  #position = 0;
  readonly #containerLimit: number;
  readonly #depthLimit: number;
  #containers = 0;
  #depth = 0;
  readonly #remainingItems: number[] = [1];
  readonly #kind: number[] = [ITEMS];
  /** The number of fields in each msgpackr record type that the message has defined so far. */
  readonly #recordFields: number[] = [];

  constructor(body: Uint8Array, containerLimit: number, depthLimit: number) {
    this.#body = body;
    this.#end = body.length;
    this.#containerLimit = containerLimit;
    this.#depthLimit = depthLimit;
  }

  run(): void {
    for (;;) {
      const remaining = this.#remainingItems[this.#depth] as number;
      if (remaining === 0) {
        if (this.#depth === 0) break;
        this.#depth--;
        continue;
      }
      this.#remainingItems[this.#depth] = remaining - 1;
      // Map keys and values alternate, so the next item is a key whenever an even number of items remains.
      if (this.#kind[this.#depth] === MAP && (remaining & 1) === 0) this.#scanKey();
      else this.#scanValue();
    }
    if (this.#position !== this.#end)
      throw new ProtoError("PROTO_MALFORMED", `${this.#end - this.#position} unexpected bytes follow the message`);
  }

  #scanValue(): void {
    const token = this.#readByte();
    if (token < 0x40 || token >= 0xe0) return;
    if (token < 0x80) this.#openContainer(ITEMS, this.#fieldsOf(token));
    else if (token < 0x90) this.#openContainer(MAP, (token & 0x0f) * 2);
    else if (token < 0xa0) this.#openContainer(ITEMS, token & 0x0f);
    else if (token < 0xc0) this.#skip(token & 0x1f);
    else this.#scanTaggedValue(token);
  }

  #scanTaggedValue(token: number): void {
    switch (token) {
      case 0xc0: // nil
      case 0xc2: // false
      case 0xc3: // true
        return;
      case 0xca: // float 32
      case 0xce: // uint 32
      case 0xd2: // int 32
        return this.#skip(4);
      case 0xcb: // float 64
      case 0xcf: // uint 64
      case 0xd3: // int 64
        return this.#skip(8);
      case 0xcc: // uint 8
      case 0xd0: // int 8
        return this.#skip(1);
      case 0xcd: // uint 16
      case 0xd1: // int 16
        return this.#skip(2);
      case 0xd4: // fixext 1
        return this.#scanExtension();
      case 0xd9: // str 8
        return this.#skip(this.#readUint(1));
      case 0xda: // str 16
        return this.#skip(this.#readUint(2));
      case 0xdb: // str 32
        return this.#skip(this.#readUint(4));
      case 0xdc: // array 16
        return this.#openContainer(ITEMS, this.#readUint(2));
      case 0xdd: // array 32
        return this.#openContainer(ITEMS, this.#readUint(4));
      case 0xde: // map 16
        return this.#openContainer(MAP, this.#readUint(2) * 2);
      case 0xdf: // map 32
        return this.#openContainer(MAP, this.#readUint(4) * 2);
      default:
        throw this.#malformed(`Unsupported MessagePack token 0x${token.toString(16)}`);
    }
  }

  /**
   * Scans a MessagePack fixext 1 (0xd4) value, which is either "undefined" or a record definition followed by its first
   * record.
   */
  #scanExtension(): void {
    const type = this.#readByte();
    const data = this.#readByte();
    if (type === EXT_UNDEFINED) return;
    if (type !== EXT_RECORD) throw this.#malformed(`Unsupported MessagePack extension type ${type}`);
    const id = data - RECORD_ID_MIN;
    if (id < 0 || id >= RECORD_ID_COUNT) throw this.#malformed(`MessagePack record ID ${data} is out of range`);
    const token = this.#readByte();
    let fields: number;
    if (token >= 0x90 && token < 0xa0) fields = token & 0x0f;
    else if (token === 0xdc) fields = this.#readUint(2);
    else throw this.#malformed("The field names of a record are not an array");
    this.#countContainers(DEFINITION_COST);
    for (let i = 0; i < fields; i++) this.#scanKey();
    this.#recordFields[id] = fields;
    this.#openContainer(ITEMS, fields);
  }

  #fieldsOf(token: number): number {
    const fields = this.#recordFields[token - RECORD_ID_MIN];
    if (fields === undefined) throw this.#malformed(`MessagePack record ID ${token} is not defined`);
    return fields;
  }

  #scanKey(): void {
    const token = this.#readByte();
    if (token >= 0xa0 && token < 0xc0) this.#skip(token & 0x1f);
    else if (token === 0xd9) this.#skip(this.#readUint(1));
    else if (token === 0xda) this.#skip(this.#readUint(2));
    else if (token === 0xdb) this.#skip(this.#readUint(4));
    else throw this.#malformed("The key of a map or record is not a string");
  }

  #openContainer(kind: number, items: number): void {
    if (items > this.#end - this.#position) throw this.#truncated();
    this.#countContainers(1);
    if (items === 0) return;
    if (this.#depth === this.#depthLimit) throw this.#tooBig("The message body is nested too deeply", MAX_DEPTH);
    this.#depth++;
    this.#remainingItems[this.#depth] = items;
    this.#kind[this.#depth] = kind;
  }

  #countContainers(containers: number): void {
    this.#containers += containers;
    if (this.#containers > this.#containerLimit)
      throw this.#tooBig("The message body has too many arrays, maps and records", this.#containerLimit);
  }

  #skip(bytes: number): void {
    if (bytes > this.#end - this.#position) throw this.#truncated();
    this.#position += bytes;
  }

  #readByte(): number {
    if (this.#position >= this.#end) throw this.#truncated();
    return this.#body[this.#position++] as number;
  }

  #readUint(bytes: 1 | 2 | 4): number {
    let value = 0;
    for (let i = 0; i < bytes; i++) value = value * 256 + this.#readByte();
    return value;
  }

  #truncated(): ProtoError {
    return new ProtoError("PROTO_TRUNCATED", "The message body is truncated", { data: { bytes: this.#end } });
  }

  #malformed(message: string): ProtoError {
    return new ProtoError("PROTO_MALFORMED", message, { data: { offset: this.#position } });
  }

  #tooBig(message: string, limit: number): ProtoError {
    return new ProtoError("PROTO_TOO_BIG", message, { data: { limit, offset: this.#position } });
  }
}
