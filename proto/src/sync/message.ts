import { SYNCER_TYPES, type SyncerType, type SyncStatus, type UpdateType } from "@bulrush/model";
import type { FlowPage, FlowRequest, NameReply, NameRequest } from "./flow-messages.ts";
import type { ProtectionReport } from "./protection-report.ts";
import type { FlowReport, NodeReport } from "./reports.ts";

/**
 * The URL path of the sync protocol. This file defines the in-memory form of the messages; proto/README.md is the
 * language-neutral specification.
 *
 * ```
 *  client                                    server
 *    | hello {epoch?, sequence?, scope?}  --->  |   or reject {code, reason, retryAfterMs, peers}, close
 *    |  <-----------  welcome {epoch, sequence, resume}
 *    |  <-----------  snapshot chunk*, snapshot-end  (resume = "snapshot": the KVs of exactly that sequence)
 *    |  <-----------  delta* / status* (breadcrumb n before n + 1; a status after the KVs before it)
 *    |  <-- ping --   pong, ack {sequence applied to the kernel}  ->
 *    |  scope (if the stream is scoped)  ->
 *    |  node-report (if the welcome accepts reports)  ->
 *    |  name-request  ->  <-- name-reply      <-- flow-request  flow-page  ->
 *    |  <-----------  goodbye {code, reason, retryAfterMs, peers}, close
 * ```
 */
export const SYNC_PATH = "/v1/sync";
/** The Sec-WebSocket-Protocol value (RFC 6455, section 4.1) that both sides must send. */
export const SYNC_SUBPROTOCOL = "bulrush.sync.v1";
/** The default sync port, the same as in Calico's Typha. */
export const SYNC_PORT = 5473;
/** Increment when a message or a value changes shape after a release. See "Versions" in proto/README.md. */
export const PROTOCOL_VERSION = 2;
/** The oldest protocol version that clients and servers still support. */
export const MIN_PROTOCOL_VERSION = 1;
/** The maximum length of `ScopeRequest.namespaces`. */
export const MAX_SCOPE_NAMESPACES = 32;
/** The maximum length of `Delta.addresses`. */
export const MAX_ADDRESS_CHANGES = 10_000;

export { SYNCER_TYPES, type SyncerType };

export type SyncMessage = ClientMessage | ServerMessage;
/** A message from a client. The hello is sent first and only once. */
export type ClientMessage = Hello | Pong | Ack | NodeReport | FlowReport | ScopeUpdate | NameRequest | FlowPage;
/** A message from a server. The first message is a welcome or a reject. */
export type ServerMessage =
  | Welcome
  | SnapshotChunk
  | SnapshotEnd
  | Delta
  | Status
  | Ping
  | Reject
  | Goodbye
  | NameReply
  | FlowRequest;

/**
 * The `info` of an agent in shadow mode. Such an agent enforces nothing, never sends an ack, and may share its hostname
 * with an enforcing agent.
 */
export const SHADOW_AGENT_INFO = "bulrush-agent (shadow)";

/** Returns whether a client is a tool, such as `bulrushctl watch`, rather than a component of its node. */
export function isToolClient({ info, hostname }: Pick<Hello, "info" | "hostname">): boolean {
  return info.startsWith("bulrushctl") || hostname.includes("/");
}

/** The first message that a client sends on a connection. */
export interface Hello {
  readonly type: "hello";
  /** The highest protocol version that the client supports. */
  readonly version: number;
  readonly hostname: string;
  readonly syncer: SyncerType;
  /** The client's program name and mode. */
  readonly info: string;
  /** A random per-process ID that distinguishes a reconnect from a second agent with the same hostname. */
  readonly clientId: string;
  /** The client's stream position: the epoch of its last server and the last sequence number it received. */
  readonly resume?: { readonly epoch: string; readonly sequence: number };
  /** Sent only by version 1 clients that have state. The content is ignored. */
  readonly digests?: string;
  /**
   * The highest numeric datastore revision that the client has received. A server that has not reached this revision
   * must not cause the client to delete keys. A client with state always sends it, as 0 if it knows none.
   */
  readonly revision?: number;
  /** The version of the client's program, such as "0.1.0". */
  readonly programVersion?: string;
  /** Requests only the keys that the node `hostname.split("/")[0]` needs. A version 1 server ignores it. */
  readonly scope?: ScopeRequest;
  /**
   * The time up to which the client has received address changes, in Unix milliseconds by the servers' clocks. The
   * server replays later changes after the snapshot. Absent if the client has no state.
   */
  readonly addressesSinceMs?: number;
}

/** Additions to the scope that the server derives for a node from the datastore. */
export interface ScopeRequest {
  /** Requests every peer group, because the agent's local settings have RouteSource=WorkloadIPs. */
  readonly allPeers: boolean;
  /** The namespaces of the node's static pods. Only the first MAX_SCOPE_NAMESPACES are sent. */
  readonly namespaces: readonly string[];
}

/** Replaces the scope request of the hello. Sent only on a scoped stream. */
export interface ScopeUpdate {
  readonly type: "scope";
  readonly scope: ScopeRequest;
}

/** Reports that a workload anywhere in the cluster gained or lost an IP address. */
export interface AddressChange {
  /** The canonical address, without a prefix length, or `ANY_ADDRESS`. */
  readonly address: string;
  /** Whether a workload has the address now. */
  readonly isOwned: boolean;
  /** The node of the workload that lost the address; "" if unknown or several. Absent if it was only assigned. */
  readonly releasedBy?: string;
}

