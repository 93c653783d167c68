import { CLIENT_MESSAGE_LIMITS, encodeMessage, type Hello, PROTOCOL_VERSION } from "@bulrush/proto";
import type { Identity } from "@bulrush/testkit";
import { clientFrame, RawClient, textFrame, upgradeRequest } from "./raw-client.ts";

/** Valid and invalid TLS client certificates. */
export interface Identities {
  readonly valid: Identity;
  readonly wrongName: Identity;
  readonly otherAuthority: Identity;
  readonly expired: Identity;
}

/** A misbehaving sync client and Typha's expected response to it. */
export interface BadClient {
  readonly name: string;
  /** Connects to Typha and sends the invalid input. */
  readonly connect: (identities: Identities) => Promise<RawClient>;
  /** Error code that Typha must log with the client's address. */
  readonly code: string;
  readonly reason?: RegExp;
  /** Pattern for Typha's last response: an HTTP status line, or a reject or goodbye message. */
  readonly response?: RegExp;
}

const HELLO: Hello = {
  type: "hello",
  version: PROTOCOL_VERSION,
  hostname: "intruder",
  syncer: "felix",
  info: "raw",
  clientId: "raw-client",
};

async function afterTls(identities: Identities, bytes: Buffer | string): Promise<RawClient> {
  const client = await RawClient.tls(identities.valid);
  client.send(bytes);
  return client;
}

/** Completes the WebSocket upgrade, then sends the frames. */
async function afterUpgrade(identities: Identities, ...frames: readonly Buffer[]): Promise<RawClient> {
  const client = await RawClient.tls(identities.valid);
  await client.upgrade();
  for (const frame of frames) client.send(frame);
  return client;
}

/**
 * Sends a frame after the initial sync, when Typha has no pending write that could prevent its goodbye message. Each
 * caller passes a unique hostname so that Typha does not treat the clients as duplicates.
 */
async function inStream(identities: Identities, hostname: string, frame: Buffer): Promise<RawClient> {
  const client = await afterUpgrade(identities, messageFrame({ ...HELLO, hostname, clientId: hostname }));
  await client.waitForSnapshot();
  client.send(frame);
  return client;
}

async function withCertificate(identity: Identity | undefined): Promise<RawClient> {
  const client = await RawClient.tls(identity);
  await client.upgrade();
  client.send(messageFrame(HELLO));
  return client;
}

function messageFrame(message: Parameters<typeof encodeMessage>[0]): Buffer {
  return clientFrame(encodeMessage(message));
}

