import type { ServerMessage } from "@bulrush/proto";
import { Connection, type ConnectionOptions } from "./connection.ts";
import type { SyncClientError } from "./errors.ts";
import type { ServerAddress } from "./server-address.ts";
import { Session, type SessionOptions } from "./session.ts";

export interface LinkOptions extends Omit<ConnectionOptions, "onOpen" | "onMessage">, Omit<SessionOptions, "send"> {
  /**
   * Called just before the hello message is sent. The client's state must then stay unchanged until the server replies.
   */
  onHello(): void;
  /** Called after each message has been processed. */
  onReceived(message: ServerMessage): void;
}

/** Combines a connection with its protocol session. The constructor dials but invokes no callback synchronously. */
export class Link {
  readonly address: ServerAddress;
  readonly connection: Connection;
  readonly session: Session;
  readonly #options: LinkOptions;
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
      onWelcome: (welcome) => {
        connection.expectPings(welcome.pingIntervalMs);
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
    this.connection = connection;
    this.session = session;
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
}