/** The server's response when it accepts a hello. */
export interface Welcome {
  readonly type: "welcome";
  /** The lower of the client's and the server's protocol versions. */
  readonly version: number;
  /** A random ID of the server's cache instance. Sequence numbers are comparable only within an epoch. */
  readonly epoch: string;
  readonly syncer: SyncerType;
  /**
   * How the server brings the client up to date:
   * - "deltas": sends only the changes after the client's sequence number.
   * - "snapshot": sends a snapshot. A scoped stream always starts this way.
   */
  readonly resume: "deltas" | "snapshot";
  /** The sequence number of the snapshot, or the sequence number after which the deltas start. */
  readonly sequence: number;
  readonly connectionId: string;
  readonly serverName: string;
  /** Keeps the wire position of a version 1 field. */
  readonly reserved?: never;
  /**
   * If the server is stale, the time of its last datastore response in Unix milliseconds. A client with newer state can
   * disconnect before it applies any data.
   */
  readonly staleSinceMs?: number;
  /** The server's ping interval, excluding up to 10% jitter. The client derives its read timeout from it. */
  readonly pingIntervalMs?: number;
  /** Whether the client may send node reports. */
  readonly acceptsReports?: boolean;
  /** Whether the stream is limited to the scope that the hello requested. */
  readonly scoped?: boolean;
}

/** A key-value pair. The value is shared and must not be modified. */
export interface KV {
  /** The key, serialized by `formatKey`. */
  readonly path: string;
  /** The value, or undefined if the key was deleted. */
  readonly value: unknown;
  /** The opaque datastore revision. */
  readonly revision: string;
  readonly updateType: UpdateType;
}

/** A chunk of a snapshot. Keys are in no particular order, and repeat only in a scoped stream. */
export interface SnapshotChunk {
  readonly type: "snapshot";
  readonly kvs: readonly KV[];
}

/** Ends a snapshot: every key that exists at `sequence` was sent. */
export interface SnapshotEnd {
  readonly type: "snapshot-end";
  readonly sequence: number;
  readonly count: number;
}

/**
 * The changes from sequence number `fromSequence + 1` through `sequence`, in order. A scoped stream skips sequence
 * numbers that do not affect it. If it splits a change, `sequence` equals `fromSequence` in all but the last part.
 */
export interface Delta {
  readonly type: "delta";
  readonly fromSequence: number;
  readonly sequence: number;
  readonly kvs: readonly KV[];
  /** The time at which the server's syncer received the newest change in the delta, in Unix milliseconds. */
  readonly seenAtMs: number;
  /** Only in a scoped stream. At most MAX_ADDRESS_CHANGES, which take effect after `kvs`. */
  readonly addresses?: readonly AddressChange[];
}

/** The server's sync status as of `sequence`. Sent after all KVs up to that sequence number. */
export interface Status {
  readonly type: "status";
  readonly sequence: number;
  readonly status: SyncStatus;
}

/** The server's keepalive message. The server waits for the pong before it sends another ping. */
export interface Ping {
  readonly type: "ping";
  /** The send time in Unix milliseconds, by the server's clock. */
  readonly sentAtMs: number;
  /** Milliseconds since the last datastore response for the least recently updated resource kind. */
  readonly upstreamAgeMs: number;
  /** The server's latest sequence number. */
  readonly sequence: number;
  /** If the server is stale, the time of its last datastore response in Unix milliseconds. */
  readonly staleSinceMs?: number;
}

export interface Pong {
  readonly type: "pong";
  /** Echoes the ping's `sentAtMs`. */
  readonly pingSentAtMs: number;
}

/** Confirms that the client has applied all updates up to `sequence`. For an agent, they are in the kernel. */
export interface Ack {
  readonly type: "ack";
  readonly sequence: number;
  /** True if the node has deleted the flows of every released address that it received before reaching `sequence`. */
  readonly isClean?: boolean;
  /**
   * Whether policy is enforced for the node's pods, as of `sequence` or later. The agent repeats its last ack when this
   * report changes.
   */
  readonly protection?: ProtectionReport;
}

/** Reasons to reject a client. Fixed per protocol version; clients treat unknown codes as "internal". */
export const REJECT_CODES = [
  "bad-hello",
  "handshake-timeout",
  "identity",
  "unsupported-version",
  "unknown-syncer",
  "too-many-connections",
  "message-too-big",
  "bad-message",
  "too-many-messages",
  "not-in-sync",
  "shutting-down",
  "internal",
] as const;
export type RejectCode = (typeof REJECT_CODES)[number];

/** Sent instead of a welcome when the server rejects a client. */
export interface Reject {
  readonly type: "reject";
  readonly code: RejectCode;
  readonly reason: string;
  /** The minimum delay before the client reconnects to this server. */
  readonly retryAfterMs: number;
  /** Alternative servers as "host:port". May be empty. */
  readonly peers: readonly string[];
}

/** Reasons to end an established stream. Fixed per protocol version; clients treat unknown codes as "internal". */
export const GOODBYE_CODES = [
  "draining",
  "rebalancing",
  "fell-behind",
  "pong-timeout",
  "stale",
  "superseded",
  "bad-message",
  "message-too-big",
  "too-many-messages",
  "internal",
] as const;
export type GoodbyeCode = (typeof GOODBYE_CODES)[number];

/** The message with which the server ends an established sync stream. */
export interface Goodbye extends Omit<Reject, "type" | "code"> {
  readonly type: "goodbye";
  readonly code: GoodbyeCode;
}
