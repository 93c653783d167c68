import { addressFromBytes, canonicalAddress, formatAddress } from "@bulrush/ip";
import { canonicalDomain } from "@bulrush/model";
import { decode } from "dns-packet";

/** The record types that carry addresses, by number, each with its name in the DNS library. */
const TYPES: Readonly<Record<number, string>> = { 1: "A", 28: "AAAA", 64: "UNKNOWN_64", 65: "UNKNOWN_65" };
export const ADDRESS_TYPES: readonly number[] = Object.keys(TYPES).map(Number);
/** The size of an address in each parameter of an SVCB or HTTPS record that has hints (RFC 9460, section 7.3). */
const HINT_BYTES: Readonly<Record<number, number>> = { 4: 4, 6: 16 };

/** The question of an address lookup. `name` is canonical. */
export interface Question {
  readonly name: string;
  readonly type: string;
}

/** The addresses that a reply gives for a question. */
export interface Answer {
  /** The name in the question, followed by the targets of its CNAME chain. All are canonical. */
  readonly names: readonly string[];
  /** `ttlSeconds` is the lowest TTL along the chain. */
  readonly addresses: readonly { readonly address: string; readonly ttlSeconds: number }[];
}

export const HEADER_BYTES = 12;
/** The offsets of the header's flags, and of the record counts of its sections. */
const OFFSET = { flags: 2, questions: 4, answers: 6, authorities: 8 } as const;
/** The size of the type and class that follow a question's name. */
const QUESTION_FIELDS_BYTES = 4;
/** The size of the type, class, TTL and data length that follow a record's name. */
const RECORD_FIELDS_BYTES = 10;
/** Length of a DNS label (RFC 1035, section 2.3.4). A name with a longer label is not parsed. */
const MAX_LABEL_BYTES = 63;
/** Bits of the header's flags (RFC 1035, section 4.1.1). */
const FLAGS = { reply: 0x8000, opcode: 0x7800, truncated: 0x200, error: 0xf } as const;
export const CLASS_IN = 1;
const TYPE_CNAME = 5;
/** The bits that mark a compression pointer in the length of a label (RFC 1035, section 4.1.4). */
const POINTER = 0xc0;
const ASCII = { dot: 0x2e, firstVisible: 0x21, lastVisible: 0x7e, upperA: 0x41, upperZ: 0x5a, toLower: 0x20 } as const;
/** Limits that bound the cost of one message. */
const MAX_ANSWERS = 512;
/** Aliases followed in one reply. A longer chain yields no addresses. */
const MAX_CNAMES = 16;
/** Length of a DNS name. A longer name is not parsed. */
const MAX_NAME_BYTES = 255;
/** Compression pointers that `cnameTargets` follows in one name. With more, it returns `undefined`. */
const MAX_POINTERS = 16;
/** Scratch space of {@link readName}. */
const nameBytes = Buffer.alloc(MAX_NAME_BYTES);

/** Returns the question of a standard query or reply that asks for addresses, or `undefined` for any other input. */
export function parseQuestion(message: Buffer, kind: "query" | "reply"): Question | undefined {
  if (message.length < HEADER_BYTES || message.readUInt16BE(OFFSET.questions) !== 1) return undefined;
  const flags = message.readUInt16BE(OFFSET.flags) & (FLAGS.reply | FLAGS.opcode);
  const expectedFlags = kind === "reply" ? FLAGS.reply : 0;
  if (flags !== expectedFlags) return undefined;
  const name = readName(message, HEADER_BYTES, 0);
  if (name === undefined) return undefined;
  const at = endOfName(message, HEADER_BYTES);
  if (at + QUESTION_FIELDS_BYTES > message.length || message.readUInt16BE(at + 2) !== CLASS_IN) return undefined;
  const type = TYPES[message.readUInt16BE(at)];
  return type === undefined ? undefined : { name, type };
}

/** Returns the name that rules match: for a service's bindings, without `_8443._https.` (RFC 9460, section 2.3). */
export function hostNameOf({ name, type }: Question): string {
  return type === "A" || type === "AAAA" ? name : name.replace(/^(_[^.]+\.)+/, "");
}

/**
 * Returns the targets of all CNAME records in a reply's answer section, at a fraction of the cost of
 * {@link parseAnswer}. Returns `undefined` if there are more than `limit`, or if one cannot be read.
 */
export function cnameTargets(reply: Buffer, limit: number): string[] | undefined {
  const targets: string[] = [];
  let at = endOfName(reply, HEADER_BYTES) + QUESTION_FIELDS_BYTES;
  for (let left = Math.min(reply.readUInt16BE(OFFSET.answers), MAX_ANSWERS); left > 0; left--) {
    const typeAt = endOfName(reply, at);
    const dataAt = typeAt + RECORD_FIELDS_BYTES;
    if (dataAt > reply.length) break;
    if (reply.readUInt16BE(typeAt) === TYPE_CNAME) {
      const target = readName(reply, dataAt, MAX_POINTERS);
      if (target === undefined || targets.length === limit) return undefined;
      targets.push(target);
    }
    at = dataAt + reply.readUInt16BE(dataAt - 2);
  }
  return targets;
}

