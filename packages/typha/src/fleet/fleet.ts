import { type Clock, compareStrings, messageOf, withTimeout } from "@bulrush/base";
import {
  assessFleet,
  type FleetClientsView,
  type FleetState,
  type FleetView,
  type FlowsView,
  type PeerFlows,
  type PeerState,
  ROUTES,
} from "@bulrush/proto/admin";
import type { TyphaReplica } from "../rebalance/typha-endpoints.ts";
import { fetchReplica } from "../server/fetch-replica.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import { FlowTable } from "./flow-table.ts";

/** A replica's response, or the reason why there is none. */
type ReplicaResult<T> = { readonly name: string; readonly address: string | null } & (
  | { readonly value: T }
  | { readonly value?: undefined; readonly error: string; readonly isTerminating: boolean }
);

export interface FleetOptions {
  readonly clock: Clock;
  /** The ID and name of this replica. */
  readonly instance: string;
  readonly name: string;
  readonly tls: SyncTlsSettings | undefined;
  /** Lists the replicas in any state, possibly including this one. May reject. */
  readonly listReplicas: (signal: AbortSignal) => Promise<readonly TyphaReplica[]>;
  /** Reads this replica's own state and flows, without a request. */
  readonly local: { readonly state: () => PeerState; readonly flows: (cursor: string | undefined) => PeerFlows };
  /** Returns the Nodes that should run an agent, or undefined if they are unknown. */
  readonly nodes: () => readonly string[] | undefined;
}

/** How long results are reused. Any number of readers causes at most one round of requests in this time. */
const STATE_TTL_MS = 2000;
const FLOWS_TTL_MS = 500;
/** Timeout per request. A list and both addresses of a replica fit in the 10 s that bulrushctl waits. */
const TIMEOUT_MS = 3000;
const MAX_ADDRESSES = 2;
const MAX_RESPONSE_BYTES = 32 * 1024 * 1024;

/**
 * Combines the local state of all replicas into the fleet views. It sends requests only while a view is being read.
 *
 * ```
 *  Service or Peers --> replicas --/v1/state--> state(), clients() --assessFleet--> view()
 *                               \--/v1/flows?cursor--> FlowTable --> flows(cursor)
 * ```
 */
export class Fleet {
  readonly #options: FleetOptions;
  readonly #flows: FlowTable;
  readonly #discover = this.#cached(STATE_TTL_MS, () => this.#listReplicas());
  readonly #states = this.#cached(STATE_TTL_MS, () => this.#readStates());
  readonly #flowTotals = this.#cached(FLOWS_TTL_MS, () => this.#pullFlows());
  /** The last list that succeeded. */
  #replicas: readonly TyphaReplica[] = [];
  /** The list entry under which this replica has responded to its own request. */
  #self: { readonly id: string; readonly address: string } | undefined;
  /** The flow cursor of each replica by address, and of this replica under null. */
  #cursors = new Map<string | null, string>();

  constructor(options: FleetOptions) {
    this.#options = options;
    this.#flows = new FlowTable(`fleet-${options.instance}`);
  }

