import { getOrInsert } from "@bulrush/base";
import type { ObservedFlow } from "@bulrush/dataplane";
import type { Sample } from "@bulrush/runtime";

/** Further namespaces, and further policies of a namespace, are counted under {@link OTHERS}. */
const MAX_NAMESPACES = 100;
const MAX_POLICIES_PER_NAMESPACE = 20;
const OTHERS = "(others)";
/** A series that has not grown for this long is removed, so that deleted namespaces and policies free their places. */
const IDLE_MS = 24 * 3_600_000;

interface Series {
  count: number;
  lastMs: number;
}

/** Counts denied connections by the namespace of the local pod and by policy, with bounded cardinality. */
export class DenialCounter {
  readonly #namespaces = new Map<string, Map<string, Series>>();

  add({ decision, isOngoing, workload }: ObservedFlow, count: number, nowMs: number): void {
    // The count of an ongoing flow is no increment.
    if (decision.verdict !== "deny" || isOngoing) return;
    const namespace = workload?.split("/")[0] ?? "";
    const policy = decision.policy || (decision.builtIn === undefined ? "(default deny)" : "(built-in)");
    const policies = boundedEntry(this.#namespaces, namespace, MAX_NAMESPACES, () => new Map<string, Series>());
    const series = boundedEntry(policies, policy, MAX_POLICIES_PER_NAMESPACE, () => ({ count: 0, lastMs: nowMs }));
    series.count += count;
    series.lastMs = nowMs;
  }

  /** Returns the series, and removes the idle ones. */
  collect(nowMs: number): Sample<"namespace" | "policy">[] {
    const samples: Sample<"namespace" | "policy">[] = [];
    for (const [namespace, policies] of this.#namespaces) {
      for (const [policy, { count, lastMs }] of policies) {
        if (nowMs - lastMs > IDLE_MS) policies.delete(policy);
        else samples.push([{ namespace, policy }, count]);
      }
      if (policies.size === 0) this.#namespaces.delete(namespace);
    }
    return samples;
  }
}

function boundedEntry<T extends object>(map: Map<string, T>, key: string, limit: number, create: () => T): T {
  const fits = map.has(key) || map.size < limit;
  return getOrInsert(map, fits ? key : OTHERS, create);
}
