import type { Socket } from "node:net";
import { encodeMessage, PROTOCOL_VERSION, type ServerMessage, type SyncerType } from "@bulrush/proto";
import type { ServerAddress } from "@bulrush/sync-client";
import { type Dialer, upgradeRequest } from "./dialer.ts";
import type { FrameDecoder } from "./frame-decoder.ts";
import { FrameReader, maskedFrame, OPCODE_BINARY, OPCODE_PING } from "./frame-reader.ts";
import type { BadBehavior } from "./load-plan.ts";
import type { LoadRecord } from "./load-record.ts";

const RECONNECT_DELAY_MS = 1000;
/**
 * Handshake stages at which a misbehaving client sends garbage or stalls. Successive connections cycle through them.
 */
const STAGES = ["tcp", "tls", "upgrade", "hello"] as const;
type Stage = (typeof STAGES)[number];
/** Number of pings that a flooding client sends per tick. */
const FLOOD_PINGS = 1000;
/** A truncated TLS ClientHello record (RFC 8446 section 5.1). */
const HALF_CLIENT_HELLO = Buffer.from("16030100f8010000f40303", "hex");

export interface BadClientOptions {
  readonly behavior: BadBehavior;
  readonly name: string;
  readonly server: ServerAddress;
  readonly dialer: Dialer;
  readonly decoder: FrameDecoder;
  readonly syncer: SyncerType;
  readonly record: LoadRecord;
  readonly random: () => number;
  readonly slowBytesPerSecond: number;
}

/** A sync client that misbehaves on purpose. When disconnected, it records the reason and reconnects. */
export class BadClient {
  readonly #options: BadClientOptions;
  #socket: Socket | undefined;
  #dialAtMs = 0;
  #dialCount = 0;
  #lastReadMs = 0;
  /** The server's reject or goodbye code, HTTP status or socket error that ended the connection. */
  #disconnectReason: string | undefined;

  constructor(options: BadClientOptions) {
    this.#options = options;
  }

