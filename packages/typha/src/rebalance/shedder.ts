import type { BalancedStream, BalancerContext } from "./balancer-options.ts";
import { countTypes } from "./count-types.ts";
import type { LimitTracker } from "./limit-tracker.ts";
import { LoopTimer } from "./loop-timer.ts";
import type { PeerTable } from "./peer-table.ts";
import { pickTargets, planShed, type ShedPlan, type ShedReason } from "./plan-shed.ts";
import { RecentlyShed } from "./recently-shed.ts";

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

type Tracker = Pick<LimitTracker, "limit" | "countNewConnections" | "refreshPeer">;

/**
 * Moves excess clients to other replicas, one per tick.
 *
 * Invariant: a client is shed only to a replica that has just responded and reserved a slot for it.
 */
export class Shedder {
  readonly #context: BalancerContext;
  readonly #peers: PeerTable;
  readonly #tracker: Tracker;
  readonly #timer: LoopTimer;
  readonly #recent: RecentlyShed = new RecentlyShed();
  #rounding = 0;
  #isStuck = false;
  #isLooping = false;
  /** Monotonic deadline for shedding the excess connections, or undefined if there is no excess. */
  #sheddingUntilMs: number | undefined = undefined;

  constructor(context: BalancerContext, tracker: Tracker) {
    this.#context = context;
    this.#peers = context.peers;
    this.#tracker = tracker;
    this.#timer = new LoopTimer(context);
  }

  /** Schedules the next tick one drop interval from now, in place of a pending one. */
  restartTimer(): void {
    this.#scheduleTick(this.#context.settings().dropIntervalMs);
  }

  /** Draws the rounding that plans use until the next poll, and checks for a rebalancing loop. */
  onLoadsPolled(): void {
    this.#rounding = this.#context.random();
    this.#reportReconnects();
  }

  /** Picks replicas to suggest to a departing client, favoring replicas with fewer connections. */
  suggestPeers(): readonly string[] {
    const targets = this.#peers.available(this.#context.clock.monotonicMs()).flatMap(({ address, streams, limit }) => {
      const weight = (limit - streams) / (1 + streams);
      return weight > 0 ? [{ address, weight }] : [];
    });
    const names = pickTargets(targets, MAX_SUGGESTED_PEERS, this.#context.random);
    if (names[0] !== undefined) this.#peers.recordSent(names[0]);
    return names;
  }

  async #tick(): Promise<void> {
    const plan = this.#plan();
    if (plan.type === "idle") this.#sheddingUntilMs = undefined;
    else await this.#shed(plan);
    this.#scheduleTick(plan.type === "idle" ? this.#context.settings().dropIntervalMs : this.#gapMs(plan.surplus));
  }

  #plan(): ShedPlan {
    const { clock, streams, acceptsClients } = this.#context;
    if (!acceptsClients()) return { type: "idle", stuck: false };
    const all = streams();
    const own = all.length;
    // Clients that have connected since the last poll may call for a higher limit.
    if (own > this.#tracker.limit) this.#tracker.countNewConnections();
    const ownTypes = countTypes(all);
    const limit = this.#tracker.limit;
    const peers = this.#peers.available(clock.monotonicMs());
    const { rebalanceBelowLimit } = this.#context.settings();
    const plan = planShed({ own, ownTypes, limit, peers, rebalanceBelowLimit, rounding: this.#rounding });
    this.#reportStuck(plan.type === "idle" && plan.stuck, own, limit);
    return plan;
  }

  /**
   * Reserves a connection slot on another replica. Then asks one client to move there, if that replica's latest load
   * still justifies the move.
   */
  async #shed({ targets, syncer }: ShedPlan & { readonly type: "shed" }): Promise<void> {
    const { clock, streams, random, metrics } = this.#context;
    const [chosen] = pickTargets(targets, 1, random);
    const id = chosen === undefined ? undefined : this.#peers.idOf(chosen);
    if (chosen === undefined || id === undefined) return;
    if (!(await this.#tracker.refreshPeer({ id, addresses: [chosen] }, syncer ?? ""))) return;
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
      limit: `its limit is ${this.#tracker.limit}`,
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
    const nowMs = this.#context.clock.monotonicMs();
    if (this.#sheddingUntilMs === undefined || nowMs >= this.#sheddingUntilMs)
      this.#sheddingUntilMs = nowMs + MAX_SHEDDING_MS;
    const evenMs = (this.#sheddingUntilMs - nowMs) / surplus;
    return Math.min(this.#context.settings().dropIntervalMs, Math.max(MIN_GAP_MS, evenMs));
  }

  /**
   * Chooses the client stream to move to another replica. Picks the oldest eligible connection, so that no client is
   * moved twice in a row.
   */
  #chooseStream(streams: readonly BalancedStream[]): BalancedStream | undefined {
    const { clock } = this.#context;
    const newestMs =
      clock.nowMs() - MIN_CONNECTION_AGE_MS * Math.min(1, this.#context.settings().dropIntervalMs / 1000);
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
    const { logger, metrics } = this.#context;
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
    const { clock, streams, metrics, logger } = this.#context;
    const all = streams();
    const count = this.#recent.countReconnected(all, clock.nowMs());
    metrics.setReconnected(count);
    const isLooping = count > Math.max(LOOP_WARNING_COUNT, all.length * LOOP_WARNING_RATIO);
    if (isLooping && !this.#isLooping)
      logger.warn("Shed clients are reconnecting to this replica; possible rebalancing loop", {
        reconnected: count,
        streams: all.length,
        limit: this.#tracker.limit,
      });
    this.#isLooping = isLooping;
  }

  #scheduleTick(gapMs: number): void {
    this.#timer.schedule(gapMs, () => void this.#tick());
  }
}
