import { messageOf, withTimeout } from "@bulrush/base";
import { connectionLimit } from "@bulrush/fleet";
import type { BalanceView, ConnectionLimit } from "@bulrush/proto/admin";
import type { BalancerContext, Reserve } from "./balancer-options.ts";
import { countNodeTypes } from "./count-types.ts";
import { LoopTimer } from "./loop-timer.ts";
import type { PeerTable } from "./peer-table.ts";
import { StreamTypes } from "./stream-types.ts";
import type { TyphaEndpoint } from "./typha-endpoints.ts";

/** Maximum interval between polls of the other replicas' connection load, before jitter. */
const LOAD_POLL_INTERVAL_MS = 10_000;
/** Interval between counts of replicas and nodes while the datastore is not in sync. */
const MIN_POLL_INTERVAL_MS = 2000;
/** Timeout for listing replicas and for fetching a replica's load. */
const REQUEST_TIMEOUT_MS = 5000;

/**
 * Keeps the connection limit and the peer table up to date. One loop counts replicas and nodes, and another polls the
 * load of the other replicas.
 *
 * Invariant: a failure to count replicas, connections or stream types never lowers the limit.
 */
export class LimitTracker {
  readonly #context: BalancerContext;
  readonly #peers: PeerTable;
  readonly #onLoadsPolled: () => void;
  readonly #streamTypes = new StreamTypes();
  readonly #countTimer: LoopTimer;
  readonly #loadTimer: LoopTimer;
  #typhas: number | undefined = undefined;
  #nodes: number | undefined = undefined;
  /** The connections of all replicas. */
  #connections = 0;
  #problem: string | undefined = "not counted yet";
  #limit: ConnectionLimit;
  /** Monotonic time of the last poll at which the number of nodes was unknown. */
  #unsyncedAtMs = -Infinity;

  /** @param onLoadsPolled Called after each poll of the other replicas, before the limit is recomputed. */
  constructor(context: BalancerContext, onLoadsPolled: () => void) {
    this.#context = context;
    this.#peers = context.peers;
    this.#onLoadsPolled = onLoadsPolled;
    this.#countTimer = new LoopTimer(context);
    this.#loadTimer = new LoopTimer(context);
    this.#limit = { limit: context.settings().upper, reason: "error" };
  }

  get limit(): number {
    return this.#limit.limit;
  }

  /** The number of stream types that nodes open, or undefined until they have been counted. */
  get countedSyncerTypes(): number | undefined {
    return this.#streamTypes.counted;
  }

  /** The multiplier of the limit, or undefined while it is only an assumption. */
  get knownSyncerTypes(): number | undefined {
    return this.#streamTypes.counted === undefined ? this.#context.settings().syncerTypes : this.#syncerTypes();
  }

  start(): void {
    void this.#poll().then(() => this.#pollLoads());
  }

  /** Recomputes the limit with the clients that have connected since the last poll. */
  countNewConnections(): void {
    this.#countConnections(false);
    this.updateLimit();
  }

