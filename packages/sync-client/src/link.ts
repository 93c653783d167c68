import type { ServerMessage } from "@bulrush/proto";
import { ServerConnection, type ConnectionOptions } from "./connection.ts";
import type { SyncClientError } from "./errors.ts";
import type { ServerAddress } from "./server-address.ts";
import { Session, type SessionOptions } from "./session.ts";

/** How long a stream must last to reset the reconnect backoff. */
const STABLE_AFTER_MS = 10_000;

export interface LinkOptions extends Omit<ConnectionOptions, "onOpen" | "onMessage">, Omit<SessionOptions, "send"> {
  /**
   * Called just before the hello message is sent. The client's state must then stay unchanged until the server replies.
   * Throw a SyncClientError to reject the server.
   */
  onHello(podRevision: bigint): void;
  /** Called after each message has been processed. */
  onReceived(message: ServerMessage): void;
}

/** Combines a connection with its protocol session. The constructor dials but invokes no callback synchronously. */
export class ServerLink {
  readonly address: ServerAddress;
  readonly connection: ServerConnection;
  readonly session: Session;
  readonly #options: LinkOptions;
  #goodbye: SyncClientError | undefined;
  #streamingSinceMs: number | undefined;
  #openSinceMs: number | undefined;

  constructor(options: LinkOptions) {
    const { address, clock } = options;
    this.address = address;
    this.#options = options;
    this.session = new Session({
      ...options,
      send: (message) => this.connection.send(message),
      onWelcome: (welcome) => {
        this.connection.expectPings(welcome.pingIntervalMs);
        options.onWelcome(welcome);
      },
      onSnapshotEnd: () => {
        this.#streamingSinceMs = clock.monotonicMs();
        options.onSnapshotEnd();
      },
      onGoodbye: (error) => {
        this.#goodbye = error;
        options.onGoodbye(error);
      },
    });
    this.connection = new ServerConnection({
      ...options,
      onOpen: (podRevision) => {
        this.#openSinceMs = clock.monotonicMs();
        options.onHello(podRevision);
        this.session.start();
      },
      onMessage: (message) => {
        this.session.onMessage(message);
        options.onReceived(message);
      },
      // The server's goodbye message explains the disconnect better than the socket error that follows it.
      onLost: (error) => options.onLost(this.#goodbye ?? error),
    });
  }

  /** The server's goodbye message as an error, if the server has sent a goodbye. */
  get goodbye(): SyncClientError | undefined {
    return this.#goodbye;
  }

  /** Returns whether the streaming phase has lasted long enough to reset the reconnect backoff. */
  isStable(): boolean {
    return this.#options.clock.monotonicMs() - (this.#streamingSinceMs ?? Infinity) >= STABLE_AFTER_MS;
  }

  connectedForMs(): number | undefined {
    return this.#openSinceMs === undefined ? undefined : this.#options.clock.monotonicMs() - this.#openSinceMs;
  }
}
