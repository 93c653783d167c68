import { once } from "node:events";
import type { OnReadOpts } from "node:net";
import { connect, type ConnectionOptions, createSecureContext, type TLSSocket } from "node:tls";
import { decodeServerMessage, encodeMessage, SYNC_PATH, SYNC_SUBPROTOCOL } from "@bulrush/proto";
import { clientTls, testHello } from "../src/testing/websocket-client.ts";

export interface LightClientHandlers {
  /** Receives each frame of at least 64 bytes and less than 16 KiB. The buffer is valid only during the call. */
  onFrame(frame: Buffer): void;
}

export interface LightClient {
  /** Returns the number of WebSocket bytes received, excluding TLS overhead. */
  readonly received: () => number;
  /** Resolves when the client has received the snapshot and the in-sync status. */
  readonly inSync: Promise<void>;
  close(): void;
}

/** Size threshold that separates ping and status frames from the larger delta frames. */
const SMALL_BYTES = 64;
/**
 * Size threshold for recognizing a frame as a snapshot chunk. The benchmark client counts chunks without parsing them.
 */
const LARGE_BYTES = 16 * 1024;
const EMPTY: Buffer = Buffer.alloc(0);

const credentials = clientTls("client-cn");
const secureContext = createSecureContext({ ca: credentials.ca, cert: credentials.cert, key: credentials.key });
/** Read buffer shared by all sockets. Sharing is safe because data is processed synchronously. */
const readBuffer = Buffer.alloc(64 * 1024);

/**
 * Exits the process when a client is disconnected, because the benchmark would otherwise wait for that client forever.
 */
function onLost(): void {
  process.stderr.write("A bench connection was lost\n");
  process.exit(1);
}

/** Opens a TLS connection to the benchmark server. The buffer passed to `onBytes` is valid only during the call. */
export function dialBench(port: number, onBytes: (bytes: Buffer) => void): TLSSocket {
  const options: ConnectionOptions & { readonly onread: OnReadOpts } = {
    port,
    host: "127.0.0.1",
    secureContext,
    checkServerIdentity: () => undefined,
    onread: {
      buffer: readBuffer,
      callback: (count, bytes) => {
        onBytes((bytes as Buffer).subarray(0, count));
        return true;
      },
    },
  };
  const socket = connect(options);
  socket.setNoDelay(true);
  socket.on("close", onLost);
  return socket;
}

/**
 * Connects a minimal WebSocket sync client, cheap enough to run 1,000 clients on one core. Resolves after the upgrade.
 */
export async function dialLight(port: number, name: string, handlers: LightClientHandlers): Promise<LightClient> {
  const ready = Promise.withResolvers<void>();
  const upgraded = Promise.withResolvers<void>();
  let received = 0;
  let head: Buffer | undefined = EMPTY;
  const socket = dialBench(port, (bytes) => {
    received += bytes.length;
    if (head === undefined) {
      reader.push(bytes);
      return;
    }
    head = Buffer.concat([head, bytes]);
    const end = head.indexOf("\r\n\r\n");
    if (end < 0) return;
    const rest = head.subarray(end + 4);
    head = undefined;
    upgraded.resolve();
    reader.push(rest);
  });
  const reader = new FrameReader((frame) => {
    if (frame.length >= SMALL_BYTES) handlers.onFrame(frame);
    else if (frame.includes("in-sync")) ready.resolve();
    else replyToPing(socket, frame);
  });
  await once(socket, "secureConnect");
  socket.write(
    `GET ${SYNC_PATH} HTTP/1.1\r\nHost: bench\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
      `Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n` +
      `Sec-WebSocket-Protocol: ${SYNC_SUBPROTOCOL}\r\n\r\n`,
  );
  await upgraded.promise;
  socket.write(maskedFrame(encodeMessage(testHello(name))));
  const close = (): void => {
    socket.off("close", onLost);
    socket.destroy();
  };
  return { received: () => received, inSync: ready.promise, close };
}

function replyToPing(socket: TLSSocket, frame: Buffer): void {
  const message = decodeServerMessage(frame);
  if (message.type === "ping")
    socket.write(maskedFrame(encodeMessage({ type: "pong", pingSentAtMs: message.sentAtMs })));
}

/** Builds a client WebSocket frame with an all-zero mask (RFC 6455 section 5.3). */
function maskedFrame(payload: Buffer): Buffer {
  return Buffer.concat([Buffer.from([0x82, 0x80 | payload.length, 0, 0, 0, 0]), payload]);
}

/** Splits a byte stream into WebSocket frames, skipping large frames without copying them. */
class FrameReader {
  readonly #onFrame: (frame: Buffer) => void;
  /** Buffered bytes of an incomplete frame. */
  #rest: Buffer = EMPTY;
  /** Bytes of a large frame that have yet to arrive and be skipped. */
  #skip = 0;

  constructor(onFrame: (frame: Buffer) => void) {
    this.#onFrame = onFrame;
  }

  push(bytes: Buffer): void {
    const skipped = Math.min(this.#skip, bytes.length);
    this.#skip -= skipped;
    if (skipped === bytes.length) return;
    const data = this.#rest.length > 0 ? Buffer.concat([this.#rest, bytes]) : bytes;
    let offset = skipped;
    for (;;) {
      const consumed = this.#readFrame(data, offset);
      if (consumed === 0) break;
      offset += consumed;
    }
    this.#rest = offset < data.length ? Buffer.from(data.subarray(offset)) : EMPTY;
  }

  /** Reads the frame at `offset`. Returns the number of bytes consumed, or 0 if more data is needed. */
  #readFrame(data: Buffer, offset: number): number {
    const remaining = data.length - offset;
    if (remaining < 2) return 0;
    const shortLength = data[offset + 1] as number;
    const header = shortLength < 126 ? 2 : shortLength === 126 ? 4 : 10;
    if (remaining < header) return 0;
    const length =
      shortLength < 126
        ? shortLength
        : shortLength === 126
          ? data.readUInt16BE(offset + 2)
          : Number(data.readBigUInt64BE(offset + 2));
    const frameBytes = header + length;
    if (length >= LARGE_BYTES) {
      this.#skip = Math.max(0, frameBytes - remaining);
      return Math.min(frameBytes, remaining);
    }
    if (remaining < frameBytes) return 0;
    this.#onFrame(data.subarray(offset + header, offset + frameBytes));
    return frameBytes;
  }
}
