import type { Problem } from "@bulrush/convert";
import type { SyncedKind, Syncer } from "@bulrush/datastore";
import type { SyncerCallbacks, SyncStatus, Update } from "@bulrush/model";
import { ServiceAddresses } from "./service-addresses.ts";

/** The kinds of the `felix` syncer whose objects reach the stream. */
const FELIX_KINDS: ReadonlySet<string> = new Set(["Node", "KubernetesService", "KubernetesEndpointSlice"]);

/**
 * Completes the `bgp` stream with the results of the `felix` syncer. The ownership of node addresses depends on
 * every pod, and deciding it again would double that cost.
 *
 * ```
 *  bgp syncer ---- all but Nodes -----------------------------+
 *  felix syncer -+- Nodes, without conflicting claims --------+--> bgp pipeline
 *                +- Services, slices --> ServiceAddresses ----+
 * ```
 * Invariants: calls to the pipeline are serialized and never delay the `felix` syncer. The stream is not in sync until
 * the `felix` syncer has been.
 */
export class BgpFeed implements SyncerCallbacks {
  readonly #next: SyncerCallbacks;
  readonly #services = new ServiceAddresses();
  /** The latest undelivered update of each key. */
  #pending = new Map<string, Update>();
  #status: SyncStatus = "wait-for-ready";
  #sentStatus: SyncStatus = "wait-for-ready";
  #wasFelixInSync = false;
  /** Set while calls to the pipeline are in progress, and resolved when they end. */
  #idle: PromiseWithResolvers<void> | undefined;

  constructor(next: SyncerCallbacks) {
    this.#next = next;
  }

  onUpdates(updates: readonly Update[]): Promise<void> {
    for (const update of updates) if (!isNode(update)) this.#pending.set(update.path, update);
    return this.#deliver();
  }

  onStatusUpdated(status: SyncStatus): Promise<void> {
    this.#status = status;
    return this.#deliver();
  }

  /** Returns callbacks for the `felix` syncer that observe its output and forward it to `felix`. */
  wrap(felix: SyncerCallbacks): SyncerCallbacks {
    return {
      onUpdates: (updates) => {
        for (const update of updates) {
          if (isNode(update)) this.#pending.set(update.path, update);
          this.#services.onUpdate(update);
        }
        const forwarded = felix.onUpdates(updates);
        void this.#deliver();
        return forwarded;
      },
      onStatusUpdated: (status) => {
        this.#wasFelixInSync ||= status === "in-sync";
        void this.#deliver();
        return felix.onStatusUpdated(status);
      },
    };
  }

  problems(): Problem[] {
    return this.#services.problems();
  }

  /** Returns the kinds that the stream derives from, and a function that waits until the pipeline has their updates. */
  upstream(bgp: Syncer, felix: Syncer): { kinds: SyncedKind[]; delivered: () => Promise<void> } {
    const kinds = [...bgp.kinds, ...felix.kinds.filter(({ kind }) => FELIX_KINDS.has(kind))];
    return { kinds, delivered: async () => this.#idle?.promise };
  }

  async #deliver(): Promise<void> {
    if (this.#idle !== undefined) return;
    const { resolve } = (this.#idle = Promise.withResolvers());
    for (let call = this.#nextCall(); call !== undefined; call = this.#nextCall()) await call();
    this.#idle = undefined;
    resolve();
  }

  #nextCall(): (() => void | Promise<void>) | undefined {
    // Before the first sync, a missing owner would let another claim through.
    if (this.#wasFelixInSync) {
      for (const update of this.#services.flush()) this.#pending.set(update.path, update);
      if (this.#pending.size > 0 && this.#sentStatus !== "wait-for-ready") {
        const updates = [...this.#pending.values()];
        this.#pending = new Map();
        return () => this.#next.onUpdates(updates);
      }
    }
    const isPartial = !this.#wasFelixInSync || this.#pending.size > 0;
    const status = this.#status === "in-sync" && isPartial ? "resync" : this.#status;
    if (status === this.#sentStatus) return undefined;
    this.#sentStatus = status;
    return () => this.#next.onStatusUpdated(status);
  }
}

function isNode({ key }: Update): boolean {
  return key.type === "Resource" && key.kind === "Node";
}
