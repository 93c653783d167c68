import { setOrDelete } from "@bulrush/base";
import {
  type LabelMap,
  NAMESPACE_PROFILE_PREFIX,
  type NetworkSet,
  OVER_BUDGET_LABEL,
  type Policy,
  type ProfileResource,
  type Resource,
  type Rule,
  type StringMap,
  type Update,
} from "@bulrush/model";
import { tryParseSelectorCached } from "@bulrush/selector";
import { mayDeny } from "../rules/compile-rules.ts";
import { GlobalDenyRules, type SetLabels } from "./global-deny-rules.ts";

/**
 * Maximum number of over-budget NetworkSets per namespace against which rule selectors are evaluated. If a namespace
 * has more, every selector is assumed to match one of them.
 */
const MAX_EVALUATED_SETS = 16;

/** Values indexed by Kubernetes namespace and then by datastore key path. A namespace without values has no entry. */
type ByNamespace<T> = Map<string, Map<string, T>>;

/**
 * Makes deny and pass rules fail closed when they match a NetworkSet or EndpointSlice that exceeds a budget or limit.
 * Such an object arrives without its addresses, so the rule is rewritten to deny every peer. The policies of
 * other namespaces are not changed, so that a tenant cannot cut them off by exceeding a budget. For global policies, see
 * {@link GlobalDenyRules}.
 */
export class OverBudgetPeers {
  readonly #next: (update: Update) => void;
  /** The unmodified updates of the namespaced policies that have deny or pass rules. */
  readonly #policies: ByNamespace<Update> = new Map();
  readonly #setLabels: ByNamespace<LabelMap> = new Map();
  readonly #serviceNames: ByNamespace<string> = new Map();
  readonly #namespaceLabels = new Map<string, StringMap>();
  readonly #dirty = new Set<string>();
  readonly #globalRules = new GlobalDenyRules();

  constructor(next: (update: Update) => void) {
    this.#next = next;
  }

  /**
   * Passes a datastore update to the next stage. Rewrites a policy first if its deny or pass rules must fail closed.
   */
  onUpdate(update: Update): void {
    const { key, path, value } = update;
    if (key.type === "Policy" && key.namespace === "") return this.#next(this.#globalRules.onPolicy(update));
    if (key.type === "Policy") {
      const policy = value as Policy | undefined;
      const isTracked = policy?.inbound_rules?.some(mayDeny) || policy?.outbound_rules?.some(mayDeny);
      store(this.#policies, key.namespace, path, isTracked ? update : undefined);
      return this.#next(isTracked ? this.#close(key.namespace, update) : update);
    }
    if (key.type === "NetworkSet" && key.name.includes("/")) {
      const labels = (value as NetworkSet | undefined)?.labels;
      const namespace = key.name.slice(0, key.name.indexOf("/"));
      if (store(this.#setLabels, namespace, path, labels?.has(OVER_BUDGET_LABEL) ? labels : undefined))
        this.#dirty.add(namespace);
      this.#reportSet(namespace, path);
    } else if (key.type === "Resource" && key.kind === "KubernetesEndpointSlice") {
      const labels = (value as Resource | undefined)?.metadata?.labels;
      const service = labels?.[OVER_BUDGET_LABEL] && labels["kubernetes.io/service-name"];
      if (store(this.#serviceNames, key.namespace, path, service)) this.#dirty.add(key.namespace);
    } else if (key.type === "Resource" && key.kind === "Profile" && key.name.startsWith(NAMESPACE_PROFILE_PREFIX)) {
      const labels = (value as ProfileResource | undefined)?.spec?.labelsToApply;
      const namespace = key.name.slice(NAMESPACE_PROFILE_PREFIX.length);
      setOrDelete(this.#namespaceLabels, namespace, labels ?? undefined);
      if (this.#setLabels.has(namespace)) this.#dirty.add(namespace);
      for (const setPath of this.#setLabels.get(namespace)?.keys() ?? []) this.#reportSet(namespace, setPath);
    }
    this.#next(update);
  }

  /**
   * Resends policies to the calculation graph if the over-budget NetworkSets or EndpointSlices that concern them changed.
   */
  flush(): void {
    for (const namespace of this.#dirty)
      for (const update of this.#policies.get(namespace)?.values() ?? [])
        this.#next(this.#close(namespace, { ...update, type: "updated" }));
    this.#dirty.clear();
    for (const update of this.#globalRules.takeChanged()) this.#next(update);
  }

  #reportSet(namespace: string, path: string): void {
    const labels = this.#setLabels.get(namespace)?.get(path);
    this.#globalRules.onSet(path, labels && this.#withNamespaceLabels(namespace, labels));
  }

  #withNamespaceLabels(namespace: string, labels: LabelMap): SetLabels {
    const inherited = this.#namespaceLabels.get(namespace) ?? {};
    return { get: (name) => labels.get(name) ?? (Object.hasOwn(inherited, name) ? inherited[name] : undefined) };
  }

  #close(namespace: string, update: Update): Update {
    if (!this.#setLabels.has(namespace) && !this.#serviceNames.has(namespace)) return update;
    const services = new Set(this.#serviceNames.get(namespace)?.values());
    const close = (rule: Rule): Rule => {
      if (!mayDeny(rule)) return rule;
      const unknown = (["src", "dst"] as const).flatMap((side) => [
        ...(this.#selectsSet(namespace, rule[`${side}_selector`]) ? [`${side}_selector`, `!${side}_selector`] : []),
        ...(rule[`${side}_service_ns`] === namespace && services.has(rule[`${side}_service`] ?? "")
          ? [`${side}_service`]
          : []),
      ]);
      if (unknown.length === 0) return rule;
      return {
        ...Object.fromEntries(Object.entries(rule).filter(([field]) => !unknown.includes(field))),
        action: "deny",
      };
    };
    const policy = update.value as Policy;
    const rules = {
      inbound_rules: (policy.inbound_rules ?? []).map(close),
      outbound_rules: (policy.outbound_rules ?? []).map(close),
    };
    return { ...update, value: { ...policy, ...rules } };
  }

  #selectsSet(namespace: string, text: string | undefined): boolean {
    const sets = this.#setLabels.get(namespace);
    if (!text || sets === undefined) return false;
    if (sets.size > MAX_EVALUATED_SETS) return true;
    const parsed = tryParseSelectorCached(text);
    return sets
      .values()
      .some(
        (labels) =>
          !parsed.ok ||
          labels.get(OVER_BUDGET_LABEL) === "labels" ||
          parsed.selector.evaluate(this.#withNamespaceLabels(namespace, labels)),
      );
  }
}

/** Sets or deletes a value. Returns false if there was nothing to delete. */
function store<T>(all: ByNamespace<T>, namespace: string, path: string, value: T | undefined): boolean {
  const values = all.get(namespace);
  if (value !== undefined) all.set(namespace, (values ?? new Map<string, T>()).set(path, value));
  else if (!values?.delete(path)) return false;
  if (values?.size === 0) all.delete(namespace);
  return true;
}
