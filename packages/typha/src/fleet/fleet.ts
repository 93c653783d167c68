import { type Clock, compareStrings, messageOf, sleep, withTimeout } from "@bulrush/base";
import { assessFleet } from "@bulrush/fleet";
import {
  type CompareResponse,
  type ReplicaCompareRequest,
  type FleetClientsView,
  type FleetState,
  type FleetView,
  type PeerState,
  ROUTES,
  type ScopeView,
} from "@bulrush/proto/admin";
import type { TyphaReplica } from "../rebalance/typha-endpoints.ts";
import { fetchReplica } from "../server/fetch-replica.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import { PastReplicas } from "./past-replicas.ts";

/** A replica's response, or the reason why there is none. */
type ReplicaResult = FleetState["replicas"][number];

/** The outcome of one round of requests to all replicas. */
interface Responses {
  readonly replicas: ReplicaResult[];
  readonly discoveryError: string | undefined;
}

export interface FleetOptions {
  readonly clock: Clock;
  /** The ID and name of this replica. */
  readonly instance: string;
  readonly name: string;
  readonly tls: SyncTlsSettings | undefined;
  /** Lists the replicas in any state, possibly including this one. May reject. */
  readonly listReplicas: (signal: AbortSignal) => Promise<readonly TyphaReplica[]>;
  /** Reads this replica's own state, without a request. */
  readonly local: {
    readonly state: (isBrief: boolean) => PeerState;
    readonly scope: (node: string) => ScopeView | undefined;
  };
  /** Returns the Nodes that should run an agent, or undefined if they are unknown. */
  readonly nodes: () => readonly string[] | undefined;
  /** Returns the Nodes that have the startup taint, if any. */
  readonly taintedNodes?: () => readonly string[] | undefined;
  /** Returns the Nodes that have pods but should run no agent, if any. */
  readonly excludedNodes?: () => readonly string[] | undefined;
}

/** How long results are reused. Any number of readers causes at most one round of requests in this time. */
const STATE_TTL_MS = 2000;
/** Timeout per request. A list and both addresses of a replica fit in the 10 s that bulrushctl waits. */
const TIMEOUT_MS = 3000;
/** Timeout of a comparison on another replica, which may have to hash a large network set. */
const COMPARE_TIMEOUT_MS = 10_000;
const BRIEF_STATE_PATH = `${ROUTES.peerState.url}?brief=true`;
const FIRST_COPY_MS = 10_000;
const COPY_INTERVAL_MS = 30_000;
/** Addresses tried for one replica. Further ones are ignored. */
const MAX_ADDRESSES = 2;
/** Size of another replica's state. A larger response fails the request. */
const MAX_RESPONSE_BYTES = 32 * 1024 * 1024;

/**
 * Combines the local state of all replicas into the fleet views. It requests their clients only while a view is read.
 *
 * ```
 *  Service or Peers --> replicas --/v1/state--> state(), clients() --assessFleet--> view()
 * ```
 */
export class Fleet {
  readonly #options: FleetOptions;
  readonly #past = new PastReplicas();
  readonly #discover = this.#cached(STATE_TTL_MS, () => this.#listReplicas());
  readonly #states = this.#cached(STATE_TTL_MS, () => this.#readStates());
  /** The last list that succeeded. */
  #replicas: readonly TyphaReplica[] = [];
  /** The list entry under which this replica has responded to its own request. */
  #self: { readonly id: string; readonly address: string } | undefined;

  constructor(options: FleetOptions) {
    this.#options = options;
  }

  /** Returns the states of all replicas, which may have been read up to {@link STATE_TTL_MS} ago. */
  async state(): Promise<FleetState> {
    const { replicas, discoveryError } = await this.#states();
    return { replicas, discoveryError, ...this.#nodes() };
  }

  #nodes(): Pick<FleetState, "excludedNodes" | "nodes" | "taintedNodes"> {
    const { excludedNodes, nodes, taintedNodes } = this.#options;
    return { nodes: nodes(), taintedNodes: taintedNodes?.(), excludedNodes: excludedNodes?.() };
  }

