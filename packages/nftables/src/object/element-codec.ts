import {
  type AttributeReader,
  type MessageReader,
  type MessageWriter,
  NFGEN_BYTES,
  NLA_F_NESTED,
} from "@bulrush/netlink";
import type { Boundary } from "../element/interval.ts";
import type { Verdict } from "../statement.ts";
import { NFTA_DATA_VALUE, readData, writeValue, writeVerdict } from "../wire/data-value.ts";

/**
 * Constants from linux/netfilter/nf_tables.h:
 * enum nft_set_elem_list_attributes, nft_set_elem_attributes, nft_set_elem_flags.
 */
const NFTA_LIST = { TABLE: 1, SET: 2, ELEMENTS: 3, SET_ID: 4 } as const;
const NFTA_ELEM = { KEY: 1, DATA: 2, FLAGS: 3, EXPIRATION: 5 } as const;
const NFTA_LIST_ELEM = 1;
const INTERVAL_END = 1;
const CATCHALL = 2;

/** A set or map element in kernel form. Only map elements have a `verdict`. */
export interface KernelElement extends Boundary {
  readonly verdict?: Verdict;
  /** Whether this is a catch-all element, which has an empty key and matches all keys not otherwise in the set. */
  readonly catchall?: boolean;
  /** Milliseconds until the element expires. */
  readonly timeoutMs?: number;
}

/** Writes the table and set attributes of an element message. `id` identifies a set created in the same batch. */
export function writeElementsHeader(writer: MessageWriter, table: string, set: string, id?: number): void {
  writer.attrString(NFTA_LIST.TABLE, table);
  writer.attrString(NFTA_LIST.SET, set);
  if (id !== undefined) writer.attrU32be(NFTA_LIST.SET_ID, id);
}

/**
 * Writes as many elements, beginning at `start`, as fit in the 16-bit length of one netlink attribute. Returns the
 * index of the first unwritten element.
 */
export function writeElements(writer: MessageWriter, elements: readonly KernelElement[], start: number): number {
  const list = writer.nest(NFTA_LIST.ELEMENTS);
  const limit = writer.length + MAX_LIST_BYTES;
  let index = start;
  for (; index < elements.length && writer.length < limit; index++) {
    const element = elements[index];
    if (element !== undefined) writeElement(writer, element);
  }
  writer.endNest(list);
  return index;
}

/**
 * Writes IPv4 addresses, given as 32-bit integers, like {@link writeElements} but without allocating element objects.
 */
export function writeIPv4Elements(writer: MessageWriter, words: Uint32Array, start: number): number {
  const list = writer.nest(NFTA_LIST.ELEMENTS);
  const count = Math.min(words.length - start, IPV4_LIST_ELEMENTS);
  for (let i = 0; i < count; i++) ipv4List.setUint32(i * IPV4_ELEMENT_BYTES + 12, words[start + i] ?? 0);
  writer.raw(ipv4ListBytes.subarray(0, count * IPV4_ELEMENT_BYTES));
  writer.endNest(list);
  return start + count;
}

/** The encoded size of an IPv4 element: three nested attribute headers (ELEM, KEY, VALUE) and a 4-byte address. */
const IPV4_ELEMENT_BYTES = 16;
const IPV4_ELEMENT_HEADERS = [
  ((NLA_F_NESTED | NFTA_LIST_ELEM) << 16) | 16,
  ((NLA_F_NESTED | NFTA_ELEM.KEY) << 16) | 12,
  (NFTA_DATA_VALUE << 16) | 8,
] as const;

/**
 * The size in bytes at which a list of set elements is split across messages. It leaves room in the netlink attribute
 * for one more element with a 64-byte key and a 255-byte chain name.
 */
const MAX_LIST_BYTES = 0xffff - 512;

const IPV4_LIST_ELEMENTS = Math.floor(MAX_LIST_BYTES / IPV4_ELEMENT_BYTES);

/**
 * A reusable buffer for encoding IPv4 set elements. Its netlink headers are prefilled, so only the addresses change.
 */
