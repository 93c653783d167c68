/**
 * A cluster's size changes long after its install, so Typha sets its own Deployment's scale. Every replica does so,
 * without a leader: they compute the same count, and a write fails if another one came first.
 */
import { type Clock, messageOf, sleep } from "@bulrush/base";
import { replicaCount } from "@bulrush/fleet";
import type { Logger } from "@bulrush/runtime";
import type { Scale, ScaleTarget } from "./scale-target.ts";

const POLL_MS = 5000;
/** Short, so that the first replica adds the others while `helm install --wait` still waits. */
const STARTUP_POLL_MS = 250;
const STARTUP_MS = 60_000;
/** How long a surplus must last before one replica is removed. */
const SCALE_DOWN_DELAY_MS = 300_000;
/** While replicas lack a node, Nodes are listed again after this time per Node, which bounds the cost at any size. */
const RECOUNT_MS_PER_NODE = 60;

/** What a replica knows about the load. */
export interface ReplicaDemand {
  readonly nodes: number;
  /** Connections per node. Undefined until they have been counted. */
  readonly syncerTypes: number | undefined;
  /** The upper bound of the connection limit. */
  readonly upper: number;
  /** False if these numbers may be out of date. */
  readonly isCurrent: boolean;
}

interface ScalerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly target: ScaleTarget;
  /** Returns undefined until the nodes have been counted, and while the number of replicas is fixed. */
  readonly demand: () => ReplicaDemand | undefined;
}

export class Scaler {
  readonly #options: ScalerOptions;
  #problem: string | undefined;
  /** Invariant: since `sinceMs`, every poll has found exactly `replicas` replicas, and that they were too many. */
  #surplus: { readonly replicas: number; readonly sinceMs: number } | undefined;
  #counted: { resourceVersion: string; enough: number; capacity: number; expiresMs: number } | undefined;

  constructor(options: ScalerOptions) {
    this.#options = options;
  }

  /** Why the last attempt failed, or undefined if it succeeded. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Scales the Deployment until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    const startedAtMs = clock.monotonicMs();
    while (!signal.aborted) {
      const demand = this.#options.demand();
      try {
        if (demand === undefined) this.#surplus = undefined;
        else await this.#reconcile(demand);
        this.#problem = undefined;
      } catch (error) {
        if (signal.aborted) return;
        const problem = messageOf(error);
        if (problem !== this.#problem) logger.warn("Failed to scale the Typha Deployment; retrying", { problem });
        this.#problem = problem;
        this.#surplus = undefined;
      }
      const isStarting = demand === undefined && clock.monotonicMs() - startedAtMs < STARTUP_MS;
      await sleep(clock, isStarting ? STARTUP_POLL_MS : POLL_MS, signal).catch(() => {});
    }
  }

  async #reconcile({ nodes, syncerTypes, upper, isCurrent }: ReplicaDemand): Promise<void> {
    const { target, logger } = this.#options;
    const scale = await target.read();
    const previous = scale.replicas;
    // An administrator has stopped Typha. A HorizontalPodAutoscaler respects that too.
    if (previous === 0) return;

    const needed = replicaCount(nodes, syncerTypes, upper);
    const hasSurplus = needed < previous && isCurrent && syncerTypes !== undefined;
    const wanted = this.#hasSurplusLasted(hasSurplus, previous) ? previous - 1 : Math.max(needed, previous);
    // Replicas beyond the capacity have no node and serve nobody, so they are removed without a delay.
    const capacity = await this.#capacity(scale, wanted, nodes);
    const replicas = Math.max(1, Math.min(wanted, capacity));
    if (replicas === previous) return;
    if (await target.write(scale, replicas))
      logger.info("Scaled the Typha Deployment", { replicas, previous, needed, nodes });
  }

  /** Records whether `replicas` are too many, and returns true once they have been for long enough. */
  #hasSurplusLasted(hasSurplus: boolean, replicas: number): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (!hasSurplus) this.#surplus = undefined;
    else if (this.#surplus?.replicas !== replicas) this.#surplus = { replicas, sinceMs: nowMs };
    return this.#surplus !== undefined && nowMs - this.#surplus.sinceMs >= SCALE_DOWN_DELAY_MS;
  }

  /** Returns how many replicas fit, from the last count if that still applies. */
  async #capacity(scale: Scale, enough: number, nodes: number): Promise<number> {
    const { clock, target } = this.#options;
    const { resourceVersion } = scale;
    const last = this.#counted;
    const isUnchanged = last?.resourceVersion === resourceVersion && last.enough === enough;
    if (isUnchanged && clock.monotonicMs() < last.expiresMs) return last.capacity;

    const { scheduled, capacity } = await target.place(scale, enough);
    // The loss of a pod changes the Deployment's status, but a node that becomes usable does not.
    const expiresMs = scheduled >= enough ? Infinity : clock.monotonicMs() + nodes * RECOUNT_MS_PER_NODE;
    this.#counted = { resourceVersion, enough, capacity, expiresMs };
    return capacity;
  }
}
