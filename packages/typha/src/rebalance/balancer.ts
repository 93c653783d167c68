import { assert } from "@bulrush/base";
import type { BalanceView, ServerLoad } from "@bulrush/proto/admin";
import type { BalancerContext, BalancerOptions, BalancerSettings, Reserve } from "./balancer-options.ts";
import { countNodeTypes, countTypes } from "./count-types.ts";
import { LimitTracker } from "./limit-tracker.ts";
import { PeerTable } from "./peer-table.ts";
import { Reservations } from "./reservations.ts";
import { Shedder } from "./shedder.ts";

/**
 * Balances connections between Typha replicas. {@link LimitTracker} computes the connection limit and polls the load of
 * the other replicas, and {@link Shedder} moves excess clients. This class joins them, and answers other replicas' polls.
 *
 * ```
 *   listTyphas, countNodes --> LimitTracker --limit--> Shedder --> goodbye with suggested peers
 *   fetchLoad of each peer ------^   '--> PeerTable <-----'
 * ```
 * Invariant: no timer is pending after `stop`.
 */
export class Balancer {
  readonly #options: BalancerOptions;
  readonly #tracker: LimitTracker;
  readonly #shedder: Shedder;
  readonly #reservations: Reservations = new Reservations();
  readonly #stopping = new AbortController();
  #settings: BalancerSettings;
  #isStarted = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#settings = options.settings;
    const context: BalancerContext = {
      ...options,
      settings: () => this.#settings,
      peers: new PeerTable(options.instance),
      signal: this.#stopping.signal,
    };
    this.#tracker = new LimitTracker(context, () => this.#shedder.onLoadsPolled());
    this.#shedder = new Shedder(context, this.#tracker);
  }

  /** The multiplier of the limit, or undefined while it is only an assumption. */
  get knownSyncerTypes(): number | undefined {
    return this.#tracker.knownSyncerTypes;
  }

  start(): void {
    assert(!this.#isStarted, "The balancer can only be started once");
    this.#isStarted = true;
    this.#tracker.start();
    this.#shedder.restartTimer();
  }

  /** Replaces the settings, and recomputes the limit at once. */
  configure(settings: BalancerSettings): void {
    this.#settings = settings;
    this.#tracker.updateLimit();
    if (this.#isStarted) this.#shedder.restartTimer();
  }

  stop(): void {
    this.#stopping.abort(new Error("Typha is stopping"));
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
      syncerTypes: this.#tracker.countedSyncerTypes,
      limit: this.#tracker.limit,
      acceptsClients: acceptsClients() && !this.#stopping.signal.aborted,
    };
    if (reserve !== undefined) this.#reservations.add(clock.nowMs(), reserve === "" ? undefined : reserve);
    return load;
  }

  /** Picks replicas to suggest to a departing client. */
  suggestPeers(): readonly string[] {
    return this.#shedder.suggestPeers();
  }

  /** Returns the current connection limit, its inputs and the peers' load, for the admin API. */
  view(): BalanceView {
    return this.#tracker.view();
  }
}
