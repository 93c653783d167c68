import { connect as connectTCP, isIP, type Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import { explainCertificateError } from "@bulrush/base/tls";
import {
  type ClientMessage,
  decodeServerMessage,
  encodeMessage,
  parseResourceVersion,
  POD_REVISION_HEADER,
  ProtoError,
  SERVER_MESSAGE_LIMITS,
  type ServerMessage,
  SYNC_PATH,
  SYNC_SUBPROTOCOL,
} from "@bulrush/proto";
import { WebSocket } from "ws";
import { calicoTyphaError, isCalicoTypha } from "./calico-typha.ts";
import { SyncClientError } from "./errors.ts";
import { formatServerAddress, type ServerAddress } from "./server-address.ts";
import type { TLSMaterial } from "./tls.ts";
import { dialError, isHangUp, tlsOptions } from "./tls-check.ts";

export interface ConnectionOptions {
  readonly address: ServerAddress;
  readonly tls: TLSMaterial | undefined;
  readonly clock: Clock;
  /** The timeout for the TCP connection. */
  readonly dialTimeoutMs: number;
  /** The maximum time between received messages. `expectPings` can extend it. */
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
  /** Receives the value of `POD_REVISION_HEADER`, or 0 without one. Throwing a SyncClientError fails the connection. */
  onOpen(podRevision: bigint): void;
  /** Handles a message. Throwing a SyncClientError or ProtoError fails the connection. */
  onMessage(message: ServerMessage): void;
  /** Called once when the connection fails. No callback follows it. */
  onLost(error: Error): void;
}

/** WebSocket close codes (RFC 6455 section 7.4.1). */
const CLOSE_PROTOCOL_ERROR = 1002;
const CLOSE_GOING_AWAY = 1001;
/**
 * The timeout for TLS and the upgrade. In a reconnect storm, a connection waits silently in the server's listen queue,
 * and a new one would start at the back. `DialRace` tries other servers meanwhile.
 */
const UPGRADE_TIMEOUT_MS = 180_000;
/** Minimum read timeout, in ping intervals. It keeps a single late ping from causing a disconnect. */
const PINGS_MISSED = 3;
/**
 * Upper limit on the ping interval announced by a server. The read timeout grows with that interval, so it must be
 * bounded.
 */
const MAX_PING_INTERVAL_MS = 600_000;

/**
 * A WebSocket connection to a server, with dial, read and write timeouts. Only the first failure is reported, and no
 * callback runs after it.
 *
 * Invariant: at most one read timer runs, and none while the connection is paused or suspended.
 */
export class ServerConnection {
  readonly #options: ConnectionOptions;
  readonly #serverAddress: string;
  readonly #socket: WebSocket | undefined;
  #isLost = false;
  #isPaused = false;
  #isSuspended = false;
  /** Messages that arrived while the connection was suspended. The list stays short because the socket is paused. */
  readonly #deferredMessages: { readonly data: Buffer; readonly isBinary: boolean }[] = [];
  #isSecured = false;
  /** The connection that identifies a server that closed the first one without a response. */
  #probe: Socket | undefined;
  #cancelDial: CancelTimer | undefined;
  #cancelRead: CancelTimer | undefined;
  readonly #cancelWrites = new Set<CancelTimer>();
  #lastDataMs: number;
  #readTimeoutMs: number;

  /** Starts dialing immediately. Never invokes a callback synchronously. */
  constructor(options: ConnectionOptions) {
    const { tls } = options;
    this.#options = options;
    this.#serverAddress = formatServerAddress(options.address);
    this.#lastDataMs = options.clock.monotonicMs();
    this.#readTimeoutMs = options.readTimeoutMs;
    this.#armDial(options.dialTimeoutMs);
    try {
      this.#socket = new WebSocket(
        `${tls === undefined ? "ws" : "wss"}://${this.#serverAddress}${SYNC_PATH}`,
        [SYNC_SUBPROTOCOL],
        {
          createConnection: () => this.#connect(),
          headers: tls?.token === undefined ? {} : { authorization: `Bearer ${tls.token}` },
          perMessageDeflate: false,
          maxPayload: SERVER_MESSAGE_LIMITS.maxFrameBytes,
          followRedirects: false,
        },
      );
    } catch (cause) {
      queueMicrotask(() => this.#fail(dialError(cause, this.#serverAddress, false)));
      return;
    }
    this.#listen(this.#socket);
  }

  send(message: ClientMessage): void {
    const socket = this.#socket;
    if (this.#isLost || socket?.readyState !== WebSocket.OPEN) return;
    const { clock, writeTimeoutMs } = this.#options;
    const cancel = clock.after(writeTimeoutMs, () => this.#timeOut("write", writeTimeoutMs));
    this.#cancelWrites.add(cancel);
    socket.send(encodeMessage(message), () => {
      cancel();
      this.#cancelWrites.delete(cancel);
    });
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Whether a message is still waiting for the socket. */
  get isWriting(): boolean {
    return this.#cancelWrites.size > 0;
  }

  #connect(): Socket {
    const { address, tls, dialTimeoutMs } = this.#options;
    const socket = tls === undefined ? connectTCP(address.port, address.host) : this.#connectTLS(tls);
    return socket.once("connect", () => {
      if (this.#isLost) return;
      this.#armDial(UPGRADE_TIMEOUT_MS);
      // The kernel of a busy server still answers keepalive probes, so they detect only a host that is gone.
      socket.setKeepAlive(true, dialTimeoutMs);
    });
  }

  #armDial(timeoutMs: number): void {
    this.#cancelDial?.();
    this.#cancelDial = this.#options.clock.after(timeoutMs, () => this.#timeOut("dial", timeoutMs));
  }

  /**
   * Opens the TLS socket and records handshake completion, to distinguish a rejected certificate from a network error.
   */
  #connectTLS(material: TLSMaterial): TLSSocket {
    const { host, port } = this.#options.address;
    const socket = connect({ ...tlsOptions(material), host, port, servername: isIP(host) === 0 ? host : "" });
    explainCertificateError(socket);
    return socket.once("secureConnect", () => {
      this.#isSecured = true;
    });
  }

  /**
   * Stops reading from the socket until `resume`. Messages that were already read are still delivered. No pongs are
   * sent while paused, so the server can time out the connection.
   */
  pause(): void {
    this.#isPaused = true;
    this.#stopReading();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#resumeReading();
  }

  /**
   * Stops reading from the server until `unsuspend`. Unlike `pause`, also holds back messages that were already read.
   */
  suspend(): void {
    this.#isSuspended = true;
    this.#stopReading();
  }

  unsuspend(): void {
    if (!this.#isSuspended) return;
    this.#isSuspended = false;
    for (const { data, isBinary } of this.#deferredMessages.splice(0)) if (!this.#isLost) this.#receive(data, isBinary);
    this.#resumeReading();
  }

  /** Extends the read timeout if necessary to cover three of the server's ping intervals. */
  expectPings(intervalMs: number): void {
    // The running timer rechecks the timeout when it fires, so it does not need to be restarted.
    this.#readTimeoutMs = Math.max(
      this.#options.readTimeoutMs,
      PINGS_MISSED * Math.min(intervalMs, MAX_PING_INTERVAL_MS),
    );
  }

  /** Closes the connection without calling `onLost`. */
  close(): void {
    if (this.#isLost) return;
    this.#finish();
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.close(1000);
    this.#socket?.terminate();
  }

  #stopReading(): void {
    if (this.#isLost) return;
    this.#cancelRead?.();
    this.#cancelRead = undefined;
    this.#socket?.pause();
  }

  #resumeReading(): void {
    if (this.#isLost || this.#isPaused || this.#isSuspended) return;
    this.#lastDataMs = this.#options.clock.monotonicMs();
    this.#armRead();
    this.#socket?.resume();
  }

  #listen(socket: WebSocket): void {
    let podRevision = 0n;
    socket.on("open", () => {
      if (this.#isLost) return;
      this.#cancelDial?.();
      this.#cancelDial = undefined;
      this.#lastDataMs = this.#options.clock.monotonicMs();
      this.#armRead();
      try {
        this.#options.onOpen(podRevision);
      } catch (error) {
        if (!(error instanceof SyncClientError)) throw error;
        this.#fail(error);
      }
    });
    socket.on("message", (data, isBinary) => {
      if (this.#isLost) return;
      if (this.#isSuspended) this.#deferredMessages.push({ data: data as Buffer, isBinary });
      else this.#receive(data as Buffer, isBinary);
    });
    // Any bytes are progress: a part of a large message, or the ping of a busy server that has queued our snapshot.
    socket.on("upgrade", (response) => {
      podRevision = parseResourceVersion(String(response.headers[POD_REVISION_HEADER]));
      // From here on, the read timeout decides when the server is gone.
      response.socket.setKeepAlive(false);
      // A listener starts the flow of data, so it must not precede that of the ws library.
      socket.prependOnceListener("open", () => {
        response.socket.on("data", () => {
          this.#lastDataMs = this.#options.clock.monotonicMs();
        });
      });
    });
    // The ws library emits both dial errors and later errors as "error", followed by "close".
    socket.on("error", (cause) => {
      if (this.#isLost || this.#probe !== undefined) return;
      const error = this.#socketError(cause);
      if (this.#cancelDial !== undefined && isHangUp(cause)) void this.#identifyServer(error);
      else this.#fail(error);
    });
    socket.on("close", (code, reason) => {
      if (this.#probe !== undefined) return;
      const detail = reason.length === 0 ? `code ${code}` : `code ${code}, ${reason.toString("utf8")}`;
      this.#fail(
        new SyncClientError("SYNC_CLIENT_CLOSED", `Server ${this.#serverAddress} closed the connection, ${detail}`),
      );
    });
  }

  /** Fails the connection with `error`, unless the server turns out to be Calico's Typha. */
  async #identifyServer(error: SyncClientError): Promise<void> {
    const { address, tls, clock } = this.#options;
    this.#cancelDial?.();
    // A server that hangs up during the TLS handshake may not use TLS, which is Calico's default.
    this.#probe = tls !== undefined && this.#isSecured ? this.#connectTLS(tls) : connectTCP(address.port, address.host);
    this.#fail((await isCalicoTypha(this.#probe, clock)) ? calicoTyphaError(this.#serverAddress) : error);
  }

  #socketError(cause: Error): SyncClientError {
    if (this.#cancelDial !== undefined) return dialError(cause, this.#serverAddress, this.#isSecured);
    // WS_ERR_* codes mean that ws rejected a frame as oversized or invalid under RFC 6455.
    if ("code" in cause && String(cause.code).startsWith("WS_ERR_")) return protocolError(this.#serverAddress, cause);
    return new SyncClientError(
      "SYNC_CLIENT_CLOSED",
      `Connection to ${this.#serverAddress} failed: ${messageOf(cause)}`,
      {
        cause,
      },
    );
  }

  #receive(data: Buffer, isBinary: boolean): void {
    this.#lastDataMs = this.#options.clock.monotonicMs();
    try {
      if (!isBinary) throw new SyncClientError("SYNC_CLIENT_PROTOCOL", "Server sent a text message, expected binary");
      this.#options.onMessage(decodeServerMessage(data));
    } catch (error) {
      if (error instanceof SyncClientError) this.#fail(error);
      else if (error instanceof ProtoError) this.#fail(protocolError(this.#serverAddress, error));
      else throw error;
    }
  }

  /** Checks the idle time and reschedules itself, which avoids resetting a timer for every message. */
  #armRead(): void {
    const { clock } = this.#options;
    const dueMs = this.#lastDataMs + this.#readTimeoutMs;
    this.#cancelRead?.();
    this.#cancelRead = clock.after(Math.max(0, dueMs - clock.monotonicMs()), () => {
      // If the deadline has moved, wait again even if it has passed too. This process may have stalled since it last read.
      if (this.#lastDataMs + this.#readTimeoutMs > dueMs) this.#armRead();
      else this.#timeOut("read", this.#readTimeoutMs);
    });
  }

  #timeOut(phase: "dial" | "read" | "write", limitMs: number): void {
    const symptom = { dial: "did not respond", read: "was silent", write: "accepted no data" }[phase];
    this.#fail(
      new SyncClientError("SYNC_CLIENT_TIMEOUT", `Server ${this.#serverAddress} ${symptom} for ${limitMs} ms`, {
        data: { phase, limitMs },
      }),
    );
  }

  #fail(error: Error): void {
    if (this.#isLost) return;
    this.#finish();
    const socket = this.#socket;
    if (socket?.readyState === WebSocket.OPEN && error instanceof SyncClientError)
      socket.close(error.code === "SYNC_CLIENT_PROTOCOL" ? CLOSE_PROTOCOL_ERROR : CLOSE_GOING_AWAY, error.code);
    socket?.terminate();
    this.#options.onLost(error);
  }

  #finish(): void {
    this.#isLost = true;
    this.#probe?.destroy();
    this.#cancelDial?.();
    this.#cancelRead?.();
    for (const cancel of this.#cancelWrites) cancel();
    this.#cancelWrites.clear();
  }
}

function protocolError(serverAddress: string, cause: Error): SyncClientError {
  return new SyncClientError("SYNC_CLIENT_PROTOCOL", `Bad message from ${serverAddress}: ${cause.message}`, { cause });
}
