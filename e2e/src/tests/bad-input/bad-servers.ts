import {
  encodeMessage,
  frameMessage,
  type KV,
  PROTOCOL_VERSION,
  type ServerMessage,
  type SnapshotEnd,
  type Status,
  type Welcome,
} from "@bulrush/proto";
import type { Behavior, FakeConnection } from "./fake-server.ts";

/** A misbehaving sync server and the error code that the agent must log for it. */
export interface BadServer {
  readonly name: string;
  readonly code: string;
  readonly reason?: RegExp;
  readonly certificate?: "wrongName" | "otherAuthority";
  readonly behavior: Behavior;
}

const EPOCH = "fake-epoch";

function welcome(overrides: Partial<Welcome> = {}): Welcome {
  return {
    type: "welcome",
    version: PROTOCOL_VERSION,
    epoch: EPOCH,
    syncer: "felix",
    pingIntervalMs: 10_000,
    sequence: 10,
    connectionId: "fake",
    serverName: "fake",
    ...overrides,
  };
}

const END: SnapshotEnd = { type: "snapshot-end", sequence: 10, count: 0 };
const RESYNC: Status = { type: "status", sequence: 10, status: "resync" };

function delta(fromSequence: number, sequence: number, kvs: readonly KV[] = []): ServerMessage {
  return { type: "delta", fromSequence, sequence, kvs, seenAtMs: 0 };
}

function afterHello(act: (connection: FakeConnection) => void): Behavior {
  return { stage: "hello", act };
}

function sendAndClose(...messages: readonly ServerMessage[]): Behavior {
  return afterHello((connection) => connection.send(...messages).end());
}

/** Wraps a payload of at most 125 bytes in an unmasked WebSocket frame (RFC 6455 section 5.2). */
function frame(payload: Buffer, opcode = 2): Buffer {
  return Buffer.concat([Buffer.from([0x80 | opcode, payload.length]), payload]);
}

function isPolicyOrTier({ path }: KV): boolean {
  return /^\/calico\/v1\/policy\/(?!profile\/)/.test(path);
}

/** Returns a delete update for each datastore path. */
function deleteUpdates(paths: Iterable<string>): KV[] {
  return [...paths].map((path) => ({ path, value: undefined, revision: "", updateType: "deleted" }));
}

/**
 * Returns the test cases for misbehaving sync servers. Only the last case completes a sync, and its policy values are
 * invalid.
 * @param currentKVs The key-value pairs that the agents already have.
 */
export function badServers(currentKVs: readonly KV[]): readonly BadServer[] {
  const deletes = deleteUpdates(currentKVs.map(({ path }) => path));
  // The fallbacks of these values have the same effect as the valid ones, so the rulesets must not change.
  const garble = (value: { readonly defaultAction?: string }) =>
    value.defaultAction
      ? { ...value, defaultAction: value.defaultAction.toLowerCase() }
      : { ...value, performance_hints: 7 };
  const garbled = currentKVs.map((kv) => (isPolicyOrTier(kv) ? { ...kv, value: garble(kv.value as object) } : kv));
  return [
    {
      name: "garbage instead of TLS",
      code: "SYNC_CLIENT_UPGRADE",
      behavior: { stage: "tcp", act: (socket) => socket.end("SSH-2.0-OpenSSH_9.2\r\n") },
    },
    {
      name: "a certificate with a wrong name",
      code: "SYNC_CLIENT_TLS_IDENTITY",
      certificate: "wrongName",
      behavior: sendAndClose(welcome(), END),
    },
    {
      name: "a certificate from an untrusted CA",
      code: "SYNC_CLIENT_TLS_UNTRUSTED",
      certificate: "otherAuthority",
      behavior: sendAndClose(welcome(), END),
    },
    {
      name: "an HTTP response without an upgrade",
      code: "SYNC_CLIENT_UPGRADE",
      behavior: { stage: "http", act: (socket) => socket.end("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi") },
    },
    {
      name: "a response that is not HTTP",
      code: "SYNC_CLIENT_UPGRADE",
      behavior: { stage: "http", act: (socket) => socket.end("\x00\x01\x02\r\n\r\n") },
    },
    {
      name: "an invalid WebSocket frame",
      code: "SYNC_CLIENT_PROTOCOL",
      behavior: afterHello((connection) => connection.sendRaw(Buffer.from([0xff, 0xff, 0xff, 0xff])).end()),
    },
    {
      name: "a frame header that declares an oversized payload",
      code: "SYNC_CLIENT_PROTOCOL",
      behavior: afterHello((connection) =>
        connection.send(welcome()).sendRaw(Buffer.from([0x82, 127, 0, 0, 1, 0, 0, 0, 0, 0])),
      ),
    },
    {
      name: "a truncated message",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /body is truncated/,
      behavior: afterHello((connection) => connection.sendRaw(frame(encodeMessage(welcome()).subarray(0, 20))).end()),
    },
    {
      name: "a text message",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /text message/,
      behavior: afterHello((connection) => connection.sendRaw(frame(Buffer.from("welcome"), 1)).end()),
    },
    {
      name: "a connection closed in the middle of a frame",
      code: "SYNC_CLIENT_CLOSED",
      behavior: afterHello((connection) => connection.sendRaw(frameMessage(welcome()).subarray(0, 12)).end()),
    },
    {
      name: "a delta before the welcome",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /delta message during the handshake phase/,
      behavior: sendAndClose(delta(1, 2, deletes)),
    },
    {
      name: "an unsupported protocol version",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /protocol version 2, but this client requires/,
      behavior: sendAndClose(welcome({ version: 2 }), END, delta(10, 11, deletes)),
    },
    {
      name: "an incomplete snapshot",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /0 snapshot KVs, but reported 7/,
      behavior: sendAndClose(welcome(), { ...END, count: 7 }, { ...RESYNC, status: "in-sync" }),
    },
    {
      name: "a delta that goes back",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /8 to 13, but the client is at 10/,
      behavior: sendAndClose(welcome(), END, RESYNC, delta(8, 13, deletes)),
    },
    {
      name: "a status that is ahead of its KVs",
      code: "SYNC_CLIENT_PROTOCOL",
      reason: /status for sequence 99, but the client is at 10/,
      behavior: sendAndClose(welcome(), END, { type: "status", sequence: 99, status: "in-sync" }),
    },
    {
      name: "an empty snapshot before in-sync",
      code: "SYNC_CLIENT_CLOSED",
      behavior: sendAndClose(welcome(), END, { ...RESYNC, status: "wait-for-ready" }, RESYNC),
    },
    {
      name: "invalid policy values",
      code: "SYNC_CLIENT_CLOSED",
      behavior: sendAndClose(
        welcome(),
        {
          type: "snapshot",
          kvs: [...garbled, { path: "/calico/v1/no/such", value: {}, revision: "", updateType: "new" }],
        },
        { ...END, count: garbled.length + 1 },
        { ...RESYNC, status: "in-sync" },
      ),
    },
  ];
}
