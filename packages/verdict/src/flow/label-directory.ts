import { compareStrings, setOrDelete } from "@bulrush/base";
import { compareOrders, Dispatcher, isStaged, policyIdText, type StateWorkload, workloadIdText } from "@bulrush/calc";
import {
  type Direction,
  NAMESPACE_LABEL,
  type NodeResource,
  type Policy,
  type PolicyKey,
  type ProfileResource,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { WorkloadEndpointID } from "@bulrush/proto";
import type { LabelReader } from "@bulrush/selector";
import { isKubernetesPolicy } from "./policy-name.ts";
import { labelFacts, mismatchText, podsText } from "./selector-text.ts";
import { podOwner } from "./pod-owner.ts";
import type { UnselectedPolicy } from "./flow.ts";

/** Maximum number of policies that an explanation lists as not selecting the workload. */
const MAX_UNSELECTED = 50;

/**
 * Indexes pod labels, Nodes and policy selectors, which explanations need but the calculation graph's output omits. It
 * must receive the same updates as the graph.
 */
export class LabelDirectory {
  readonly #dispatcher = new Dispatcher();
  /** Workload endpoints, keyed by `workloadIdText`. */
  readonly #workloads = new Map<string, WorkloadEndpoint>();
  readonly #nodes = new Map<string, NodeResource>();
  /** Policies, keyed by datastore path. */
  readonly #policies = new Map<string, { readonly key: PolicyKey; readonly value: Policy }>();
  readonly #profiles = new Map<string, ReadonlyMap<string, string>>();

  constructor() {
    this.#dispatcher.on("Policy", (key, value, path) => setOrDelete(this.#policies, path, value && { key, value }));
    this.#dispatcher.on("WorkloadEndpoint", (key, value) => setOrDelete(this.#workloads, workloadIdText(key), value));
    this.#dispatcher.on("Resource", (key, value) => {
      if (key.kind === "Node") setOrDelete(this.#nodes, key.name, value as NodeResource | undefined);
      if (key.kind !== "Profile") return;
      const labels = (value as ProfileResource | undefined)?.spec?.labelsToApply;
      setOrDelete(this.#profiles, key.name, labels && new Map(Object.entries(labels)));
    });
  }

  /** Applies datastore updates, which may arrive in any order. */
  onUpdates(updates: readonly Update[]): void {
    for (const update of updates) this.#dispatcher.dispatch(update);
  }

  /** See `Explainer.ownerOf`. */
  ownerOf(id: WorkloadEndpointID): string {
    const item = this.#workloads.get(workloadIdText(id));
    return item === undefined ? id.workload : podOwner(id.workload, item.generate_name, this.#labelsOf(item));
  }

  nodeOf(name: string): NodeResource | undefined {
    return this.#nodes.get(name);
  }

  /** Returns the global and same-namespace policies for `direction` whose selectors do not match the workload. */
  unselected({ id }: StateWorkload, direction: Direction): readonly UnselectedPolicy[] {
    const item = this.#workloads.get(workloadIdText(id));
    if (item === undefined) return [];
    const labels = this.#labelsOf(item);
    const out: (UnselectedPolicy & { readonly order: number | undefined })[] = [];
    for (const { key, value } of this.#policies.values()) {
      if (key.namespace !== "" && key.namespace !== labels.get(NAMESPACE_LABEL)) continue;
      if (isStaged(key) || value.untracked === true || value.pre_dnat === true) continue;
      const types = (value.types ?? []).map((type) => type.toLowerCase());
      if (types.length > 0 && !types.includes(direction)) continue;
      const policy = policyIdText(key);
      const mismatch = mismatchText(value.selector, labels);
      if (mismatch === "") continue;
      const why = isKubernetesPolicy(policy)
        ? `selects only ${podsText(value.selector)}; ${labelFacts([value.selector], id.workload, labels).join("; ")}`
        : mismatch;
      out.push({ tier: value.tier || "default", policy, why, order: value.order });
    }
    out.sort(
      (a, b) => compareStrings(a.tier, b.tier) || compareOrders(a.order, b.order) || compareStrings(a.policy, b.policy),
    );
    return out.slice(0, MAX_UNSELECTED).map(({ tier, policy, why }) => ({ tier, policy, why }));
  }

  #labelsOf({ labels, profile_ids }: WorkloadEndpoint): LabelReader {
    const parents = (profile_ids ?? []).map((name) => this.#profiles.get(name)).filter((map) => map !== undefined);
    return {
      get: (name) => labels?.get(name) ?? parents.find((map) => map.has(name))?.get(name),
    };
  }
}
