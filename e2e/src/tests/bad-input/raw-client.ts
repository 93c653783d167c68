import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { decodeServerMessage, type ServerMessage, SYNC_PATH, SYNC_SUBPROTOCOL } from "@bulrush/proto";
import type { Identity } from "@bulrush/testkit";
import { SYNC_PORT } from "../../harness/lab/layout.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { FrameReader, OPCODE_BINARY } from "../../load/frame-reader.ts";

/** WebSocket text frame opcode (RFC 6455 section 5.2). */
const OPCODE_TEXT = 1;

export interface FrameOptions {
  readonly opcode?: number;
  /** Whether to mask the payload, as RFC 6455 requires of clients. Defaults to true. */
  readonly isMasked?: boolean;
  /** Payload length in bytes to declare in the frame header. Defaults to the actual length. */
  readonly length?: number;
}

/** Builds a client WebSocket frame (RFC 6455 section 5.2). The options can make the frame invalid. */
export function clientFrame(payload: Uint8Array, options: FrameOptions = {}): Buffer {
  const { opcode = OPCODE_BINARY, isMasked = true, length = payload.length } = options;
  const mask = isMasked ? randomBytes(4) : Buffer.alloc(0);
  const head = [0x80 | opcode, (isMasked ? 0x80 : 0) | (length < 126 ? length : length < 65_536 ? 126 : 127)];
  const size = Buffer.alloc(length < 126 ? 0 : length < 65_536 ? 2 : 8);
  if (size.length === 2) size.writeUInt16BE(length);
  if (size.length === 8) size.writeBigUInt64BE(BigInt(length));
  const body = isMasked ? payload.map((byte, i) => byte ^ (mask[i % 4] ?? 0)) : payload;
  return Buffer.concat([Buffer.from(head), size, mask, body]);
}

export const textFrame = (text: string): Buffer => clientFrame(Buffer.from(text), { opcode: OPCODE_TEXT });

export interface UpgradeOptions {
  readonly method?: string;
  readonly path?: string;
  readonly protocol?: string;
  readonly upgrade?: string;
  readonly extraHeaders?: string;
}

/** Builds the HTTP upgrade request of a sync client. The options can make the request invalid. */
export function upgradeRequest(options: UpgradeOptions = {}): string {
  const {
    method = "GET",
    path = SYNC_PATH,
    protocol = SYNC_SUBPROTOCOL,
    upgrade = "websocket",
    extraHeaders = "",
  } = options;
  return (
    `${method} ${path} HTTP/1.1\r\nHost: typha\r\nConnection: Upgrade\r\nUpgrade: ${upgrade}\r\n` +
    `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${randomBytes(16).toString("base64")}\r\n` +
    `Sec-WebSocket-Protocol: ${protocol}\r\n${extraHeaders}\r\n`
  );
}

/** Raw connection to the sync port that sends arbitrary bytes and records the response. */
export class RawClient {
  /** Local `address:port` of the connection, which Typha logs as the peer. */
  readonly name: string;
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  #received: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.name = `${socket.localAddress}:${socket.localPort}`;
    socket.on("data", (chunk) => (this.#received = Buffer.concat([this.#received, chunk])));
    socket.on("error", () => undefined);
    // `once` would reject if Typha resets the connection.
    this.closed = new Promise((resolve) => socket.once("close", () => resolve()));
  }

  static async plain(port: number = SYNC_PORT): Promise<RawClient> {
    const socket = connect({ host: FABRIC_ADDRESS, port });
    await once(socket, "connect");
    return new RawClient(socket);
  }

  /** Connects over TLS with an optional client certificate. Does not verify the server certificate. */
  static async tls(identity: Identity | undefined): Promise<RawClient> {
    const credentials = identity === undefined ? {} : { cert: identity.cert, key: identity.key };
    const socket = connectTls({ host: FABRIC_ADDRESS, port: SYNC_PORT, rejectUnauthorized: false, ...credentials });
    await once(socket, "secureConnect");
    return new RawClient(socket);
  }

  send(bytes: Buffer | string): void {
    this.#socket.write(bytes);
  }

  end(): void {
    this.#socket.end();
  }

  /** Sends the upgrade request and waits for the response headers. */
  async upgrade(request: string = upgradeRequest()): Promise<void> {
    this.send(request);
    while (!this.#received.includes("\r\n\r\n") && !this.#socket.closed) await this.#dataOrClose();
  }

  /** Waits for the snapshot and the status message that follows it. */
  async waitForSnapshot(): Promise<void> {
    while (!this.messages.some(({ type }) => type === "status") && !this.#socket.closed) await this.#dataOrClose();
  }

  #dataOrClose(): Promise<unknown> {
    return Promise.race([new Promise((resolve) => this.#socket.once("data", resolve)), this.closed]);
  }

  /** The status line of the HTTP response. */
  get statusLine(): string {
    return this.#received.toString("latin1").split("\r\n", 1)[0] ?? "";
  }

  /** The complete sync messages received since the WebSocket upgrade. */
  get messages(): readonly ServerMessage[] {
    const messages: ServerMessage[] = [];
    const [head = ""] = this.#received.toString("latin1").split("\r\n\r\n", 1);
    if (!head.startsWith("HTTP/1.1 101")) return messages;
    new FrameReader().push(this.#received.subarray(head.length + 4), (opcode, payload) => {
      if (opcode === OPCODE_BINARY) messages.push(decodeServerMessage(payload));
    });
    return messages;
  }
}