/** Invalid client behavior at each layer of the sync port: TLS, HTTP, WebSocket and the sync protocol. */
export const BAD_CLIENTS: readonly BadClient[] = [
  {
    name: "no certificate",
    connect: () => withCertificate(undefined),
    code: "identity",
    reason: /No client certificate was sent/,
    response: /^reject identity/,
  },
  {
    name: "a wrong common name",
    connect: ({ wrongName }) => withCertificate(wrongName),
    code: "identity",
    reason: /typha-client.*impostor|impostor.*typha-client/,
    response: /^reject identity/,
  },
  {
    name: "an untrusted CA",
    connect: ({ otherAuthority }) => withCertificate(otherAuthority),
    code: "identity",
    reason: /CN=typha-client, issued by CN=Untrusted CA.*does not chain to a trusted CA/,
    response: /^reject identity/,
  },
  {
    name: "an expired certificate",
    connect: ({ expired }) => withCertificate(expired),
    code: "identity",
    reason: /CN=typha-client.*has expired/,
    response: /^reject identity/,
  },
  {
    name: "no certificate, then an immediate disconnect",
    async connect() {
      const client = await RawClient.tls(undefined);
      client.end();
      return client;
    },
    code: "identity",
    reason: /No client certificate was sent/,
  },
  {
    name: "garbage instead of TLS",
    async connect() {
      const client = await RawClient.plain();
      client.send(Buffer.from("\x00\x01\x02 this is no ClientHello".repeat(10)));
      return client;
    },
    code: "tls",
  },
  {
    name: "plain HTTP instead of TLS",
    async connect() {
      const client = await RawClient.plain();
      client.send(upgradeRequest());
      return client;
    },
    code: "tls",
    reason: /http request/,
  },
  {
    name: "a truncated ClientHello",
    async connect() {
      const client = await RawClient.plain();
      client.send(Buffer.from("16030100f8010000f40303", "hex"));
      return client;
    },
    code: "handshake-timeout",
  },
  {
    name: "no request after the TLS handshake",
    connect: ({ valid }) => RawClient.tls(valid),
    code: "handshake-timeout",
  },
  {
    name: "garbage after the TLS handshake",
    connect: (identities) => afterTls(identities, Buffer.from("\x80\x81garbage")),
    code: "upgrade",
    reason: /Parse Error/,
    response: /^HTTP\/1\.1 400 /,
  },
  {
    name: "a truncated HTTP request",
    connect: (identities) => afterTls(identities, upgradeRequest().slice(0, 60)),
    code: "handshake-timeout",
  },
  {
    name: "oversized HTTP headers",
    connect: (identities) => afterTls(identities, upgradeRequest({ extraHeaders: `X: ${"x".repeat(9000)}\r\n` })),
    code: "upgrade",
    reason: /Header overflow/,
    response: /^HTTP\/1\.1 431 /,
  },
  {
    name: "an upgrade to h2c instead of WebSocket",
    connect: (identities) => afterTls(identities, upgradeRequest({ upgrade: "h2c" })),
    code: "upgrade",
    reason: /Invalid WebSocket handshake/,
    response: /^HTTP\/1\.1 400 /,
  },
  {
    name: "a wrong HTTP method",
    connect: (identities) => afterTls(identities, upgradeRequest({ method: "POST" })),
    code: "upgrade",
    reason: /Invalid WebSocket handshake/,
    response: /^HTTP\/1\.1 405 /,
  },
  {
    name: "a wrong URL path",
    connect: (identities) => afterTls(identities, upgradeRequest({ path: "/v2/sync" })),
    code: "upgrade",
    reason: /Expected a WebSocket upgrade at \/v1\/sync/,
    response: /^HTTP\/1\.1 404 /,
  },
  {
    name: "an unsupported subprotocol",
    connect: (identities) => afterTls(identities, upgradeRequest({ protocol: "bulrush.sync.v9" })),
    code: "upgrade",
    reason: /subprotocol bulrush\.sync\.v1 is required/,
    response: /^HTTP\/1\.1 400 /,
  },
  {
    name: "no hello message",
    connect: (identities) => afterUpgrade(identities),
    code: "handshake-timeout",
    response: /^reject handshake-timeout/,
  },
  {
    name: "a truncated WebSocket frame",
    connect: (identities) => afterUpgrade(identities, clientFrame(encodeMessage(HELLO), { length: 1000 })),
    code: "handshake-timeout",
    response: /^reject handshake-timeout/,
  },
  {
    name: "a truncated message",
    connect: (identities) => afterUpgrade(identities, clientFrame(encodeMessage(HELLO).subarray(0, 20))),
    code: "bad-message",
    reason: /body is truncated/,
    response: /^reject bad-message/,
  },
  {
    name: "a message over the size limit",
    connect: (identities) =>
      afterUpgrade(identities, clientFrame(Buffer.alloc(CLIENT_MESSAGE_LIMITS.maxFrameBytes + 1))),
    code: "message-too-big",
    response: /^reject message-too-big/,
  },
  {
    name: "a frame header that declares an oversized payload",
    connect: (identities) => afterUpgrade(identities, clientFrame(Buffer.alloc(10), { length: 2 ** 40 })),
    code: "message-too-big",
    response: /^reject message-too-big/,
  },
  {
    name: "a frame without a mask",
    connect: (identities) => afterUpgrade(identities, clientFrame(encodeMessage(HELLO), { isMasked: false })),
    code: "bad-message",
    response: /^reject bad-message/,
  },
  {
    name: "a text message",
    connect: (identities) => afterUpgrade(identities, textFrame("hello")),
    code: "bad-message",
    reason: /binary/,
    response: /^reject bad-message/,
  },
  {
    name: "an unknown codec",
    connect: (identities) => afterUpgrade(identities, clientFrame(Buffer.from([9, 1, 2, 3]))),
    code: "bad-message",
    response: /^reject bad-message/,
  },
  {
    name: "an ack before the hello",
    connect: (identities) => afterUpgrade(identities, messageFrame({ type: "ack", sequence: 1 })),
    code: "bad-hello",
    reason: /Expected a hello as the first message, but received ack/,
    response: /^reject bad-hello/,
  },
  {
    name: "a server-only message type",
    connect: (identities) => afterUpgrade(identities, messageFrame({ type: "status", sequence: 1, status: "in-sync" })),
    code: "bad-message",
    response: /^reject bad-message/,
  },
  {
    name: "an unknown syncer",
    connect: (identities) => afterUpgrade(identities, messageFrame({ ...HELLO, syncer: "gossip" as "felix" })),
    code: "unknown-syncer",
    response: /^reject unknown-syncer/,
  },
  {
    name: "an empty hostname",
    connect: (identities) => afterUpgrade(identities, messageFrame({ ...HELLO, hostname: "" })),
    code: "bad-message",
    reason: /hello\.hostname/,
    response: /^reject bad-message/,
  },
  {
    name: "a second hello",
    connect: (identities) => inStream(identities, "raw-1", messageFrame(HELLO)),
    code: "bad-message",
    reason: /second hello/,
    response: /^goodbye bad-message/,
  },
  {
    name: "an ack of a sequence number that was never sent",
    connect: (identities) => inStream(identities, "raw-2", messageFrame({ type: "ack", sequence: 1_000_000 })),
    code: "bad-message",
    response: /^goodbye bad-message/,
  },
  {
    name: "garbage in an established stream",
    connect: (identities) => inStream(identities, "raw-3", clientFrame(Buffer.from([0, 0xc1, 0xc1]))),
    code: "bad-message",
    response: /^goodbye bad-message/,
  },
  {
    name: "a message over the size limit in an established stream",
    connect: (identities) =>
      inStream(identities, "raw-4", clientFrame(Buffer.alloc(CLIENT_MESSAGE_LIMITS.maxFrameBytes + 1))),
    code: "message-too-big",
    response: /^goodbye message-too-big/,
  },
];
