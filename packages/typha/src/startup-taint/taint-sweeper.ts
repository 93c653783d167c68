/**
 * Only an agent removes the startup taint in the ordinary course, but a Node's labels and taints, or the DaemonSet, can
 * change before the agent's pod exists. This module frees the Nodes that Typha tainted and that get no such pod.
 * Every replica does so, without a leader, because a second removal changes nothing.
 */
import { type Clock, messageOf, sleep } from "@bulrush/base";
import { isAddedTaint } from "@bulrush/datastore";
import { repellingTaints, selectsNode } from "@bulrush/kube/scheduling";
import type { Logger } from "@bulrush/runtime";
import type { V1DaemonSet, V1Node } from "@kubernetes/client-node";
import { coversNode } from "./agent-coverage.ts";
import type { TaintCluster } from "./taint-cluster.ts";

/** The pause between two sweeps. A sweep makes no request unless a Node has the taint. */
const SWEEP_INTERVAL_MS = 5000;
/** The pause after each Node, so that a large scale-up does not load the API server. */
const NODE_INTERVAL_MS = 100;

/** Why a Node may get no agent, and for how long that must hold before the Node is freed. */
interface Cause {
  readonly reason: string;
  readonly graceMs: number;
}
const NOT_NEEDED: Cause = { reason: "the cluster enforces no policy, or the taint is turned off", graceMs: 0 };
const NOT_COVERED: Cause = { reason: "the agents' DaemonSet does not cover the node", graceMs: 0 };
/** `kubectl replace --force` and Argo CD delete a DaemonSet to create it again. */
const NO_DAEMON_SET: Cause = { reason: "the agents' DaemonSet does not exist", graceMs: 60_000 };
/** For example, a quota refuses the pod, or it does not fit. The controller can also be minutes behind a large scale-up. */
const NO_POD: Cause = { reason: "no agent pod was scheduled on the node", graceMs: 300_000 };

interface TaintSweeperOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cluster: TaintCluster;
  /** The name of the agents' DaemonSet. */
  readonly daemonSet: string;
  /** Returns whether the taint is turned on, and the cluster enforces a policy. */
  readonly isNeeded: () => boolean;
  /** Returns the Nodes that have a startup taint, whoever added it. Empty until Typha is in sync. */
  readonly taintedNodes: () => readonly string[];
}

export class TaintSweeper {
  readonly #options: TaintSweeperOptions;
  /** Invariant: since `sinceMs`, every check of the Node has found `cause`. */
  readonly #suspects = new Map<string, { readonly cause: Cause; readonly sinceMs: number }>();
  #problem: string | undefined;

  constructor(options: TaintSweeperOptions) {
    this.#options = options;
  }

  /** Sweeps until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#sweep(signal).catch((error: unknown) => this.#warn(error, signal));
      await sleep(this.#options.clock, SWEEP_INTERVAL_MS, signal).catch(() => {});
    }
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    const { clock, cluster, taintedNodes } = this.#options;
    const names = new Set(taintedNodes());
    for (const name of this.#suspects.keys()) if (!names.has(name)) this.#suspects.delete(name);
    if (names.size === 0) return;

    const daemonSet = await cluster.daemonSet(this.#options.daemonSet);
    for (const name of names) {
      // One Node that cannot be freed must not hold back the others.
      await this.#check(name, daemonSet).catch((error: unknown) => this.#warn(error, signal));
      await sleep(clock, NODE_INTERVAL_MS, signal);
    }
  }

  async #check(name: string, daemonSet: V1DaemonSet | undefined): Promise<void> {
    const { clock, logger, cluster, isNeeded } = this.#options;
    const node = await cluster.node(name);
    let cause: Cause | undefined;
    if (node?.spec?.taints?.some(isAddedTaint)) cause = isNeeded() ? await this.#causeOf(node, daemonSet) : NOT_NEEDED;
    if (cause === undefined) {
      this.#suspects.delete(name);
      return;
    }
    const nowMs = clock.monotonicMs();
    const earlier = this.#suspects.get(name);
    const sinceMs = earlier?.cause === cause ? earlier.sinceMs : nowMs;
    this.#suspects.set(name, { cause, sinceMs });
    if (nowMs - sinceMs < cause.graceMs) return;
    if (await cluster.free(name)) logger.warn("Removed the startup taint", { node: name, reason: cause.reason });
    this.#suspects.delete(name);
  }

  /** Returns undefined if the Node has an agent pod, or can get one after a temporary taint has gone. */
  async #causeOf(node: V1Node, daemonSet: V1DaemonSet | undefined): Promise<Cause | undefined> {
    const pod = daemonSet?.spec?.template.spec;
    if (daemonSet === undefined || pod === undefined) return NO_DAEMON_SET;
    if (!selectsNode(pod, node)) return NOT_COVERED;
    // A pod stays on its node despite a later NoSchedule taint.
    if (await this.#options.cluster.hasPod(daemonSet, node.metadata?.name ?? "")) return undefined;
    if (!coversNode(pod, node)) return NOT_COVERED;
    const hasTemporaryTaint = repellingTaints(pod, node.spec?.taints ?? []).length > 0;
    return hasTemporaryTaint ? undefined : NO_POD;
  }

  #warn(error: unknown, signal: AbortSignal): void {
    const problem = messageOf(error);
    if (signal.aborted || problem === this.#problem) return;
    this.#problem = problem;
    this.#options.logger.warn("Failed to check whether tainted Nodes get an agent; retrying", { problem });
  }
}
