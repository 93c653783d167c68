import { compareStrings } from "@bulrush/base";
import type { FleetClientsView } from "@bulrush/proto/admin";

/** A client and the Typha that serves it. */
export type FleetClient = FleetClientsView["clients"][number];

/** The columns by which the client table can be sorted. */
export type ClientOrder = "node" | "typha" | "stream" | "version" | "behind" | "lag" | "connected" | "bytes";

export interface ClientQuery {
  /** A case-insensitive substring of the client's node name, address, Typha, program or version. */
  readonly search: string;
  /** The syncer type to show, or undefined for all streams. */
  readonly stream: string | undefined;
  readonly order: ClientOrder;
  readonly isDescending: boolean;
}

/**
 * Returns how many sequence numbers a client has yet to apply. Before its first ack, counts unsent sequence numbers.
 */
export function sequenceLag({ serverSequence, sentSequence, appliedSequence }: FleetClient): number {
  return Math.max(0, serverSequence - (appliedSequence ?? sentSequence));
}

const VERSION_ORDER = new Intl.Collator("en", { numeric: true });

const COMPARE: Readonly<Record<ClientOrder, (a: FleetClient, b: FleetClient) => number>> = {
  node: (a, b) => compareStrings(a.hostname, b.hostname),
  typha: (a, b) => compareStrings(a.typha, b.typha),
  stream: (a, b) => compareStrings(a.syncer, b.syncer),
  version: (a, b) => VERSION_ORDER.compare(a.version ?? "", b.version ?? ""),
  behind: (a, b) => sequenceLag(a) - sequenceLag(b),
  lag: (a, b) => a.lagMs - b.lagMs,
  connected: (a, b) => compareStrings(a.connectedAt, b.connectedAt),
  bytes: (a, b) => a.bytesSent - b.bytesSent,
};

/** Filters and sorts clients. Ties are broken by node name and then by stream. */
export function selectClients(clients: readonly FleetClient[], query: ClientQuery): readonly FleetClient[] {
  const { stream, order, isDescending } = query;
  const search = query.search.trim().toLowerCase();
  const matches = clients.filter(
    (client) =>
      (stream === undefined || client.syncer === stream) &&
      (search === "" ||
        [client.hostname, client.peer, client.typha, client.info, client.version ?? ""].some((text) =>
          text.toLowerCase().includes(search),
        )),
  );
  const sign = isDescending ? -1 : 1;
  return matches.sort((a, b) => sign * COMPARE[order](a, b) || COMPARE.node(a, b) || COMPARE.stream(a, b));
}
