import type { Rejection } from "@bulrush/calc";
import { objectName } from "@bulrush/model";
import type { Logger, Metrics } from "@bulrush/runtime";

/**
 * Maximum number of rejected policies per namespace that get their own metric series, or their own log line in one
 * update. The admin API lists every rejected policy.
 */
const MAX_NAMED_PER_NAMESPACE = 100;

type Stage = "validation" | "graph" | "dataplane";

/**
 * Uses the log, a metric and the admin API to report the policies that failed closed on this node. Such policies do not
 * affect readiness. Otherwise a tenant could block the agent's rollout.
 */
export class RejectedPolicies {
  readonly #logger: Logger;
  readonly #current: Record<Stage, readonly Rejection[]> = { validation: [], graph: [], dataplane: [] };

  constructor(logger: Logger, metrics: Metrics) {
    this.#logger = logger;
    metrics.gaugeFamilyFrom(
      {
        name: "bulrush_agent_rejected_policies",
        help: "1 for each policy that failed closed on this node, up to 100 per namespace",
        labels: ["kind", "namespace", "name"],
      },
      () => bounded(this.list()).map(({ kind, namespace, name }) => [{ kind, namespace, name }, 1]),
    );
  }

  /** The policies whose rules only the dataplane has replaced, so the desired state still has them as written. */
  get byDataplane(): readonly Rejection[] {
    return this.#current.dataplane;
  }

  list(): Rejection[] {
    return Object.values(this.#current).flat();
  }

  /**
   * Replaces the list of policies that one stage of the agent has rejected, and logs the changes. Returns whether it
   * changed.
   */
  update(stage: Stage, next: readonly Rejection[]): boolean {
    const old = this.#current[stage];
    if (old.length === next.length && old.every((rejection, i) => rejection === next[i])) return false;
    this.#current[stage] = next;
    for (const rejection of bounded(without(next, old)))
      this.#logger.warn("Policy failed closed", { policy: objectName(rejection), reason: rejection.reason });
    for (const rejection of bounded(without(old, next)))
      this.#logger.info("Policy is no longer rejected", { policy: objectName(rejection) });
    return true;
  }
}

function without(list: readonly Rejection[], others: readonly Rejection[]): Rejection[] {
  const ids = new Set(others.map(objectName));
  return list.filter((rejection) => !ids.has(objectName(rejection)));
}

function bounded(list: readonly Rejection[]): Rejection[] {
  const groups = Map.groupBy(list, ({ namespace }) => namespace);
  return [...groups.values()].flatMap((group) => group.slice(0, MAX_NAMED_PER_NAMESPACE));
}
