import { addCount, assert, type CancelTimer, messageOf, withTimeout } from "@bulrush/base";
import { connectionLimit } from "@bulrush/fleet";
import type { BalanceView, ConnectionLimit, ServerLoad } from "@bulrush/proto/admin";
import type { Runtime } from "@bulrush/runtime";
import type { BalancerMetrics } from "./balancer-metrics.ts";
import { PeerTable } from "./peer-table.ts";
import { pickTargets, planShed, type ShedPlan, type ShedReason } from "./plan-shed.ts";
import { RecentlyShed } from "./recently-shed.ts";
import { Reservations } from "./reservations.ts";
import { StreamTypes } from "./stream-types.ts";
import type { TyphaEndpoint } from "./typha-endpoints.ts";

export interface BalancerSettings {
  readonly lower: number;
  /** Hard connection limit. The sync server rejects further clients. */
  readonly upper: number;
  /** Overrides the number of stream types that nodes open. Undefined to count them. */
  readonly syncerTypes: number | undefined;
  readonly rebalanceBelowLimit: boolean;
  /** Interval between client disconnects while rebalancing, before up to 10% jitter is added. */
  readonly dropIntervalMs: number;
  /** How often to count the cluster's Typha replicas and nodes. Up to 10% jitter is added to this interval. */
  readonly pollIntervalMs: number;
}

/** A client stream that can be moved to another Typha replica to rebalance load. */
export interface BalancedStream {
  /** Identifies the client process across reconnects. */
  readonly clientId: string;
  /** The stream's syncer type. */
  readonly type: string;
  /** The node that opened the stream. Undefined for a tool. */
  readonly node?: string | undefined;
  /** Unix time at which the client connected. */
  readonly connectedAtMs: number;
  /** Asks the client to move to one of `peers`, which are `host:port` addresses in order of preference. */
  goodbye(reason: string, peers: readonly string[], cause: ShedReason): void;
}

export interface BalancerOptions extends Runtime {
  readonly settings: BalancerSettings;
  readonly metrics: BalancerMetrics;
  /**
   * Random ID of this Typha process. When it queries the load of all replicas, it recognizes its own response by this
   * ID.
   */
  readonly instance: string;
  /** Lists the ready replicas, possibly including this replica. May reject. */
  readonly listTyphas: (signal: AbortSignal) => Promise<readonly TyphaEndpoint[]>;
  /** Set if `listTyphas` does not know which replicas are ready. Only those that accept clients are then counted. */
  readonly isListStatic?: boolean;
  /** Returns the number of nodes, or undefined until the datastore is in sync. */
  readonly countNodes: () => number | undefined;
  /** Fetches another replica's load, optionally reserving a connection slot. May reject. */
  readonly fetchLoad: (address: string, reserve: Reserve, signal: AbortSignal) => Promise<ServerLoad>;
  readonly streams: () => readonly BalancedStream[];
  /** Returns whether this replica is ready for new clients. */
  readonly acceptsClients: () => boolean;
  /** Receives the reason for a new limit, and a sentence with the old limit, the new limit and its inputs. */
  readonly onLimitChanged?: (reason: string, message: string) => void;
}

/** The syncer type to reserve a connection slot for. "" means any type; undefined reserves nothing. */
export type Reserve = string | undefined;

/** Maximum interval between polls of the other replicas' connection load, before jitter. */
const LOAD_POLL_INTERVAL_MS = 10_000;
/** Interval between counts of replicas and nodes while the datastore is not in sync. */
const MIN_POLL_INTERVAL_MS = 2000;
/** Timeout for listing replicas and for fetching a replica's load. */
const REQUEST_TIMEOUT_MS = 5000;
/** Target time for shedding all excess connections. The drop interval is shortened if necessary to meet it. */
const MAX_SHEDDING_MS = 150_000;
/** Minimum interval between two shed connections. */
const MIN_GAP_MS = 20;
/**
 * Minimum age of a client connection before Typha may close it to rebalance load. A drop interval below one second
 * shortens it in proportion, or the age would set the pace instead.
 */
const MIN_CONNECTION_AGE_MS = 45_000;
/**
 * Typha warns about a rebalancing loop when too many of the clients that it disconnected reconnect to it. Their number
 * must exceed both a fixed count and a fraction of this replica's connections.
 */
const LOOP_WARNING_COUNT = 5;
const LOOP_WARNING_RATIO = 0.02;
/** Maximum number of alternative replicas suggested in a goodbye or reject message. */
const MAX_SUGGESTED_PEERS = 3;