  /** Sends, reads or reconnects as needed. Call several times per second. Returns true if it opened a connection. */
  tick(nowMs: number, mayDial: boolean): boolean {
    const socket = this.#socket;
    if (socket !== undefined) {
      if (this.#options.behavior === "slow-reader") this.#readSlowly(socket, nowMs);
      if (this.#options.behavior === "flood" && !socket.writableNeedDrain) this.#flood(socket);
      return false;
    }
    if (!mayDial || nowMs < this.#dialAtMs) return false;
    this.#dial(nowMs);
    return true;
  }

  stop(): void {
    this.#dialAtMs = Number.POSITIVE_INFINITY;
    const socket = this.#socket;
    this.#socket = undefined;
    socket?.destroy();
  }

  #dial(nowMs: number): void {
    const { behavior, dialer, server } = this.#options;
    const stage = STAGES[this.#dialCount++ % STAGES.length] as Stage;
    const breaksHandshake = behavior === "garbage" || behavior === "half-open";
    this.#disconnectReason = undefined;
    this.#lastReadMs = nowMs;
    const socket: Socket =
      breaksHandshake && stage === "tcp" && dialer.isSecure
        ? dialer.dialPlain(server, () => this.#breakHandshake(socket, stage))
        : dialer.dial(server, () => this.#onConnect(socket, stage));
    this.#socket = socket;
    socket.on("error", (error) => {
      if (this.#disconnectReason === undefined)
        this.#disconnectReason = "code" in error ? String(error.code) : error.message;
    });
    socket.on("close", () => this.#onClose(socket));
  }

  #onConnect(socket: Socket, stage: Stage): void {
    const { behavior, server } = this.#options;
    const breaksHandshake = behavior === "garbage" || behavior === "half-open";
    if (breaksHandshake && (stage === "tcp" || stage === "tls")) {
      this.#breakHandshake(socket, stage);
      return;
    }
    socket.write(upgradeRequest(server));
    if (behavior === "black-hole") {
      // Stop reading after the hello, so that the server's writes stall once the socket buffers are full.
      this.#sendHello(socket);
      socket.pause();
      return;
    }
    if (stage !== "upgrade" || !breaksHandshake) this.#sendHello(socket);
    if (breaksHandshake) this.#breakHandshake(socket, stage);
    if (behavior === "slow-reader") socket.on("readable", () => {});
    else this.#listen(socket);
  }

  #breakHandshake(socket: Socket, stage: Stage): void {
    const { behavior } = this.#options;
    if (stage === "tcp" || stage === "tls") socket.resume();
    if (behavior === "garbage") {
      const bytes = Buffer.from(Array.from({ length: 4000 }, () => Math.floor(this.#options.random() * 256)));
      socket.write(stage === "hello" ? maskedFrame(bytes) : bytes);
    } else if (stage === "tcp") socket.write(HALF_CLIENT_HELLO);
    else if (stage === "tls") socket.write("GET /v1/sync HT");
    // In the upgrade and hello stages, send half of a WebSocket frame.
    else socket.write(maskedFrame(Buffer.alloc(200)).subarray(0, 100));
  }

  #sendHello(socket: Socket): void {
    const { name, syncer } = this.#options;
    const hello = {
      type: "hello",
      version: PROTOCOL_VERSION,
      hostname: name,
      syncer,
      info: "bad",
      clientId: name,
    } as const;
    socket.write(maskedFrame(encodeMessage(hello)));
  }

  #flood(socket: Socket): void {
    const ping = maskedFrame(Buffer.from("flood"), OPCODE_PING);
    socket.write(Buffer.concat(Array.from({ length: FLOOD_PINGS }, () => ping)));
  }

  /** Reads the socket at full speed to answer pings and capture the disconnect reason. */
  #listen(socket: Socket): void {
    const onData = this.#createReader(socket);
    socket.on("data", (chunk) => onData(chunk));
  }

  #readSlowly(socket: Socket, nowMs: number): void {
    const budget = ((nowMs - this.#lastReadMs) / 1000) * this.#options.slowBytesPerSecond;
    const chunk = socket.read(Math.min(Math.floor(budget), socket.readableLength)) as Buffer | null;
    if (chunk === null || chunk.length === 0) return;
    this.#lastReadMs = nowMs;
    this.#slowReader ??= this.#createReader(socket);
    this.#slowReader(chunk);
  }

  #slowReader: ((chunk: Buffer) => void) | undefined;

  /** Returns a data handler that parses the upgrade response, answers pings and records the disconnect reason. */
  #createReader(socket: Socket): (chunk: Buffer) => void {
    const frames = new FrameReader();
    let head: Buffer | undefined = Buffer.alloc(0);
    return (chunk) => {
      let rest = chunk;
      if (head !== undefined) {
        head = Buffer.concat([head, chunk]);
        const end = head.indexOf("\r\n\r\n");
        if (end < 0) return;
        if (!head.includes("HTTP/1.1 101")) this.#disconnectReason = head.toString("latin1", 0, 12).replace("/1.1", "");
        rest = head.subarray(end + 4);
        head = undefined;
      }
      try {
        frames.push(rest, (opcode, frame) => {
          if (opcode === OPCODE_BINARY) this.#onMessage(socket, this.#options.decoder.decode(frame));
        });
      } catch {
        // Ignore malformed frames, which carry no disconnect reason.
      }
    };
  }

  #onMessage(socket: Socket, message: ServerMessage): void {
    if (message.type === "ping")
      socket.write(maskedFrame(encodeMessage({ type: "pong", pingSentAtMs: message.sentAtMs })));
    if (message.type === "reject" || message.type === "goodbye")
      this.#disconnectReason = `${message.type} ${message.code}`;
  }

  #onClose(socket: Socket): void {
    if (this.#socket !== socket) return;
    const { behavior, record } = this.#options;
    this.#socket = undefined;
    this.#slowReader = undefined;
    this.#dialAtMs = Date.now() + RECONNECT_DELAY_MS;
    record.countBadDisconnect(behavior, this.#disconnectReason ?? "closed");
  }
}
