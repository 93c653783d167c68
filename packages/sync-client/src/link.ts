import type { Clock } from "@bulrush/base";
import type { ClientMessage, Delta, Ping, ServerMessage, SyncerType, Welcome } from "@bulrush/proto";
import { Connection } from "./connection.ts";
import type { SyncClientError } from "./errors.ts";
import type { ServerAddress } from "./server-address.ts";
import { Session, type SessionStream } from "./session.ts";
import type { TLSMaterial } from "./tls.ts";

export interface LinkOptions {
  readonly address: ServerAddress;
  readonly tls: TLSMaterial | undefined;
  readonly clock: Clock;
  readonly dialTimeoutMs: number;
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
  readonly stream: SessionStream;
  readonly syncer: SyncerType;
  readonly hostname: string;
  readonly info: string;
  readonly programVersion?: string | undefined;
  readonly clientId: string;
  /**
   * Called just before the hello message is sent. The client's state must then stay unchanged until the server replies.
   */
  onHello(): void;
  /** Validates the server's welcome before any state changes. Throws to reject the server. */
  validateWelcome(welcome: Welcome): void;
  /** Called once the client has accepted the server's welcome. */
  onWelcome(welcome: Welcome): void;
  onSnapshotEnd(): void;
  onDelta(delta: Delta): void;
  onPing(ping: Ping): void;
  onGoodbye(): void;
  /** Called after each message has been processed. */
  onReceived(message: ServerMessage): void;
  /** Called once when the connection fails, unless `close` was called. No callback follows it. */
  onLost(error: Error): void;
}

/** Combines a connection with its protocol session. The constructor dials but invokes no callback synchronously. */
export class Link {
  readonly address: ServerAddress;
  readonly #options: LinkOptions;
  readonly #connection: Connection;
  #goodbye: SyncClientError | undefined;
  #streamingSinceMs: number | undefined;
  #openSinceMs: number | undefined;

  constructor(options: LinkOptions) {
    const { address, clock } = options;
    this.address = address;
    this.#options = options;
    const session = new Session({
      ...options,
      send: (message) => connection.send(message),
      onBeforeWelcome: (welcome) => options.validateWelcome(welcome),
      onWelcome: (welcome) => {
        connection.expectPings(welcome.pingIntervalMs ?? 0);
        if (welcome.resume === "deltas") this.#streamingSinceMs = clock.monotonicMs();
        options.onWelcome(welcome);
      },
      onSnapshotEnd: () => {
        this.#streamingSinceMs = clock.monotonicMs();
        options.onSnapshotEnd();
      },
      onGoodbye: (error) => {
        this.#goodbye = error;
        options.onGoodbye();
      },
    });
    const connection = new Connection({
      ...options,
      onOpen: () => {
        this.#openSinceMs = clock.monotonicMs();
        options.onHello();
        session.start();
      },
      onMessage: (message) => {
        session.onMessage(message);
        options.onReceived(message);
      },
      // The server's goodbye message explains the disconnect better than the socket error that follows it.
      onLost: (error) => options.onLost(this.#goodbye ?? error),
    });
    this.#connection = connection;
  }

  /** The server's goodbye message as an error, if the server has sent a goodbye. */
  get goodbye(): SyncClientError | undefined {
    return this.#goodbye;
  }

  /** Returns the milliseconds since the streaming phase began, or undefined if it has not begun. */
  streamingForMs(): number | undefined {
    return this.#streamingSinceMs === undefined
      ? undefined
      : this.#options.clock.monotonicMs() - this.#streamingSinceMs;
  }

  connectedForMs(): number | undefined {
    return this.#openSinceMs === undefined ? undefined : this.#options.clock.monotonicMs() - this.#openSinceMs;
  }

  get isWriting(): boolean {
    return this.#connection.isWriting;
  }

  send(message: ClientMessage): void {
    this.#connection.send(message);
  }

  pause(): void {
    this.#connection.pause();
  }

  resume(): void {
    this.#connection.resume();
  }

  /** Stops processing this server's messages until `unsuspend`. */
  suspend(): void {
    this.#connection.suspend();
  }

  unsuspend(): void {
    this.#connection.unsuspend();
  }

  /** Closes the connection without calling `onLost`. */
  close(): void {
    this.#connection.close();
  }
}
