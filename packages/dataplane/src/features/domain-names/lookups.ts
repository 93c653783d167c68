import { putRecent } from "@bulrush/base";
import { type Answer, HEADER_BYTES, parseAnswer, parseQuestion, type Question } from "./dns-message.ts";
import { MessageStream } from "./message-stream.ts";
import type { Segment } from "./segment.ts";

/** Pending queries per pod that use TCP or ask for a name that a rule may match. Beyond it, the oldest is evicted. */
const MAX_QUERIES = 512;
/** Pending queries per pod for names that no rule matches. Beyond this number, the oldest is evicted. */
const MAX_UNMATCHED_QUERIES = 1024;
/** DNS connections over TCP that are tracked per pod. Beyond this number, the least recently used is evicted. */
const MAX_CONNECTIONS = 32;
/** A larger DNS query over TCP, or for a name that a rule may match, is not tracked, so its reply opens no address. */
const MAX_QUERY_BYTES = 1024;
/** A larger DNS reply opens no address. */
const MAX_REPLY_BYTES = 16_384;
/** How long a query waits for its reply. */
const QUERY_TIMEOUT_MS = 30_000;

/**
 * Pairs one pod's DNS queries with their replies. A reply counts only if it has the protocol, addresses, ports, ID and
 * question of a recent query, and each query is answered once. Never throws.
 */
export class Lookups {
  /** The time of each unanswered query. */
  readonly #queries = new Map<string, number>();
  /** The same for names that no rule matches. They are kept apart, so that they cannot displace an allowed name. */
  readonly #unmatchedQueries = new Map<string, number>();
  readonly #connections = new Map<string, { readonly queries: MessageStream; replies?: MessageStream }>();

  /** Handles a packet from the pod to a resolver. */
  onQuery(segment: Segment, nowMs: number): void {
    const { destination, payload, source, sourcePort, tcp } = segment;
    const flow = flowKey(segment, source, sourcePort, destination);
    const connection = tcp?.isSyn
      ? { queries: new MessageStream(tcp.sequence, MAX_QUERY_BYTES) }
      : this.#connections.get(flow);
    if (tcp?.isReset) this.#connections.delete(flow);
    else if (connection !== undefined) putRecent(this.#connections, flow, connection, MAX_CONNECTIONS);
    for (const message of messagesOf(payload, tcp, connection?.queries, MAX_QUERY_BYTES)) {
      const question = parseQuestion(message, "query");
      if (question !== undefined) putRecent(this.#queries, queryKey(flow, message, question), nowMs, MAX_QUERIES);
    }
  }

  /** Handles a packet from a resolver to the pod, and returns the result of each address reply that it completes. */
  onReply(segment: Segment, nowMs: number): (Answer | "unsolicited" | "no-address")[] {
    const { destination, destinationPort, payload, source, tcp } = segment;
    const flow = flowKey(segment, destination, destinationPort, source);
    const connection = this.#connections.get(flow);
    // The pod can hide its own SYN by exceeding its packet limit, so each SYN-ACK may belong to a new connection.
    if (tcp?.isSyn && connection !== undefined) connection.replies = new MessageStream(tcp.sequence, MAX_REPLY_BYTES);
    return messagesOf(payload, tcp, connection?.replies, MAX_REPLY_BYTES).flatMap((message) => {
      const question = parseQuestion(message, "reply");
      if (question === undefined) return [];
      const key = queryKey(flow, message, question);
      if (!this.#isPending(key, nowMs)) return "unsolicited";
      const answer = parseAnswer(message, question);
      if (answer !== undefined) this.#forget(key);
      return answer?.addresses.length ? answer : "no-address";
    });
  }

  /** Handles a UDP query for a name that no rule matches. Its reply may still have an allowed name as a CNAME. */
  onUnmatchedQuery(segment: Segment, question: Question, nowMs: number): void {
    const flow = flowKey(segment, segment.source, segment.sourcePort, segment.destination);
    putRecent(this.#unmatchedQueries, queryKey(flow, segment.payload, question), nowMs, MAX_UNMATCHED_QUERIES);
  }

  /** Handles a UDP reply without decoding its records. Returns whether it answers a query. */
  onUnmatchedReply(segment: Segment, question: Question, nowMs: number): boolean {
    const flow = flowKey(segment, segment.destination, segment.destinationPort, segment.source);
    const key = queryKey(flow, segment.payload, question);
    const isAnswer = segment.payload.length <= MAX_REPLY_BYTES && this.#isPending(key, nowMs);
    if (isAnswer) this.#forget(key);
    return isAnswer;
  }

  #isPending(key: string, nowMs: number): boolean {
    const askedAtMs = Math.max(this.#queries.get(key) ?? -Infinity, this.#unmatchedQueries.get(key) ?? -Infinity);
    return nowMs - askedAtMs <= QUERY_TIMEOUT_MS;
  }

  #forget(key: string): void {
    this.#queries.delete(key);
    this.#unmatchedQueries.delete(key);
  }
}

function flowKey({ tcp }: Segment, pod: string, podPort: number, resolver: string): string {
  return `${tcp === undefined ? "udp" : "tcp"} ${pod} ${podPort} ${resolver}`;
}

function queryKey(flow: string, message: Buffer, { name, type }: Question): string {
  return `${flow} ${message.readUInt16BE(0)} ${type} ${name}`;
}

function messagesOf(
  payload: Buffer,
  tcp: Segment["tcp"],
  stream: MessageStream | undefined,
  maxBytes: number,
): Buffer[] {
  const messages = tcp === undefined ? [payload] : (stream?.push(tcp.sequence, payload) ?? []);
  return messages.filter(({ length }) => length >= HEADER_BYTES && length <= maxBytes);
}