  /** Returns the health of the fleet. A replica that does not respond is reported as a problem, not thrown. */
  async view(): Promise<FleetView> {
    return (await this.#states()).view;
  }

  /** Returns the clients of all replicas that respond, and the names of the other replicas. */
  async clients(): Promise<FleetClientsView> {
    const { replicas, discoveryError } = await this.#states();
    const unreachable = replicas.flatMap(({ name, value }) => (value === undefined ? name : []));
    if (discoveryError !== undefined) unreachable.push(`unknown replicas (${discoveryError})`);
    const clients = replicas.flatMap(
      ({ name, value }) => value?.clients.map((client) => ({ ...client, typha: name })) ?? [],
    );
    return { clients, unreachable, excludedNodes: this.#options.excludedNodes?.() };
  }

  /** Explains the scope of a node on any replica. Returns undefined if it is not connected. Rejects if that is unknown. */
  async scope(node: string): Promise<ScopeView | undefined> {
    const { clock, instance, local, tls } = this.#options;
    const own = local.scope(node);
    if (own !== undefined) return own;
    const { replicas } = await this.#states();
    const others = replicas.filter(({ value }) => value?.instance !== instance);
    const replica = others.find(({ value }) =>
      value?.clients.some(({ hostname, syncer }) => hostname === node && syncer === "felix"),
    );
    if (typeof replica?.address !== "string") {
      const { unreachable } = await this.clients();
      if (unreachable.length === 0) return undefined;
      throw new Error(`Node ${node} is on no replica that responds. Unreachable: ${unreachable.join(", ")}`);
    }
    const path = `${ROUTES.peerScope.url}?node=${encodeURIComponent(node)}`;
    const request = {
      address: replica.address,
      tls,
      path,
      name: "scope",
      schema: ROUTES.peerScope.schema.response[200],
    };
    return withTimeout(clock, TIMEOUT_MS, (signal) =>
      fetchReplica({ ...request, signal, maxBytes: MAX_RESPONSE_BYTES }),
    );
  }

  /** Has another replica compare KVs with its cache. Rejects if that process is not in the fleet, or does not respond. */
  async compare(request: ReplicaCompareRequest): Promise<CompareResponse> {
    const { clock, tls } = this.#options;
    const { replicas } = await this.#states();
    const address = replicas.find(({ value }) => value?.instance === request.instance)?.address;
    if (typeof address !== "string") throw new Error("No other replica has this instance ID");
    const { url: path, schema } = ROUTES.peerCompare;
    const comparison = { address, tls, path, body: request, name: "comparison", schema: schema.response[200] };
    return withTimeout(clock, COMPARE_TIMEOUT_MS, (signal) =>
      fetchReplica({ ...comparison, signal, maxBytes: MAX_RESPONSE_BYTES }),
    );
  }

  /** Copies the other replicas' histories until `signal` aborts, because users open the console after one has failed. */
  async keepHistories(signal: AbortSignal): Promise<void> {
    for (let delayMs = FIRST_COPY_MS; ; delayMs = COPY_INTERVAL_MS) {
      await sleep(this.#options.clock, delayMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      await this.#readReplicas(BRIEF_STATE_PATH);
    }
  }

  async #readStates(): Promise<Responses & { readonly view: FleetView }> {
    const { replicas, discoveryError, stopped } = await this.#readReplicas(ROUTES.peerState.url);
    const facts = { replicas, discoveryError, ...this.#nodes(), nowMs: this.#options.clock.nowMs() };
    const view = { ...assessFleet(facts), stopped };
    return { replicas, discoveryError, view };
  }

  async #readReplicas(path: string): Promise<Responses & { readonly stopped: NonNullable<FleetView["stopped"]> }> {
    const { clock } = this.#options;
    const { results, discoveryError } = await this.#queryAll(path);
    const named = results.map((result) => ({ ...result, name: result.value?.report.status.name ?? result.name }));
    // Replicas on one host have the same host name.
    const replicas = named
      .map((result) => {
        const isShared = named.some((other) => other !== result && other.name === result.name);
        return isShared && result.address !== null ? { ...result, name: `${result.name} (${result.address})` } : result;
      })
      .sort((a, b) => compareStrings(a.name, b.name));
    return { replicas, discoveryError, stopped: this.#past.update(replicas, clock.nowMs()) };
  }

  #fetchState(address: string, path: string): Promise<PeerState> {
    const { clock, tls } = this.#options;
    const schema = ROUTES.peerState.schema.response[200];
    return withTimeout(clock, TIMEOUT_MS, (signal) =>
      fetchReplica({ address, signal, tls, maxBytes: MAX_RESPONSE_BYTES, path, name: "state", schema }),
    );
  }

  /** Returns one result per replica, including this one, even if the list has several entries for a replica. */
  async #queryAll(path: string): Promise<{ results: readonly ReplicaResult[]; discoveryError: string | undefined }> {
    const { instance, name, local } = this.#options;
    const discoveryError = await this.#discover();
    // A replica that cannot reach itself, as with an expired certificate, can still find its pod's name in the list.
    const listed = this.#replicas.find((replica) => replica.name === name);
    if (listed?.addresses[0] !== undefined) this.#self ??= { id: listed.id, address: listed.addresses[0] };
    // These include this replica until it has recognized itself.
    const others = this.#replicas
      .filter(({ id }) => id !== this.#self?.id)
      .map((replica) => ({ ...replica, name: replica.name ?? this.#past.nameAt(replica.addresses[0] ?? "") }));
    const results = await Promise.all(others.map((replica) => this.#query(replica, path)));
    const seen = new Set([instance]);
    const distinct = results.filter(({ value }) => {
      if (value === undefined) return true;
      const isNew = !seen.has(value.instance);
      seen.add(value.instance);
      return isNew;
    });
    return {
      results: [
        { name, address: this.#self?.address ?? null, value: local.state(path === BRIEF_STATE_PATH) },
        ...distinct,
      ],
      discoveryError,
    };
  }

  async #query({ id, name, addresses, state }: TyphaReplica, path: string): Promise<ReplicaResult> {
    const errors: string[] = [];
    for (const address of addresses.slice(0, MAX_ADDRESSES)) {
      try {
        const value = await this.#fetchState(address, path);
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
    const expire = (): void => {
      result = undefined;
    };
    return () => {
      result ??= load().finally(() => void this.#options.clock.after(ttlMs, expire));
      return result;
    };
  }
}