  /** Returns the current connection limit, its inputs and the peers' load, for the admin API. */
  view(): BalanceView {
    const { clock } = this.#context;
    const { lower, upper, rebalanceBelowLimit } = this.#context.settings();
    return {
      ...this.#limit,
      typhas: this.#typhas ?? null,
      nodes: this.#nodes ?? null,
      problem: this.#problem ?? null,
      settings: {
        lower,
        upper,
        syncerTypes: this.#syncerTypes(),
        countedTypes: this.#streamTypes.multiplier,
        rebalanceBelowLimit,
      },
      peers: this.#peers.list(clock.monotonicMs()).map(({ address, load }) => ({
        address,
        streams: load?.streams ?? null,
        limit: load?.limit ?? null,
        acceptsClients: load?.acceptsClients ?? false,
      })),
    };
  }

  /** Recomputes the limit from the last counts and the current settings. */
  updateLimit(): void {
    const { clock, logger, metrics, isListStatic } = this.#context;
    const { lower, upper } = this.#context.settings();
    if (isListStatic) this.#typhas = 1 + this.#peers.available(clock.monotonicMs()).length;
    const syncerTypes = this.#syncerTypes();
    const typhas = this.#typhas;
    const nodes = this.#nodes;
    const connections = this.#connections;
    const limit = connectionLimit({ typhas, nodes, connections, syncerTypes, lower, upper });
    const { limit: before, reason } = this.#limit;
    this.#limit = limit;
    metrics.setLimit(limit.limit, typhas, nodes);
    if (limit.limit === before && limit.reason === reason) return;
    logger.info("Connection limit changed", { ...limit, previous: before, typhas, nodes, connections, syncerTypes });
    if (limit.limit === before) return;
    const inputs = `ready Typhas: ${typhas ?? "unknown"}, nodes: ${nodes ?? "unknown"}, connections: ${connections}, streams per node: ${syncerTypes}, bounds: ${lower} to ${upper}`;
    const problem = this.#problem === undefined ? "" : `: ${this.#problem}`;
    this.#context.onLimitChanged?.(
      limit.reason,
      `Limit changed from ${before} to ${limit.limit} (${inputs})${problem}`,
    );
  }

  /** Fetches and records a replica's load, trying each of its addresses. Returns whether it responded. */
  async refreshPeer({ id, addresses }: TyphaEndpoint, reserve: Reserve): Promise<boolean> {
    const { fetchLoad, clock, logger } = this.#context;
    for (const address of addresses) {
      try {
        const load = await this.#withTimeout((signal) => fetchLoad(address, reserve, signal));
        this.#peers.recordLoad(id, address, load, clock.monotonicMs());
        return true;
      } catch (error) {
        if (this.#context.signal.aborted) return false;
        logger.debug("Failed to fetch replica load", { address, error });
      }
    }
    this.#peers.markUnreachable(id);
    return false;
  }

  async #poll(): Promise<void> {
    const { clock, logger, countNodes, listTyphas } = this.#context;
    try {
      const endpoints = await this.#withTimeout(listTyphas);
      this.#peers.setEndpoints(endpoints);
      this.#typhas = endpoints.length;
      if (this.#problem !== undefined) logger.info("Discovered Typha replicas", { typhas: endpoints.length });
      this.#problem = undefined;
    } catch (error) {
      if (this.#context.signal.aborted) return;
      this.#typhas = undefined;
      const problem = messageOf(error);
      // Log a repeated error only once.
      if (problem !== this.#problem)
        logger.warn("Failed to list Typha replicas; using MaxConnectionsUpperLimit", { error });
      this.#problem = problem;
    }
    this.#nodes = countNodes();
    this.updateLimit();
    // A new replica has no node count at first, and is listed only after its readiness probe. The interval therefore
    // starts short and doubles.
    if (this.#nodes === undefined) this.#unsyncedAtMs = clock.monotonicMs();
    const sinceMs = clock.monotonicMs() - this.#unsyncedAtMs;
    const intervalMs = Math.min(this.#context.settings().pollIntervalMs, Math.max(MIN_POLL_INTERVAL_MS, sinceMs));
    this.#countTimer.schedule(intervalMs, () => void this.#poll());
  }

  async #pollLoads(): Promise<void> {
    await Promise.all(this.#peers.pollTargets().map((endpoint) => this.refreshPeer(endpoint, undefined)));
    if (this.#context.signal.aborted) return;
    this.#onLoadsPolled();
    this.#countStreamTypes();
    this.#countConnections(true);
    this.updateLimit();
    const intervalMs = Math.min(LOAD_POLL_INTERVAL_MS, this.#context.settings().pollIntervalMs);
    this.#loadTimer.schedule(intervalMs, () => void this.#pollLoads());
  }

  #syncerTypes(): number {
    return this.#context.settings().syncerTypes ?? this.#streamTypes.multiplier;
  }

  #countStreamTypes(): void {
    const nowMs = this.#context.clock.monotonicMs();
    const others = this.#typhas === undefined ? [undefined] : this.#peers.list(nowMs).map(({ load }) => load);
    this.#streamTypes.update([{ nodeTypes: countNodeTypes(this.#context.streams()) }, ...others], nowMs);
  }

  /** Adds up the last known loads. The sum falls only if `mayFall` is set and every replica has responded. */
  #countConnections(mayFall: boolean): void {
    const { clock, streams } = this.#context;
    const loads = this.#peers.list(clock.monotonicMs()).map(({ load }) => load);
    const total = loads.reduce((sum, load) => sum + (load?.streams ?? 0), streams().length);
    const isComplete = this.#typhas !== undefined && !loads.includes(undefined);
    this.#connections = mayFall && isComplete ? total : Math.max(total, this.#connections);
  }

  #withTimeout<T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withTimeout(this.#context.clock, REQUEST_TIMEOUT_MS, call, this.#context.signal);
  }
}