const ipv4List: DataView = new DataView(new ArrayBuffer(IPV4_LIST_ELEMENTS * IPV4_ELEMENT_BYTES));
const ipv4ListBytes: Uint8Array = new Uint8Array(ipv4List.buffer);
for (let i = 0; i < IPV4_LIST_ELEMENTS; i++)
  for (const [word, header] of IPV4_ELEMENT_HEADERS.entries())
    ipv4List.setUint32(i * IPV4_ELEMENT_BYTES + word * 4, header, true);

function writeElement(writer: MessageWriter, element: KernelElement): void {
  const nest = writer.nest(NFTA_LIST_ELEM);
  if (element.catchall !== true) writeValue(writer, NFTA_ELEM.KEY, element.key);
  if (element.verdict !== undefined) writeVerdict(writer, NFTA_ELEM.DATA, element.verdict);
  const flags = (element.end ? INTERVAL_END : 0) | (element.catchall === true ? CATCHALL : 0);
  if (flags !== 0) writer.attrU32be(NFTA_ELEM.FLAGS, flags);
  writer.endNest(nest);
}

/** Decodes the set elements in one dump message. */
export function readElements(message: MessageReader): KernelElement[] {
  const elements: KernelElement[] = [];
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    if (attributes.type !== NFTA_LIST.ELEMENTS) continue;
    const list = attributes.nested();
    while (list.next()) if (list.type === NFTA_LIST_ELEM) elements.push(readElement(list.nested()));
  }
  return elements;
}

/**
 * Adds the IPv4 addresses in one dump message to `into` as text. Returns false, possibly after adding some addresses,
 * if an element has attributes other than its key or is already in `into`.
 */
export function readIPv4Elements(message: MessageReader, into: Set<string>): boolean {
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    if (attributes.type !== NFTA_LIST.ELEMENTS) continue;
    if (attributes.length % IPV4_ELEMENT_BYTES !== 0) return false;
    for (let offset = 0; offset < attributes.length; offset += IPV4_ELEMENT_BYTES) {
      for (let i = 0; i < IPV4_ELEMENT_HEADERS.length; i++)
        if ((attributes.u32At(offset + i * 4) & ~NESTED_BIT) !== ((IPV4_ELEMENT_HEADERS[i] ?? 0) & ~NESTED_BIT))
          return false;
      const before = into.size;
      if (into.add(ipv4Text(attributes.u32At(offset + 12))).size === before) return false;
    }
  }
  return true;
}

/** The NLA_F_NESTED bit of an attribute header. Comparisons ignore it because the kernel does not set it in dumps. */
const NESTED_BIT = NLA_F_NESTED << 16;

const OCTETS: readonly string[] = Array.from({ length: 256 }, (_, octet) => String(octet));

/** Formats an IPv4 address whose network-order bytes were read as a little-endian integer. */
function ipv4Text(word: number): string {
  return `${OCTETS[word & 255]}.${OCTETS[(word >>> 8) & 255]}.${OCTETS[(word >>> 16) & 255]}.${OCTETS[word >>> 24]}`;
}

const NO_KEY = new Uint8Array(0);

function readElement(attributes: AttributeReader): KernelElement {
  let key = NO_KEY;
  let flags = 0;
  let verdict: Verdict | undefined;
  let timeoutMs: number | undefined;
  while (attributes.next()) {
    if (attributes.type === NFTA_ELEM.KEY) {
      const data = readData(attributes);
      if (data instanceof Uint8Array) key = new Uint8Array(data);
    } else if (attributes.type === NFTA_ELEM.DATA) {
      const data = readData(attributes);
      if (data !== undefined && !(data instanceof Uint8Array)) verdict = data;
    } else if (attributes.type === NFTA_ELEM.FLAGS) flags = attributes.u32be();
    else if (attributes.type === NFTA_ELEM.EXPIRATION) timeoutMs = Number(attributes.u64be());
  }
  return {
    key,
    end: (flags & INTERVAL_END) !== 0,
    ...(verdict === undefined ? {} : { verdict }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...((flags & CATCHALL) === 0 ? {} : { catchall: true }),
  };
}
