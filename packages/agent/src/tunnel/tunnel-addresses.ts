import { Backoff, type CancelTimer, setOrDelete } from "@bulrush/base";
import type { TunnelAddressResult } from "../ipam/reconcile-node.ts";
import type { Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { Metrics, Runtime } from "@bulrush/runtime";
import type { UpdateSource, SourceFactory } from "../source/source.ts";

export interface TunnelAddressesOptions extends Runtime {
  readonly hostname: string;
  /** Opens the `tunnel-ip-allocation` stream, from Typha or the datastore. */
  readonly source: SourceFactory;
  readonly metrics: Metrics;
  /** Allocates or releases this node's tunnel addresses to match the IP pools. Idempotent; rejects on failure. */
  readonly reconcile: () => Promise<readonly TunnelAddressResult[]>;
}

/** Debounce delay, so that a burst of changes triggers one reconciliation. */
const DEBOUNCE_MS = 1000;
/**
 * Interval of periodic reconciliation. The sync stream omits fields that only IPAM reads, such as a pool's
 * nodeSelector.
 */
const RECHECK_MS = 300_000;
/** Time to wait for the stream before the first reconciliation, which needs only the datastore and not Typha. */
const STREAM_WAIT_MS = 5000;
const RETRY = { initialMs: 2000, maxMs: 60_000 } as const;

/**
 * Reconciles this node's tunnel addresses with the IP pools: when the `tunnel-ip-allocation` stream is first in sync,
 * when it changes a pool or the local Node (which includes its WireGuard keys), and otherwise about every five minutes.
 * The stream only triggers reconciliations. They read the datastore, because they write with compare-and-swap.
 *
 * ```
 *  idle --relevant change--> debounce (1 s) --> reconciling --done--> idle, or debounce after a concurrent change
 *                               ^                    |
 *                               +-- 2 s to 60 s -----+ failed
 * ```
 *
 * Invariant: at most one timer and one reconciliation are active at a time.
 */
export class TunnelAddresses {
  readonly #options: TunnelAddressesOptions;
  readonly #backoff: Backoff;
  /** Hash of each relevant resource by path, used to ignore no-op updates. */
  readonly #hashes = new Map<string, string>();
  readonly #failures: { inc(): void };
  readonly #runs: { inc(): void };
  /** The stream. Undefined until the agent is running. */
  #source: UpdateSource | undefined;
  #isStreamInSync = false;
  #cancel: CancelTimer | undefined;
  /** True if the pending timer is for a reconciliation without a known cause, which a change may preempt. */
  #isRecheck = false;
  #isRunning = false;
  #needsRerun = false;
  #stopped = false;

  constructor(options: TunnelAddressesOptions) {
    this.#options = options;
    this.#backoff = new Backoff(RETRY, options.random);
    const { metrics } = options;
    this.#runs = metrics.counter({
      name: "bulrush_tunnel_address_runs_total",
      help: "Reconciliations of this node's tunnel addresses with the IP pools",
    });
    this.#failures = metrics.counter({
      name: "bulrush_tunnel_address_failures_total",
      help: "Tunnel address reconciliations that failed",
    });
  }

  /** Opens the stream once the agent is running, from current or saved state. */
  onInSync(): void {
    if (this.#source !== undefined || this.#stopped) return;
    this.#scheduleRecheck(STREAM_WAIT_MS);
    this.#source = this.#options.source(
      {
        onUpdates: (updates) => this.#onUpdates(updates),
        onStatusUpdated: (status) => {
          if (status !== "in-sync" || this.#isStreamInSync) return;
          this.#isStreamInSync = true;
          this.#schedule(0);
        },
        onSequence: (sequence) => this.#source?.ack(sequence),
      },
      "tunnel-ip-allocation",
    );
    void this.#source.start();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancel?.();
    await this.#source?.stop();
  }

  #onUpdates(updates: readonly Update[]): void {
    let hasChanged = false;
    for (const update of updates) if (this.#isRelevant(update)) hasChanged = this.#recordUpdate(update) || hasChanged;
    if (hasChanged && this.#isStreamInSync) this.#schedule(DEBOUNCE_MS);
  }

  /** Typha's stream has the Nodes of all hosts. */
  #isRelevant({ key }: Update): boolean {
    return key.type === "IPPool" || (key.type === "Resource" && key.name === this.#options.hostname);
  }

  #recordUpdate({ key, path, value, revision }: Update): boolean {
    // Treat every new revision of an IP pool as a change, because the pool's v1 value omits fields that affect address
    // allocation. Compare Nodes by value only, because their revisions change too often.
    const poolRevision = key.type === "IPPool" ? revision : "";
    const hash = value === undefined ? undefined : `${hashValue(path, value)} ${poolRevision}`;
    if (this.#hashes.get(path) === hash) return false;
    setOrDelete(this.#hashes, path, hash);
    return true;
  }

  #schedule(delayMs: number): void {
    if (this.#stopped) return;
    if (this.#isRunning) {
      this.#needsRerun = true;
      return;
    }
    if (this.#isRecheck) this.#clearTimer();
    this.#cancel ??= this.#options.clock.after(delayMs, () => {
      this.#clearTimer();
      void this.#run();
    });
  }

  #scheduleRecheck(delayMs: number): void {
    this.#schedule(delayMs);
    this.#isRecheck = true;
  }

  #clearTimer(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#isRecheck = false;
  }

  async #run(): Promise<void> {
    const { hostname, logger, reconcile } = this.#options;
    this.#isRunning = true;
    this.#needsRerun = false;
    this.#runs.inc();
    let retryMs: number | undefined;
    try {
      const results = await reconcile();
      for (const { after, before, kind } of results)
        if (after !== before) logger.info("Tunnel address changed", { kind, before, after });
      this.#backoff.reset();
    } catch (error) {
      retryMs = this.#backoff.nextMs();
      this.#failures.inc();
      logger.warn("Failed to reconcile tunnel addresses; retrying", { hostname, retryMs, error });
    }
    this.#isRunning = false;
    if (retryMs !== undefined) this.#schedule(retryMs);
    else if (this.#needsRerun) this.#schedule(DEBOUNCE_MS);
    // Add jitter, so that nodes do not all reconcile at the same time.
    else this.#scheduleRecheck(RECHECK_MS * (0.75 + this.#options.random() / 2));
  }
}