/** Returns the canonical name at an offset, or `undefined` if it is malformed or has too many compression pointers. */
function readName(message: Buffer, start: number, maxPointers: number): string | undefined {
  let size = 0;
  let pointers = 0;
  let at = start;
  for (let length = message[at]; length !== 0; length = message[at]) {
    if (length === undefined || at + 2 > message.length) return undefined;
    if (length >= POINTER && pointers < maxPointers) {
      pointers++;
      at = message.readUInt16BE(at) & 0x3fff;
      continue;
    }
    if (length > MAX_LABEL_BYTES || size + length >= MAX_NAME_BYTES) return undefined;
    if (size > 0) nameBytes[size++] = ASCII.dot;
    for (let i = 1; i <= length; i++) {
      const byte = message[at + i] ?? 0;
      // A label that contains a dot would pass for two labels of another zone.
      if (byte < ASCII.firstVisible || byte > ASCII.lastVisible || byte === ASCII.dot) return undefined;
      nameBytes[size++] = byte >= ASCII.upperA && byte <= ASCII.upperZ ? byte + ASCII.toLower : byte;
    }
    at += length + 1;
  }
  return nameBytes.toString("latin1", 0, size);
}

/**
 * Returns the addresses at the end of the question's CNAME chain, or `undefined` if the reply is malformed. A truncated
 * reply counts with its complete records. Other records, such as those of the additional section, are ignored.
 */
export function parseAnswer(reply: Buffer, { name, type }: Question): Answer | undefined {
  const records = decodeAnswers(reply)?.flatMap((record) =>
    (record.type === "CNAME" || record.type === type) && record.class === "IN" ? record : [],
  );
  if (records === undefined) return undefined;
  const byOwner = Map.groupBy(records, (record) => canonicalDomain(record.name));
  const names = [hostNameOf({ name, type })];
  let owned = byOwner.get(name) ?? [];
  let chainTtl = Infinity;
  for (let alias = owned.find(isCname); alias !== undefined; alias = owned.find(isCname)) {
    const target = canonicalDomain(String(alias.data));
    names.push(target);
    if (names.length > MAX_CNAMES + 1 || !/^[!-~]+$/.test(target)) return { names: [name], addresses: [] };
    owned = byOwner.get(target) ?? [];
    chainTtl = Math.min(chainTtl, ttlOf(alias));
  }
  const addresses = owned.flatMap((record) =>
    addressesIn(record.data).map((address) => ({ address, ttlSeconds: Math.min(ttlOf(record), chainTtl) })),
  );
  return { names, addresses: addresses.slice(0, MAX_ANSWERS) };
}

interface DnsRecord {
  readonly type: string;
  readonly class?: string | undefined;
  readonly name: string;
  readonly ttl?: number | undefined;
  readonly data?: unknown;
}

function isCname({ type }: DnsRecord): boolean {
  return type === "CNAME";
}

/** A TTL with the highest bit set means zero (RFC 2181, section 8). */
function ttlOf({ ttl = 0 }: DnsRecord): number {
  return Math.max(0, ttl | 0);
}

function decodeAnswers(reply: Buffer): DnsRecord[] | undefined {
  const flags = reply.readUInt16BE(OFFSET.flags);
  const count = reply.readUInt16BE(OFFSET.answers);
  if ((flags & FLAGS.error) !== 0) return [];
  if (count > MAX_ANSWERS) return undefined;
  // Zeroing NSCOUNT and ARCOUNT skips the unused sections. A crafted NSEC record there costs as much as 17 queries.
  const message = Buffer.from(reply).fill(0, OFFSET.authorities, HEADER_BYTES);
  if ((flags & FLAGS.truncated) !== 0) message.writeUInt16BE(completeRecords(message, count), OFFSET.answers);
  try {
    const { answers = [] } = decode(message);
    return decode.bytes > message.length ? undefined : answers;
  } catch {
    return undefined;
  }
}

/** Counts the answer records that end within the message. Some servers cut a reply in the middle of a record. */
function completeRecords(message: Buffer, count: number): number {
  let at = endOfName(message, HEADER_BYTES) + QUESTION_FIELDS_BYTES;
  for (let complete = 0; complete < count; complete++) {
    const dataAt = endOfName(message, at) + RECORD_FIELDS_BYTES;
    if (dataAt > message.length) return complete;
    const dataBytes = message.readUInt16BE(dataAt - 2);
    at = dataAt + dataBytes;
    if (at > message.length) return complete;
  }
  return count;
}

/** Returns the offset after a name, which ends with a zero byte or a two-byte compression pointer. */
function endOfName(bytes: Buffer, start: number): number {
  let at = start;
  for (let length = bytes[at]; length; length = bytes[at]) {
    if (length > MAX_LABEL_BYTES) return at + 2;
    at += length + 1;
  }
  return at + 1;
}

/** Returns the address of an A or AAAA record, or the hints of an SVCB or HTTPS record, which the library leaves raw. */
function addressesIn(data: unknown): string[] {
  if (!Buffer.isBuffer(data)) {
    const address = canonicalAddress(String(data));
    return address === undefined ? [] : [address];
  }
  const addresses: string[] = [];
  // Priority 0 is an alias, whose parameters must be ignored.
  if (data.length < 2 || data.readUInt16BE(0) === 0) return addresses;
  // Each parameter has a 16-bit key, a 16-bit length and a value.
  let keyAt = endOfName(data, 2);
  while (keyAt + 4 <= data.length) {
    const valueAt = keyAt + 4;
    const end = Math.min(data.length, valueAt + data.readUInt16BE(keyAt + 2));
    const size = HINT_BYTES[data.readUInt16BE(keyAt)] ?? Infinity;
    for (let at = valueAt; at + size <= end; at += size) {
      const address = addressFromBytes(data.subarray(at, at + size));
      addresses.push(formatAddress(address));
    }
    keyAt = end;
  }
  return addresses;
}
