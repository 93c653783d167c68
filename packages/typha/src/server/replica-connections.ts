import type { Socket } from "node:net";
import type { Clock } from "@bulrush/base";

/**
 * Connections kept open for all other replicas together. Beyond this number, a connection serves one request. Each
 * replica keeps at most two idle connections.
 */
export const MAX_REPLICA_CONNECTIONS = 256;
/** Certificates are checked only in a handshake, so this bounds the use of one that has expired. */
export const REPLICA_CONNECTION_LIFETIME_MS = 600_000;

/**
 * The connections that other replicas keep open between their polls, because a TLS handshake costs several times as
 * much as a poll. Any of them may be closed at any time: `fetchReplica` then repeats its request on a new one.
 */
export class ReplicaConnections {
  readonly #clock: Clock;
  readonly #sockets = new Set<Socket>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Takes over the deadline of an authenticated replica's connection. Returns false if there is no room for it. */
  add(socket: Socket): boolean {
    if (this.#sockets.size >= MAX_REPLICA_CONNECTIONS) return false;
    this.#sockets.add(socket);
    const cancelTimer = this.#clock.after(REPLICA_CONNECTION_LIFETIME_MS, () => socket.destroy());
    socket.once("close", () => {
      cancelTimer();
      this.#sockets.delete(socket);
    });
    return true;
  }

  closeAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