  /** Returns the states of all replicas, which may have been read up to {@link STATE_TTL_MS} ago. */
  async state(): Promise<FleetState> {
    const { replicas, discoveryError } = await this.#states();
    return { replicas, discoveryError, nodes: this.#options.nodes() };
  }

  /** Returns the health of the fleet. A replica that does not respond is reported as a problem, not thrown. */
  async view(): Promise<FleetView> {
    return (await this.#states()).view;
  }

  /** Returns the clients of all replicas that respond, and the names of the other replicas. */
  async clients(): Promise<FleetClientsView> {
    const { replicas, unreachable } = await this.#states();
    const clients = replicas.flatMap(
      ({ name, value }) => value?.clients.map((client) => ({ ...client, typha: name })) ?? [],
    );
    return { clients, unreachable };
  }

  /** Returns the flows that have changed since `cursor`, or all retained flows if the cursor is absent or unknown. */
  async flows(cursor: string | undefined): Promise<FlowsView> {
    const totals = await this.#flowTotals();
    return { ...this.#flows.since(cursor, this.#options.clock.nowMs()), ...totals };
  }

  async #readStates() {
    const { clock, local, nodes } = this.#options;
    const { url: path, schema } = ROUTES.peerState;
    const { results, discoveryError } = await this.#queryAll<PeerState>(local.state, (address, signal) =>
      fetchReplica({ ...this.#requestOptions(address, signal), path, name: "state", schema: schema.response[200] }),
    );
    const named = results.map((result) => ({ ...result, name: result.value?.report.status.name ?? result.name }));
    // Replicas on one host have the same host name.
    const replicas = named
      .map((result) => {
        const isShared = named.some((other) => other !== result && other.name === result.name);
        return isShared && result.address !== null ? { ...result, name: `${result.name} (${result.address})` } : result;
      })
      .sort((a, b) => compareStrings(a.name, b.name));
    const view = assessFleet({ replicas, discoveryError, nodes: nodes(), nowMs: clock.nowMs() });
    return { replicas, discoveryError, view, unreachable: unreachableNames(replicas, discoveryError) };
  }

  async #pullFlows(): Promise<Omit<FlowsView, "flows" | "cursor">> {
    const { url, schema } = ROUTES.peerFlows;
    const { results, discoveryError } = await this.#queryAll<PeerFlows>(
      () => this.#options.local.flows(this.#cursors.get(null)),
      (address, signal) => {
        const path = `${url}?cursor=${encodeURIComponent(this.#cursors.get(address) ?? "")}`;
        return fetchReplica({
          ...this.#requestOptions(address, signal),
          path,
          name: "flows",
          schema: schema.response[200],
        });
      },
    );
    const totals = { lostPackets: 0, reportingAgents: 0, unreachable: unreachableNames(results, discoveryError) };
    this.#cursors = new Map();
    for (const { address, value } of results) {
      if (value === undefined) continue;
      this.#cursors.set(value.instance === this.#options.instance ? null : address, value.cursor);
      totals.lostPackets += value.lostPackets;
      totals.reportingAgents += value.reportingAgents;
      for (const flow of value.flows)
        if (this.#flows.get(flow.id)?.packets !== flow.packets) this.#flows.set(flow.id, flow, flow.node);
    }
    return totals;
  }

  #requestOptions(address: string, signal: AbortSignal) {
    return { address, signal, tls: this.#options.tls, maxBytes: MAX_RESPONSE_BYTES };
  }

  /** Returns one result per replica, including this one, even if the list has several entries for a replica. */
  async #queryAll<T extends { readonly instance: string }>(
    readLocal: () => T,
    request: (address: string, signal: AbortSignal) => Promise<T>,
  ): Promise<{ readonly results: readonly ReplicaResult<T>[]; readonly discoveryError: string | undefined }> {
    const { instance, name } = this.#options;
    const discoveryError = await this.#discover();
    const others = this.#replicas.filter(({ id }) => id !== this.#self?.id);
    const results = await Promise.all(others.map((replica) => this.#query(replica, request)));
    const seen = new Set([instance]);
    const distinct = results.filter(
      ({ value }) => value === undefined || (!seen.has(value.instance) && seen.add(value.instance)),
    );
    return {
      results: [{ name, address: this.#self?.address ?? null, value: readLocal() }, ...distinct],
      discoveryError,
    };
  }

  async #query<T extends { readonly instance: string }>(
    { id, name, addresses, state }: TyphaReplica,
    request: (address: string, signal: AbortSignal) => Promise<T>,
  ): Promise<ReplicaResult<T>> {
    const errors: string[] = [];
    for (const address of addresses.slice(0, MAX_ADDRESSES)) {
      try {
        const value = await withTimeout(this.#options.clock, TIMEOUT_MS, (signal) => request(address, signal));
        if (value.instance === this.#options.instance) this.#self ??= { id, address };
        return { name: name ?? address, address, value };
      } catch (error) {
        errors.push(messageOf(error));
      }
    }
    const [address = id] = addresses;
    return { name: name ?? address, address, error: errors.join("; "), isTerminating: state === "terminating" };
  }

  /** Updates `#replicas`, or returns why it could not. */
  async #listReplicas(): Promise<string | undefined> {
    try {
      this.#replicas = await withTimeout(this.#options.clock, TIMEOUT_MS, this.#options.listReplicas);
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  /** Shares a call of `load` between all callers until `ttlMs` after it has settled. */
  #cached<T>(ttlMs: number, load: () => Promise<T>): () => Promise<T> {
    let result: Promise<T> | undefined;
    return () => (result ??= load().finally(() => void this.#options.clock.after(ttlMs, () => (result = undefined))));
  }
}

function unreachableNames(results: readonly ReplicaResult<unknown>[], discoveryError: string | undefined): string[] {
  const names = results.flatMap(({ name, value }) => (value === undefined ? name : []));
  return discoveryError === undefined ? names : [...names, `unknown replicas (${discoveryError})`];
}
