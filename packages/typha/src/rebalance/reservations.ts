/**
 * How long a connection slot stays reserved for a client that another Typha replica has redirected here. A client that
 * has not connected by then is assumed to have gone elsewhere.
 */
const TTL_MS = 3000;
/**
 * How long a reservation of a connection slot is remembered. This exceeds its TTL, so that a client with a slow
 * handshake does not consume another client's newer reservation.
 */
const RETENTION_MS = 2 * TTL_MS;

interface Reservation {
  readonly atMs: number;
  readonly type: string | undefined;
}

/** A connected client, which may take a connection slot that was reserved for rebalancing. */
interface Arrival {
  readonly clientId: string;
  readonly connectedAtMs: number;
  readonly type: string;
}

/**
 * Connection slots reserved for clients that other replicas are shedding. Without reservations, replicas that shed
 * concurrently would all count on the same free slot. Times are Unix milliseconds.
 *
 * Each stream consumes at most one reservation: the oldest match that was valid when it connected.
 *
 * Invariant: reservations are in chronological order. `#seen` has the already processed clients that connected after
 * the oldest reservation.
 */
export class Reservations {
  #reservations: readonly Reservation[] = [];
  #seen: ReadonlySet<string> = new Set();

  /** Reserves a connection slot for one syncer type, or for any type if `type` is undefined. */
  add(nowMs: number, type?: string): void {
    this.#reservations = [...this.#reservations, { atMs: nowMs, type }];
  }

  /**
   * Returns the connection slots still reserved for clients that other replicas are sending to this replica. `arrivals`
   * must contain all connected client streams.
   */
  outstanding(nowMs: number, arrivals: Iterable<Arrival>): readonly Reservation[] {
    // Drop connection slot reservations that are dated in the future. They were made before the clock was set back and
    // would last too long.
    const reservations = this.#reservations.filter(({ atMs }) => atMs <= nowMs && nowMs - atMs < RETENTION_MS);
    const [oldest] = reservations;
    const recentArrivals =
      oldest === undefined ? [] : [...arrivals].filter((stream) => stream.connectedAtMs >= oldest.atMs);
    for (const arrival of recentArrivals.toSorted((a, b) => a.connectedAtMs - b.connectedAtMs)) {
      if (this.#seen.has(arrival.clientId)) continue;
      const index = findReservation(arrival, reservations);
      if (index >= 0) reservations.splice(index, 1);
    }
    this.#reservations = reservations;
    this.#seen = new Set(recentArrivals.map(({ clientId }) => clientId));
    return reservations.filter(({ atMs }) => nowMs - atMs < TTL_MS);
  }
}

/**
 * Matches a newly connected client to a reservation for a redirected connection. Returns the index of the oldest
 * reservation that was valid when the client connected, preferring the client's syncer type, or -1 if there is none.
 */
function findReservation({ connectedAtMs, type }: Arrival, reservations: readonly Reservation[]): number {
  const isOpen = ({ atMs }: Reservation): boolean => atMs <= connectedAtMs && connectedAtMs - atMs < TTL_MS;
  const typedIndex = reservations.findIndex((reservation) => reservation.type === type && isOpen(reservation));
  return typedIndex >= 0
    ? typedIndex
    : reservations.findIndex((reservation) => reservation.type === undefined && isOpen(reservation));
}