/**
 * Balances connections between Typha replicas. It computes the connection limit, polls the load of the other replicas,
 * and sheds excess clients one at a time.
 *
 * ```
 *   listTyphas, countNodes --poll--> connectionLimit --+
 *                         StreamTypes --^              |
 *   fetchLoad of each peer --10 s--> PeerTable --------+--tick--> planShed --> goodbye with suggested peers
 *                                     ^------------------ recordSent ----------------'
 * ```
 * A failure to count replicas, connections or stream types never lowers the limit, and no client is sent to an unresponsive replica.
 *
 * Invariant: each of the three loops has at most one pending timer, and none after `stop`.
 */
export class Balancer {
  readonly #options: BalancerOptions;
  readonly #peers: PeerTable;
  readonly #recent: RecentlyShed = new RecentlyShed();
  readonly #reservations: Reservations = new Reservations();
  readonly #streamTypes = new StreamTypes();
  readonly #stopping = new AbortController();
  readonly #cancels = new Map<string, CancelTimer>();
  #settings: BalancerSettings;
  #typhas: number | undefined = undefined;
  #nodes: number | undefined = undefined;
  /** The connections of all replicas. */
  #connections = 0;
  #problem: string | undefined = "not counted yet";
  #limit: ConnectionLimit;
  #rounding = 0;
  #isStuck = false;
  #isLooping = false;
  /** Monotonic deadline for shedding the excess connections, or undefined if there is no excess. */
  #sheddingUntilMs: number | undefined = undefined;
  /** Monotonic time of the last poll at which the number of nodes was unknown. */
  #unsyncedAtMs = -Infinity;
  #isStarted = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#settings = options.settings;
    this.#limit = { limit: options.settings.upper, reason: "error" };
    this.#peers = new PeerTable(options.instance);
  }

  start(): void {
    assert(!this.#isStarted, "The balancer can only be started once");
    this.#isStarted = true;
    void this.#poll().then(() => this.#pollLoads());
    this.#scheduleTick(this.#settings.dropIntervalMs);
  }

  /** Replaces the settings, and recomputes the limit at once. */
  configure(settings: BalancerSettings): void {
    this.#settings = settings;
    this.#updateLimit();
    if (this.#isStarted) this.#scheduleTick(settings.dropIntervalMs);
  }

  stop(): void {
    this.#stopping.abort(new Error("Typha is stopping"));
    for (const cancel of this.#cancels.values()) cancel();
    this.#cancels.clear();
  }

  /**
   * Returns this replica's load, including reserved connection slots. If `reserve` is set, also reserves a slot for one
   * client. The returned load excludes that new slot.
   */
  load(reserve: Reserve): ServerLoad {
    const { clock, instance, streams, acceptsClients } = this.#options;
    const all = streams();
    const expected = [...all, ...this.#reservations.outstanding(clock.nowMs(), all)];
    const load = {
      instance,
      streams: expected.length,
      types: Object.fromEntries(countTypes(expected)),
      nodeTypes: countNodeTypes(all),
      syncerTypes: this.#streamTypes.counted,
      limit: this.#limit.limit,
      acceptsClients: acceptsClients() && !this.#stopping.signal.aborted,
    };
    if (reserve !== undefined) this.#reservations.add(clock.nowMs(), reserve === "" ? undefined : reserve);
    return load;
  }

  /** Picks replicas to suggest to a departing client, favoring replicas with fewer connections. */
  suggestPeers(): readonly string[] {
    const targets = this.#peers.available(this.#options.clock.monotonicMs()).flatMap(({ address, streams, limit }) => {
      const weight = (limit - streams) / (1 + streams);
      return weight > 0 ? [{ address, weight }] : [];
    });
    const names = pickTargets(targets, MAX_SUGGESTED_PEERS, this.#options.random);
    if (names[0] !== undefined) this.#peers.recordSent(names[0]);
    return names;
  }

  /** Returns the current connection limit, its inputs and the peers' load, for the admin API. */
  view(): BalanceView {
    const { clock } = this.#options;
    const { lower, upper, rebalanceBelowLimit } = this.#settings;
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

  async #poll(): Promise<void> {
    const { clock, logger, countNodes, listTyphas } = this.#options;
    try {
      const endpoints = await this.#withTimeout(listTyphas);
      this.#peers.setEndpoints(endpoints);
      this.#typhas = endpoints.length;
      if (this.#problem !== undefined) logger.info("Discovered Typha replicas", { typhas: endpoints.length });
      this.#problem = undefined;
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      this.#typhas = undefined;
      const problem = messageOf(error);
      // Log a repeated error only once.
      if (problem !== this.#problem)
        logger.warn("Failed to list Typha replicas; using MaxConnectionsUpperLimit", { error });
      this.#problem = problem;
    }
    this.#nodes = countNodes();
    this.#updateLimit();
    // A new replica has no node count at first, and is listed only after its readiness probe. The interval therefore
    // starts short and doubles.
    if (this.#nodes === undefined) this.#unsyncedAtMs = clock.monotonicMs();
    const sinceMs = clock.monotonicMs() - this.#unsyncedAtMs;
    const intervalMs = Math.min(this.#settings.pollIntervalMs, Math.max(MIN_POLL_INTERVAL_MS, sinceMs));
    this.#schedule("poll", intervalMs * (1 + 0.1 * this.#options.random()), () => void this.#poll());
  }

  #updateLimit(): void {
    const { clock, logger, metrics, isListStatic } = this.#options;
    const { lower, upper } = this.#settings;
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
    this.#options.onLimitChanged?.(
      limit.reason,
      `Limit changed from ${before} to ${limit.limit} (${inputs})${problem}`,
    );
  }

  /** The multiplier of the limit, or undefined while it is only an assumption. */
  get knownSyncerTypes(): number | undefined {
    return this.#streamTypes.counted === undefined ? this.#settings.syncerTypes : this.#syncerTypes();
  }

  #syncerTypes(): number {
    return this.#settings.syncerTypes ?? this.#streamTypes.multiplier;
  }

  #countStreamTypes(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const others = this.#typhas === undefined ? [undefined] : this.#peers.list(nowMs).map(({ load }) => load);
    this.#streamTypes.update([{ nodeTypes: countNodeTypes(this.#options.streams()) }, ...others], nowMs);
  }

  /** Adds up the last known loads. The sum falls only if `mayFall` is set and every replica has responded. */
  #countConnections(mayFall: boolean): void {
    const { clock, streams } = this.#options;
    const loads = this.#peers.list(clock.monotonicMs()).map(({ load }) => load);
    const total = loads.reduce((sum, load) => sum + (load?.streams ?? 0), streams().length);
    const isComplete = this.#typhas !== undefined && !loads.includes(undefined);
    this.#connections = mayFall && isComplete ? total : Math.max(total, this.#connections);
  }

  async #pollLoads(): Promise<void> {
    const { random } = this.#options;
    await Promise.all(this.#peers.pollTargets().map((endpoint) => this.#refreshPeer(endpoint, undefined)));
    if (this.#stopping.signal.aborted) return;
    this.#rounding = random();
    this.#reportReconnects();
    this.#countStreamTypes();
    this.#countConnections(true);
    this.#updateLimit();
    const intervalMs = Math.min(LOAD_POLL_INTERVAL_MS, this.#settings.pollIntervalMs);
    this.#schedule("load", intervalMs * (1 + 0.1 * random()), () => void this.#pollLoads());
  }

  /** Fetches and records a replica's load, trying each of its addresses. Returns whether it responded. */
  async #refreshPeer({ id, addresses }: TyphaEndpoint, reserve: Reserve): Promise<boolean> {
    const { fetchLoad, clock, logger } = this.#options;
    for (const address of addresses) {
      try {
        const load = await this.#withTimeout((signal) => fetchLoad(address, reserve, signal));
        this.#peers.recordLoad(id, address, load, clock.monotonicMs());
        return true;
      } catch (error) {
        if (this.#stopping.signal.aborted) return false;
        logger.debug("Failed to fetch replica load", { address, error });
      }
    }
    this.#peers.markUnreachable(id);
    return false;
  }

  async #tick(): Promise<void> {
    const plan = this.#plan();
    if (plan.type === "idle") this.#sheddingUntilMs = undefined;
    else await this.#shed(plan);
    this.#scheduleTick(plan.type === "idle" ? this.#settings.dropIntervalMs : this.#gapMs(plan.surplus));
  }

  #plan(): ShedPlan {
    const { clock, streams, acceptsClients } = this.#options;
    if (!acceptsClients()) return { type: "idle", stuck: false };
    const all = streams();
    const own = all.length;
    // Clients that have connected since the last poll may call for a higher limit.
    if (own > this.#limit.limit) {
      this.#countConnections(false);
      this.#updateLimit();
    }
    const ownTypes = countTypes(all);
    const limit = this.#limit.limit;
    const peers = this.#peers.available(clock.monotonicMs());
    const { rebalanceBelowLimit } = this.#settings;
    const plan = planShed({ own, ownTypes, limit, peers, rebalanceBelowLimit, rounding: this.#rounding });
    this.#reportStuck(plan.type === "idle" && plan.stuck, own, limit);
    return plan;
  }

  /**
   * Reserves a connection slot on another replica. Then asks one client to move there, if that replica's latest load
   * still justifies the move.
   */
  async #shed({ targets, syncer }: ShedPlan & { readonly type: "shed" }): Promise<void> {
    const { clock, streams, random, metrics } = this.#options;
    const [chosen] = pickTargets(targets, 1, random);
    const id = chosen === undefined ? undefined : this.#peers.idOf(chosen);
    if (chosen === undefined || id === undefined) return;
    if (!(await this.#refreshPeer({ id, addresses: [chosen] }, syncer ?? ""))) return;
    const plan = this.#plan();
    if (plan.type === "idle" || plan.syncer !== syncer || !plan.targets.some(({ address }) => address === chosen))
      return;
    const all = streams();
    const stream = this.#chooseStream(syncer === undefined ? all : all.filter(({ type }) => type === syncer));
    if (stream === undefined) return;
    const others = plan.targets.filter(({ address }) => address !== chosen);
    this.#peers.recordSent(chosen, stream.type);
    this.#recent.add(stream.clientId, clock.nowMs());
    metrics.shed(plan.reason);
    const explanations: Record<ShedReason, string> = {
      limit: `its limit is ${this.#limit.limit}`,
      imbalance: "other replicas have fewer",
    };
    const types = [...countTypes(all)].map(([type, count]) => `${type} ${count}`).join(", ");
    stream.goodbye(
      `This server has ${all.length} streams (${types}), and ${explanations[plan.reason]}`,
      [chosen, ...pickTargets(others, MAX_SUGGESTED_PEERS - 1, random)],
      plan.reason,
    );
  }

  /**
   * Returns the delay before the next client is asked to move to another replica. The `surplus` moves are spread evenly
   * over the rest of the rebalancing period.
   */
  #gapMs(surplus: number): number {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#sheddingUntilMs === undefined || nowMs >= this.#sheddingUntilMs)
      this.#sheddingUntilMs = nowMs + MAX_SHEDDING_MS;
    const evenMs = (this.#sheddingUntilMs - nowMs) / surplus;
    return Math.min(this.#settings.dropIntervalMs, Math.max(MIN_GAP_MS, evenMs));
  }

  /**
   * Chooses the client stream to move to another replica. Picks the oldest eligible connection, so that no client is
   * moved twice in a row.
   */
  #chooseStream(streams: readonly BalancedStream[]): BalancedStream | undefined {
    const { clock } = this.#options;
    const newestMs = clock.nowMs() - MIN_CONNECTION_AGE_MS * Math.min(1, this.#settings.dropIntervalMs / 1000);
    let oldest: BalancedStream | undefined;
    for (const stream of streams) {
      if (stream.connectedAtMs > newestMs || this.#recent.has(stream.clientId, clock.nowMs())) continue;
      if (oldest === undefined || stream.connectedAtMs < oldest.connectedAtMs) oldest = stream;
    }
    return oldest;
  }

  #reportStuck(isStuck: boolean, streams: number, limit: number): void {
    if (isStuck === this.#isStuck) return;
    this.#isStuck = isStuck;
    const { logger, metrics } = this.#options;
    metrics.setStuck(isStuck);
    if (isStuck)
      logger.warn("Over the connection limit, but not shedding clients because no other replica has capacity", {
        streams,
        limit,
      });
    else logger.info("Connection shedding is no longer blocked by a lack of capacity", { streams, limit });
  }

  /** Reports clients that this replica asked to move but that reconnected to it, which indicates a rebalancing loop. */
  #reportReconnects(): void {
    const { clock, streams, metrics, logger } = this.#options;
    const all = streams();
    const count = this.#recent.countReconnected(all, clock.nowMs());
    metrics.setReconnected(count);
    const isLooping = count > Math.max(LOOP_WARNING_COUNT, all.length * LOOP_WARNING_RATIO);
    if (isLooping && !this.#isLooping)
      logger.warn("Shed clients are reconnecting to this replica; possible rebalancing loop", {
        reconnected: count,
        streams: all.length,
        limit: this.#limit.limit,
      });
    this.#isLooping = isLooping;
  }

  #scheduleTick(gapMs: number): void {
    this.#schedule("tick", gapMs * (1 + 0.1 * this.#options.random()), () => void this.#tick());
  }

  #schedule(loop: "poll" | "load" | "tick", delayMs: number, callback: () => void): void {
    if (this.#stopping.signal.aborted) return;
    this.#cancels.get(loop)?.();
    this.#cancels.set(loop, this.#options.clock.after(delayMs, callback));
  }

  #withTimeout<T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withTimeout(this.#options.clock, REQUEST_TIMEOUT_MS, call, this.#stopping.signal);
  }
}

function countNodeTypes(streams: readonly BalancedStream[]): Record<string, number> {
  const byType = Map.groupBy(
    streams.filter(({ node }) => node !== undefined),
    ({ type }) => type,
  );
  return Object.fromEntries([...byType].map(([type, group]) => [type, new Set(group.map(({ node }) => node)).size]));
}

function countTypes(streams: readonly { readonly type: string | undefined }[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { type } of streams) if (type !== undefined) addCount(counts, type, 1);
  return counts;
}
