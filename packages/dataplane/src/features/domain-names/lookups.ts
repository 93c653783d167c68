import { putRecent } from "@bulrush/base";
import { HEADER_BYTES, parseQuery, parseReply, type Question, type ResolvedAddress } from "./dns-message.ts";
import { MessageStream } from "./message-stream.ts";
import type { Segment } from "./segment.ts";

/** Limits for one pod. At a limit, the oldest query or connection is forgotten. */
const MAX_QUERIES = 512;
const MAX_CONNECTIONS = 32;
const MAX_QUERY_BYTES = 1024;
const MAX_REPLY_BYTES = 16_384;
/** How long a query waits for its reply. */
const QUERY_TIMEOUT_MS = 30_000;

/** A completed lookup. */
export interface Answer {
  readonly name: string;
  readonly addresses: readonly ResolvedAddress[];
}

/**
 * Pairs one pod's DNS queries with their replies. A reply counts only if it has the protocol, addresses, ports, ID and
 * question of a recent query, and each query is answered once. Never throws.
 */
export class Lookups {
  readonly #queries = new Map<string, { readonly question: Question; readonly atMs: number }>();
  readonly #connections = new Map<string, { readonly queries: MessageStream; replies?: MessageStream }>();

  /** Handles a packet from the pod to a resolver. Remembers the queries for names that `isWanted` accepts. */
  onQuery(segment: Segment, nowMs: number, isWanted: (name: string) => boolean): void {
    const { destination, payload, source, sourcePort, tcp } = segment;
    const flow = flowKey(segment, source, sourcePort, destination);
    const connection = tcp?.isSyn
      ? { queries: new MessageStream(tcp.sequence, MAX_QUERY_BYTES) }
      : this.#connections.get(flow);
    if (tcp?.isReset) this.#connections.delete(flow);
    else if (connection !== undefined) putRecent(this.#connections, flow, connection, MAX_CONNECTIONS);
    for (const message of messagesOf(payload, tcp, connection?.queries, MAX_QUERY_BYTES)) {
      const question = parseQuery(message);
      if (question !== undefined && isWanted(question.name))
        putRecent(this.#queries, queryKey(flow, message), { question, atMs: nowMs }, MAX_QUERIES);
    }
  }

  /** Handles a packet from a resolver to the pod, and returns the lookups that it completes with addresses. */
  onReply(segment: Segment, nowMs: number): Answer[] {
    const { destination, destinationPort, payload, source, tcp } = segment;
    const flow = flowKey(segment, destination, destinationPort, source);
    const connection = this.#connections.get(flow);
    // The pod can hide its own SYN by exceeding its packet limit, so each SYN-ACK may belong to a new connection.
    if (tcp?.isSyn && connection !== undefined) connection.replies = new MessageStream(tcp.sequence, MAX_REPLY_BYTES);
    return messagesOf(payload, tcp, connection?.replies, MAX_REPLY_BYTES).flatMap((message) => {
      const key = queryKey(flow, message);
      const query = this.#queries.get(key);
      if (query === undefined || nowMs - query.atMs > QUERY_TIMEOUT_MS) return [];
      const addresses = parseReply(message, query.question);
      if (addresses.length === 0) return [];
      this.#queries.delete(key);
      return [{ name: query.question.name, addresses }];
    });
  }
}

function flowKey({ tcp }: Segment, pod: string, podPort: number, resolver: string): string {
  return `${tcp === undefined ? "udp" : "tcp"} ${pod} ${podPort} ${resolver}`;
}

function queryKey(flow: string, message: Buffer): string {
  return `${flow} ${message.readUInt16BE(0)}`;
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
