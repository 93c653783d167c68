import { decodeServerMessage, encodeMessage, type ClientMessage, type ServerMessage } from "@bulrush/proto";
import { DEFAULT_SERVER_SETTINGS } from "../server/settings.ts";
import type { Violation, Transport, TransportHandlers } from "../server/transport.ts";

/**
 * An in-memory transport whose client side the test controls. While the client is not reading, a write stays in flight.
 */
export class FakeTransport implements Transport {
  readonly peer: string;
  /** Whether the client is reading. If true, each write completes in the next event loop iteration. */
  reading = true;
  /** Number of frames in each write. */
  readonly writes: number[] = [];
  #handlers: TransportHandlers | undefined = undefined;
  #pendingWrite: (() => void) | undefined = undefined;
  readonly #received: string[] = [];
  readonly messages: ServerMessage[] = [];
  /** The encoded messages that the client received, without their WebSocket headers. */
  readonly frames: Buffer[] = [];
  closed = false;

  constructor(peer: string) {
    this.peer = peer;
  }

  start(handlers: TransportHandlers): void {
    this.#handlers = handlers;
  }

  write(frames: readonly Buffer[], done: () => void): void {
    if (this.#pendingWrite !== undefined) throw new Error("A second write is in flight");
    if (this.closed) throw new Error("Write after close");
    this.writes.push(frames.length);
    this.#pendingWrite = () => {
      this.#receive(Buffer.concat(frames));
      done();
    };
    if (this.reading) setImmediate(() => this.#flush());
  }

  end(frame: Buffer, closeCode: number): void {
    if (this.#pendingWrite !== undefined) throw new Error("end() was called while a write is in flight");
    this.#receive(frame);
    this.#close(`close ${closeCode}`);
  }

  destroy(): void {
    this.#close("aborted");
  }

  // Client-side actions for tests.

  send(message: ClientMessage): void {
    this.sendBytes(encodeMessage(message));
  }

  sendBytes(bytes: Uint8Array, binary: boolean = true): void {
    this.#handlers?.onMessage(bytes, binary);
  }

  control(): void {
    this.#handlers?.onControl();
  }

  injectViolation(violation: Violation): void {
    const frame = this.#handlers?.onViolation(violation, "test");
    if (frame !== undefined) this.#receive(frame);
  }

  hangUp(): void {
    this.#close("hung up");
  }

  /** Completes the pending write and resumes reading. */
  read(): void {
    this.reading = true;
    this.#flush();
  }

  /** Returns one line of text per message or close event since the previous call. */
  takeReceived(): string[] {
    return this.#received.splice(0);
  }

  #flush(): void {
    const pendingWrite = this.#pendingWrite;
    this.#pendingWrite = undefined;
    if (!this.closed) pendingWrite?.();
  }

  #receive(bytes: Buffer): void {
    for (const frame of splitFrames(bytes)) {
      const message = decodeServerMessage(frame);
      this.frames.push(frame);
      this.messages.push(message);
      this.#received.push(formatReceived(message));
    }
  }

  #close(reason: string): void {
    if (this.closed) return;
    this.closed = true;
    this.#received.push(`[${reason}]`);
    this.#handlers?.onClose();
  }
}

/** Returns the payloads of concatenated unmasked WebSocket frames (RFC 6455 section 5.2). */
export function splitFrames(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let offset = 0; offset < bytes.length; ) {
    const shortLength = bytes.readUInt8(offset + 1);
    const header = shortLength < 126 ? 2 : shortLength === 126 ? 4 : 10;
    const length =
      shortLength < 126
        ? shortLength
        : shortLength === 126
          ? bytes.readUInt16BE(offset + 2)
          : Number(bytes.readBigUInt64BE(offset + 2));
    frames.push(bytes.subarray(offset + header, offset + header + length));
    offset += header + length;
  }
  return frames;
}

/** Formats a message as one line, omitting fields that vary between runs. */
function formatReceived(message: ServerMessage): string {
  switch (message.type) {
    case "welcome":
      return `welcome snapshot from ${message.sequence}, epoch ${message.epoch}, ${message.syncer}${message.staleSinceMs === undefined ? "" : `, stale since ${message.staleSinceMs}`}${
        message.pingIntervalMs === DEFAULT_SERVER_SETTINGS.pingIntervalMs
          ? ""
          : `, a ping each ${message.pingIntervalMs} ms`
      }`;
    case "snapshot":
      return `snapshot ${message.kvs.map((kv) => `${kv.path}=${String(kv.value)}`).join(" ")}`;
    case "snapshot-end":
      return `snapshot-end at ${message.sequence}, ${message.count} keys`;
    case "delta":
      return `delta to ${message.sequence}: ${message.kvs.map((kv) => `${kv.path}=${String(kv.value)}`).join(" ")}`;
    case "status":
      return `status ${message.status} at ${message.sequence}`;
    case "position":
      return `position ${message.position.kind} at ${message.position.revision.join("/")}`;
    case "ping":
      return message.staleSinceMs === undefined ? "ping" : `ping, stale since ${message.staleSinceMs}`;
    case "reject":
    case "goodbye":
      return `${message.type} ${message.code}: ${message.reason} (retry after ${message.retryAfterMs} ms${
        message.peers.length === 0 ? "" : `; or ${message.peers.join(" ")}`
      })`;
    default:
      return "?";
  }
}
