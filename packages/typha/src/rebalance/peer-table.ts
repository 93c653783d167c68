import { addCount } from "@bulrush/base";
import type { KnownPeer } from "./plan-shed.ts";
import type { ServerLoad } from "@bulrush/proto/admin";
import type { TyphaEndpoint } from "./typha-endpoints.ts";

/** Age at which a replica's reported load expires. It corresponds to two missed polls. */
const MAX_AGE_MS = 25_000;

interface Entry {
  readonly endpoint: TyphaEndpoint;
  address: string;
  load: ServerLoad | undefined;
  loadAtMs: number;
  /** Clients redirected to the replica since its last response. `sentTypes` has the counts by syncer type, if known. */
  sent: number;
  readonly sentTypes: Map<string, number>;
}

/**
 * Tracks the other Typha replicas and their last reported load. Times are monotonic.
 *
 * Invariant: there is one entry per listed endpoint. The local replica is included until its response identifies it.
 */
export class PeerTable {
  readonly #instance: string;
  #entries = new Map<string, Entry>();
  /** IDs of the Typha Service endpoints that point to this replica itself. */
  #localIds = new Set<string>();

  constructor(instance: string) {
    this.#instance = instance;
  }

  setEndpoints(endpoints: readonly TyphaEndpoint[]): void {
    const before = this.#entries;
    this.#localIds = new Set(endpoints.map(({ id }) => id).filter((id) => this.#localIds.has(id)));
    this.#entries = new Map();
    for (const endpoint of endpoints) {
      if (this.#localIds.has(endpoint.id)) continue;
      const known = before.get(endpoint.id);
      const [address = ""] = endpoint.addresses;
      const fresh: Entry = { endpoint, address, load: undefined, loadAtMs: 0, sent: 0, sentTypes: new Map() };
      const keep = known !== undefined && endpoint.addresses.includes(known.address);
      this.#entries.set(endpoint.id, keep ? { ...known, endpoint } : fresh);
    }
  }

  /** Returns the replicas to poll, each with its last working address first. */
  pollTargets(): readonly TyphaEndpoint[] {
    return [...this.#entries.values()].map(({ endpoint, address }) => ({
      id: endpoint.id,
      addresses: [address, ...endpoint.addresses.filter((other) => other !== address)],
    }));
  }

  recordLoad(id: string, address: string, load: ServerLoad, nowMs: number): void {
    if (load.instance === this.#instance) {
      this.#entries.delete(id);
      this.#localIds.add(id);
      return;
    }
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.address = address;
    entry.load = load;
    entry.loadAtMs = nowMs;
    entry.sent = 0;
    entry.sentTypes.clear();
  }

  /** Records that a client was redirected to `address`. `type` is its syncer type, if known. */
  recordSent(address: string, type?: string): void {
    const entry = this.#findByAddress(address);
    if (entry === undefined) return;
    entry.sent++;
    if (type !== undefined) addCount(entry.sentTypes, type, 1);
  }

  /** Forgets the connection counts last reported by a Typha replica that has stopped responding. */
  markUnreachable(id: string): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.load = undefined;
  }

  /** Returns the ID of the Typha replica that currently uses `address`. */
  idOf(address: string): string | undefined {
    return this.#findByAddress(address)?.endpoint.id;
  }

  /** Returns the replicas that accept clients and have reported their load recently. */
  available(nowMs: number): readonly KnownPeer[] {
    return [...this.#entries.values()].flatMap((entry) => {
      const load = freshLoad(entry, nowMs);
      if (load?.acceptsClients !== true) return [];
      const { address, sent, sentTypes } = entry;
      const types = new Map(Object.entries(load.types));
      for (const [type, count] of sentTypes) addCount(types, type, count);
      return [{ address, streams: load.streams + sent, types, limit: load.limit }];
    });
  }

  list(nowMs: number): readonly { readonly address: string; readonly load: ServerLoad | undefined }[] {
    return [...this.#entries.values()].map((entry) => ({ address: entry.address, load: freshLoad(entry, nowMs) }));
  }

  #findByAddress(address: string): Entry | undefined {
    return [...this.#entries.values()].find((entry) => entry.address === address);
  }
}

function freshLoad({ load, loadAtMs }: Entry, nowMs: number): ServerLoad | undefined {
  return nowMs - loadAtMs <= MAX_AGE_MS ? load : undefined;
}
