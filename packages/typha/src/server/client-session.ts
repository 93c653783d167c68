import { hasCode, messageOf } from "@bulrush/base";
import {
  type ClientMessage,
  decodeClientMessage,
  frameMessage,
  type GoodbyeCode,
  type Hello,
  PROTOCOL_VERSION,
  ProtoError,
  type RejectCode,
  type SyncerType,
} from "@bulrush/proto";
import type { Logger } from "@bulrush/service";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import { ClientStream, type StreamContext } from "./client-stream.ts";
import { InboundMeter } from "./inbound-meter.ts";
import type { LimitedLog } from "./limited-log.ts";
import { openingFor, shouldWait } from "./opening.ts";
import type { Breach, Transport } from "./transport.ts";

/** After a last word, how long the connection may still take to close. */
const CLOSING_MS = 3000;
/** A client that is handed over is served for so long while it dials another server. */
const LEAVING_MS = 5000;
/** Its goodbye is said already. */
const NO_WORD: Buffer = Buffer.alloc(0);
/** RFC 6455 section 7.4.1: going away, policy violation. */
const CLOSE_GOING_AWAY = 1001;
const CLOSE_POLICY = 1008;

/** The retry hints of a reject or goodbye. */
export interface Advice {
  readonly retryAfterMs: number;
  /** Other servers to try, as host:port. */
  readonly peers: readonly string[];
}

/** The services that a session needs from its server. */
export interface SessionContext extends StreamContext {
  readonly logger: Logger;
  /** Rate-limited, for messages that peers can trigger. */
  readonly log: LimitedLog;
  readonly caches: ReadonlyMap<SyncerType, SnapshotCache>;
  /** Returns the reason to reject a valid hello, or undefined to admit the client. */
  admission(): { readonly code: RejectCode; readonly reason: string } | undefined;
  advice(code: RejectCode | GoodbyeCode): Advice;
  /** Whether this server has yet to read the datastore up to a client's revision. */
  isBehind(type: SyncerType, revision: number): boolean;
  onStreaming(session: ClientSession): void;
  onClosed(session: ClientSession): void;
}

/** Deadlines are monotonic. */
type State =
  | { readonly type: "hello"; readonly deadlineMs: number }
  | { readonly type: "waiting"; readonly deadlineMs: number; readonly hello: Hello; readonly cache: SnapshotCache }
  | { readonly type: "opening" }
  /** `leaveByMs` is set once the client has been handed over to another server. */
  | { readonly type: "streaming"; readonly leaveByMs?: number }
  /** `finish` sends the final frame when the write in flight has completed. */
  | { readonly type: "closing"; readonly deadlineMs: number; readonly finish?: () => void }
  | { readonly type: "closed" };

/** Goodbyes that are nobody's fault. */
const EXPECTED: ReadonlySet<GoodbyeCode> = new Set(["draining", "rebalancing", "stale", "superseded"]);

/** What a client that has had no welcome is told in place of a goodbye. */
const REJECT_FOR: Partial<Record<GoodbyeCode, RejectCode>> = {
  draining: "shutting-down",
  rebalancing: "too-many-connections",
  stale: "not-in-sync",
  "bad-message": "bad-message",
  "message-too-big": "message-too-big",
  "too-many-messages": "too-many-messages",
};

/**
 * One connection from the first byte of the websocket to its end.
 *
 * ```
 *  hello --admitted--> waiting --cache is current--> opening --welcome--> streaming
 *    |                    |                             |                     | goodbye
 *    +--------------------+---------- reject -----------+-----------------> closing --> closed
 * ```
 * Invariant: `stream` and `hello` are set once the client is admitted. Nothing is written after the final frame.
 */
export class ClientSession {
  readonly id: string;
  readonly transport: Transport;
  readonly connectedAtMs: number;
  readonly #context: SessionContext;
  readonly #inbound: InboundMeter;
  #state: State;
  #hello: Hello | undefined;
  #stream: ClientStream | undefined;

  constructor(context: SessionContext, transport: Transport, id: string, handshakeDeadlineMs: number) {
    this.#context = context;
    this.transport = transport;
    this.id = id;
    this.connectedAtMs = context.clock.nowMs();
    this.#state = { type: "hello", deadlineMs: handshakeDeadlineMs };
    this.#inbound = new InboundMeter(context.clock.monotonicMs());
  }

  get state(): State["type"] {
    return this.#state.type;
  }

  get hello(): Hello | undefined {
    return this.#hello;
  }

  get stream(): ClientStream | undefined {
    return this.#stream;
  }

