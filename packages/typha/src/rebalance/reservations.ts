/**
 * Time for which a connection slot stays reserved for a client that another replica is shedding. A client that has not
 * connected by then is assumed to have gone elsewhere.
 */
const TTL_MS = 3000;
/**
 * Reservations are retained past expiry, so that a client with a slow handshake does not consume a newer reservation.
 */
const RETENTION_MS = 2 * TTL_MS;

interface Reservation {
  readonly atMs: number;
  readonly type: string | undefined;
}

/** A connected client stream that can consume a reservation. */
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

  /** Returns the number of outstanding reservations. `arrivals` must contain all connected streams. */
  count(nowMs: number, arrivals: Iterable<Arrival>): number {
    return this.#outstanding(nowMs, arrivals).length;
  }

  /** Returns the outstanding reservations by syncer type, omitting untyped reservations. */
  countTypes(nowMs: number, arrivals: Iterable<Arrival>): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { type } of this.#outstanding(nowMs, arrivals))
      if (type !== undefined) counts.set(type, (counts.get(type) ?? 0) + 1);
    return counts;
  }

  #outstanding(nowMs: number, arrivals: Iterable<Arrival>): readonly Reservation[] {
    // Drop reservations dated in the future. They predate a backward clock step and would last too long.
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

/** Returns the index of the oldest reservation valid for a stream, preferring its own syncer type, or -1 if none is. */
function findReservation({ connectedAtMs, type }: Arrival, reservations: readonly Reservation[]): number {
  const isOpen = ({ atMs }: Reservation): boolean => atMs <= connectedAtMs && connectedAtMs - atMs < TTL_MS;
  const typedIndex = reservations.findIndex((reservation) => reservation.type === type && isOpen(reservation));
  return typedIndex >= 0
    ? typedIndex
    : reservations.findIndex((reservation) => reservation.type === undefined && isOpen(reservation));
}
