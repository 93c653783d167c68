import { formatAddress, parseAddress } from "@bulrush/ip";
import { canonicalDomain } from "@bulrush/model";
import { type DecodedPacket, decode, encode } from "dns-packet";

/** The question of an address lookup. `name` is canonical. */
export interface Question {
  readonly name: string;
  readonly type: "A" | "AAAA";
}

/** An address in a reply. `ttlSeconds` is the lowest TTL along the CNAME chain that leads to it. */
export interface ResolvedAddress {
  readonly address: string;
  readonly ttlSeconds: number;
}

export const HEADER_BYTES = 12;
/** The QR, opcode, TC and RCODE bits of the header's flags (RFC 1035, section 4.1.1). */
const STATUS_BITS = 0xfa0f;
const STATUS = { query: 0, reply: 0x8000 } as const;
/** Limits on the number of answer records to decode, which bound the cost of one message. */
const MAX_ANSWERS = { query: 0, reply: 512 } as const;
const MAX_CNAMES = 16;

/** Returns the question of a standard A or AAAA query, or `undefined` for any other input. */
export function parseQuery(message: Buffer): Question | undefined {
  return parse(message, "query")?.question;
}

/**
 * Returns the addresses at the end of the question's CNAME chain. Returns none if the message is malformed, truncated,
 * an error, or the answer to another question. Other records, such as the additional section, are ignored.
 */
export function parseReply(message: Buffer, { name, type }: Question): ResolvedAddress[] {
  const reply = parse(message, "reply");
  if (reply?.question.name !== name || reply.question.type !== type) return [];
  const records = (reply.packet.answers ?? []).flatMap((record) =>
    (record.type === "CNAME" || record.type === type) && record.class === "IN" && typeof record.data === "string"
      ? // A TTL with the highest bit set means zero (RFC 2181, section 8).
        [{ ...record, data: record.data, ttl: Math.max(0, (record.ttl ?? 0) | 0) }]
      : [],
  );
  const byOwner = Map.groupBy(records, (record) => canonicalDomain(record.name));
  let owner = name;
  let chainTtl = Infinity;
  for (let aliases = 0; aliases <= MAX_CNAMES; aliases++) {
    const owned = byOwner.get(owner) ?? [];
    const alias = owned.find((record) => record.type === "CNAME");
    if (alias === undefined) return owned.flatMap(({ data, ttl }) => resolved(data, Math.min(ttl, chainTtl)));
    owner = canonicalDomain(alias.data);
    chainTtl = Math.min(chainTtl, alias.ttl);
  }
  return [];
}

function resolved(text: string, ttlSeconds: number): ResolvedAddress[] {
  const address = parseAddress(text);
  return address === undefined ? [] : [{ address: formatAddress(address), ttlSeconds }];
}

function parse(message: Buffer, kind: "query" | "reply"): { packet: DecodedPacket; question: Question } | undefined {
  if (message.length < HEADER_BYTES || (message.readUInt16BE(2) & STATUS_BITS) !== STATUS[kind]) return undefined;
  if (message.readUInt16BE(4) !== 1 || message.readUInt16BE(6) > MAX_ANSWERS[kind]) return undefined;
  try {
    // Zeroing NSCOUNT and ARCOUNT skips the unused sections. A crafted NSEC record there costs as much as 17 queries.
    const packet = decode(Buffer.from(message).fill(0, 8, HEADER_BYTES));
    const [question] = packet.questions ?? [];
    if (question === undefined || decode.bytes > message.length) return undefined;
    const { name, type } = question;
    if ((type !== "A" && type !== "AAAA") || !/^[!-~]+$/.test(name)) return undefined;
    // The library joins labels with dots, so a label that contains a dot would pass for two labels of another zone.
    const expected = encode({ questions: [{ name, type, class: "IN" }] }).subarray(HEADER_BYTES);
    if (!expected.equals(message.subarray(HEADER_BYTES, HEADER_BYTES + expected.length))) return undefined;
    return { packet, question: { name: canonicalDomain(name), type } };
  } catch {
    return undefined;
  }
}