  /** Continues after a publish: opens the stream if the client was waiting for the cache, or sends the new deltas. */
  pump(): void {
    const state = this.#state;
    if (state.type !== "waiting") this.#stream?.pump();
    else if (!shouldWait(state.hello, state.cache, (type, revision) => this.#context.isBehind(type, revision)))
      void this.#open(state.hello, state.cache);
  }

  /** Call once. From here on the session looks after itself, with `sweep` for its times. */
  start(): void {
    this.transport.start({
      onMessage: (bytes, binary) => this.#onMessage(bytes, binary),
      onControl: () => void this.#isTooMany(),
      onBreach: (breach, detail) => this.#onBreach(breach, detail),
      onClose: () => this.#onClose(),
    });
  }

  /** Refuses the client instead of a welcome. */
  reject(code: RejectCode, reason: string): void {
    if (!this.#isBeforeWelcome) return;
    this.#context.log.warn("Client rejected", { ...this.describe(), code, reason });
    this.#context.metrics.rejected(code);
    this.#end(this.#rejectFrame(code, reason), CLOSE_POLICY);
  }

  /**
   * Ends a stream with the reason; a session before its welcome is rejected. `peers`: where the client should go, best
   * first, as host:port. Default: what the server advises.
   */
  goodbye(code: GoodbyeCode, reason: string, peers?: readonly string[]): void {
    if (this.#isBeforeWelcome) {
      this.reject(REJECT_FOR[code] ?? "internal", reason);
      return;
    }
    if (this.state !== "streaming") return;
    const expected = EXPECTED.has(code);
    if (expected) this.#context.logger.info("Goodbye to client", { ...this.describe(), code, reason });
    else this.#context.log.warn("Goodbye to client", { ...this.describe(), code, reason });
    this.#context.metrics.goodbye(code);
    this.#end(this.#goodbyeFrame(code, reason, peers), expected ? CLOSE_GOING_AWAY : CLOSE_POLICY);
  }

  /**
   * Asks the client to go to one of these servers, best first, and serves it until it has gone, for 5 s at most: it need
   * not be without a server.
   */
  handOver(reason: string, peers: readonly string[]): void {
    if (this.state !== "streaming" || this.isLeaving) return;
    this.#context.logger.info("Handing a client over", { ...this.describe(), reason, peers });
    this.#context.metrics.goodbye("rebalancing");
    this.#state = { type: "streaming", leaveByMs: this.#context.clock.monotonicMs() + LEAVING_MS };
    this.#stream?.send(this.#goodbyeFrame("rebalancing", reason, peers));
  }

  /** It was asked to go elsewhere. */
  get isLeaving(): boolean {
    return this.#state.type === "streaming" && this.#state.leaveByMs !== undefined;
  }

  /** Cuts the connection without a word: for peers that do not read any more. */
  cut(reason: string): void {
    if (this.state === "closed") return;
    this.#context.logger.info("Connection cut", { ...this.describe(), reason });
    this.transport.destroy();
  }

  /** Does what has fallen due. `nowMs` is monotonic. */
  sweep(nowMs: number): void {
    const state = this.#state;
    switch (state.type) {
      case "hello":
        if (nowMs >= state.deadlineMs) this.reject("handshake-timeout", "No hello came in time");
        return;
      case "waiting":
        // The datastore revision can advance without a publish.
        this.pump();
        if (this.state === "waiting" && nowMs >= state.deadlineMs)
          this.reject(
            "not-in-sync",
            "This server has not read the datastore as far as you know it; keep what you have",
          );
        return;
      case "closing":
        if (nowMs >= state.deadlineMs) this.transport.destroy();
        return;
      case "streaming": {
        if (state.leaveByMs !== undefined && nowMs >= state.leaveByMs) {
          this.#end(NO_WORD, CLOSE_GOING_AWAY);
          return;
        }
        const verdict = this.#stream?.sweep(nowMs);
        if (verdict === undefined) return;
        if (verdict.cut) this.cut(verdict.reason);
        else this.goodbye(verdict.code, verdict.reason);
        return;
      }
      default:
    }
  }

  /** For the log: who this is. */
  describe(): Readonly<Record<string, unknown>> {
    const { hostname, syncer, info } = this.#hello ?? {};
    return {
      peer: this.transport.peer,
      connection: this.id,
      ...(hostname !== undefined && { hostname, syncer, info }),
    };
  }

  #onMessage(bytes: Uint8Array, binary: boolean): void {
    if (this.state === "closing" || this.state === "closed" || this.#isTooMany()) return;
    let message: ClientMessage;
    try {
      if (!binary) throw new ProtoError("PROTO_MALFORMED", "Messages are binary, this one is text");
      message = decodeClientMessage(bytes);
    } catch (error) {
      this.#onUndecodable(error);
      return;
    }
    if (this.state === "hello") this.#onHello(message);
    else this.#onStreamMessage(message);
  }

  /** Counts what comes. A client that sends too much is told so. */
  #isTooMany(): boolean {
    if (this.#inbound.take(this.#context.clock.monotonicMs())) return false;
    this.goodbye("too-many-messages", "Messages come faster than any client needs to send them");
    return true;
  }

  #onHello(message: ClientMessage): void {
    if (message.type !== "hello") {
      this.reject("bad-hello", `The first message is a ${message.type}, not a hello`);
      return;
    }
    this.#hello = message;
    const cache = this.#context.caches.get(message.syncer);
    // A newer client is offered our version in the welcome, and disconnects if it does not support it.
    if (message.version < PROTOCOL_VERSION) {
      const reason = `Protocol version ${message.version} is not supported; upgrade the client to version ${PROTOCOL_VERSION}`;
      this.reject("unsupported-version", reason);
    } else if (cache === undefined) this.reject("unknown-syncer", `No ${message.syncer} stream is served here`);
    else {
      const refusal = this.#context.admission();
      if (refusal !== undefined) this.reject(refusal.code, refusal.reason);
      else this.#admit(message, cache);
    }
  }

  #admit(hello: Hello, cache: SnapshotCache): void {
    const context = this.#context;
    const deadlineMs = context.clock.monotonicMs() + context.settings.inSyncWaitMs;
    this.#state = { type: "waiting", deadlineMs, hello, cache };
    this.#stream = new ClientStream(context, cache, this.transport, () => {
      if (this.#state.type === "closing") this.#state.finish?.();
    });
    context.onStreaming(this);
    context.logger.info("Client accepted", this.describe());
    this.pump();
  }

