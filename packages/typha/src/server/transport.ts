import type { CertificateExpiry } from "./client-identity.ts";

/** A protocol violation at the WebSocket layer, detected before a sync message could be decoded. */
export type Violation = "message-too-big" | "bad-message";

/** Callbacks through which a transport delivers events to its session. Calls never overlap. */
export interface TransportHandlers {
  /** Receives one complete message. `bytes` is valid only during the call. */
  onMessage(bytes: Uint8Array, binary: boolean): void;
  /** Called for each WebSocket ping. The transport sends the pong. */
  onControl(): void;
  /** Called on a WebSocket protocol violation. The returned frame, if any, is sent before the connection closes. */
  onViolation(violation: Violation, detail: string): Buffer | undefined;
  /** Called once when the connection has closed. No other callback follows. */
  onClose(): void;
}

/**
 * An upgraded client connection that sends complete frames and receives complete messages.
 *
 * The session must call `start` once and immediately, have at most one `write` in flight, and not write after `end`.
 * The transport preserves order and invokes no handler before `start` has returned.
 */
export interface Transport {
  /** Remote address for logs and the admin API, such as "10.0.0.7:41234". */
  readonly peer: string;
  /** The client's authenticated node name, or undefined if node identity verification is disabled. */
  readonly node?: string | undefined;
  /** True if the client has a token of the manager's ServiceAccount. */
  readonly isManager?: boolean | undefined;
  /** The client's certificate, or undefined without TLS. */
  readonly certificate?: CertificateExpiry | undefined;
  start(handlers: TransportHandlers): void;
  /** Writes WebSocket frames in one batch. Calls `done` asynchronously once the kernel has accepted all bytes. */
  write(frames: readonly Buffer[], done: () => void): void;
  /** Sends a WebSocket ping, which keeps a client that waits for its welcome from timing out. */
  ping?(): void;
  /**
   * Sends a final frame and closes gracefully. Destroys the connection if the peer does not complete the close in time.
   */
  end(frame: Buffer, closeCode: number): void;
  /** Closes the connection immediately. */
  destroy(): void;
}