  async #open(hello: Hello, cache: SnapshotCache): Promise<void> {
    this.#state = { type: "opening" };
    try {
      const opening = await openingFor(hello, cache);
      if (this.state !== "opening") return;
      this.#state = { type: "streaming" };
      this.#stream?.begin(opening, this.id);
    } catch (error) {
      this.#context.logger.error("Failed to encode snapshot", { error, syncer: hello.syncer });
      this.goodbye("internal", "The server failed to encode a snapshot");
    }
  }

  get #isBeforeWelcome(): boolean {
    return this.state === "hello" || this.state === "waiting" || this.state === "opening";
  }

  #onStreamMessage(message: ClientMessage): void {
    if (this.#isBeforeWelcome) {
      this.reject("bad-message", `A ${message.type} came before the welcome`);
    } else if (message.type === "pong") {
      this.#stream?.onPong();
    } else {
      const problem = message.type === "hello" ? "A second hello came" : this.#stream?.onAck(message);
      if (problem !== undefined) this.goodbye("bad-message", problem);
    }
  }

  #onUndecodable(error: unknown): void {
    const reason = messageOf(error).slice(0, 500);
    const tooBig = hasCode(error, "PROTO_TOO_BIG");
    if (this.state === "streaming") this.goodbye(tooBig ? "message-too-big" : "bad-message", reason);
    else if (error instanceof ProtoError && error.data["field"] === "hello.syncer")
      this.reject("unknown-syncer", reason);
    else this.reject(tooBig ? "message-too-big" : "bad-message", reason);
  }

  #onBreach(breach: Breach, detail: string): Buffer | undefined {
    const context = this.#context;
    const streaming = this.state === "streaming";
    if (this.state === "closing" || this.state === "closed") return undefined;
    const reason = breach === "message-too-big" ? "A message is over its bound" : `Broken websocket frames: ${detail}`;
    context.log.warn(streaming ? "Goodbye to client" : "Client rejected", { ...this.describe(), code: breach, reason });
    if (streaming) context.metrics.goodbye(breach);
    else context.metrics.rejected(breach);
    const writing = this.#stream?.busy === true;
    this.#toClosing();
    // Behind a write in flight, a frame of ours would wait for a peer that misbehaves.
    if (writing) return undefined;
    return streaming ? this.#goodbyeFrame(breach, reason) : this.#rejectFrame(breach, reason);
  }

  #onClose(): void {
    if (this.state === "closed") return;
    const wasStreaming = this.#stream !== undefined;
    this.#stream?.stop();
    this.#state = { type: "closed" };
    if (wasStreaming) this.#context.logger.info("Client gone", this.describe());
    this.#context.onClosed(this);
  }

  #end(frame: Buffer, closeCode: number): void {
    const finish = (): void => this.transport.end(frame, closeCode);
    this.#toClosing(finish);
    if (this.#stream?.busy !== true) finish();
  }

  #toClosing(finish?: () => void): void {
    const deadlineMs = this.#context.clock.monotonicMs() + CLOSING_MS;
    this.#state = { type: "closing", deadlineMs, ...(finish && { finish }) };
    this.#stream?.stop();
  }

  #rejectFrame(code: RejectCode, reason: string): Buffer {
    return frameMessage({ type: "reject", code, reason, ...this.#context.advice(code) });
  }

  #goodbyeFrame(code: GoodbyeCode, reason: string, peers?: readonly string[]): Buffer {
    const advice = this.#context.advice(code);
    return frameMessage({ type: "goodbye", code, reason, ...advice, ...(peers !== undefined && { peers }) });
  }
}
