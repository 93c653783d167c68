import { compareStrings } from "@bulrush/base";
import { sameValue } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { excessText } from "../graph/config.ts";
import type { PolicyState } from "../policy/policy-state.ts";
import { isStaged } from "../state/id-text.ts";
import type { IpSetRegistry } from "./ip-set-registry.ts";
import type { DomainSet, MemberIndex, MemberSelector } from "./member-index.ts";

/** The number of names that a wildcard counts as, because each DNS reply is compared with every wildcard. */
const WILDCARD_COST = 5;

/** Returns the domain names of a network set, or undefined if it has none. `name` is that of its v1 key. */
export function domainSet(name: string, domains: readonly string[] = []): DomainSet | undefined {
  if (domains.length === 0) return undefined;
  const cost = domains.reduce((sum, pattern) => sum + (pattern.includes("*") ? WILDCARD_COST : 1), 0);
  return { name, namespace: name.slice(0, Math.max(0, name.indexOf("/"))), domains, cost };
}

/** The domain names that one selector gives to the rules of a scope. */
interface Selection {
  /** The cost of all sets that the rules of the scope select. */
  readonly needed: number;
  readonly selector: MemberSelector;
  readonly admitted: readonly DomainSet[];
  /** The sorted union of `admitted`. All rules with the selector share this array. */
  readonly domains: readonly string[];
  /** The first matching network set that does not fit, if any. */
  readonly omitted: string | undefined;
}

/** The policies that share a limit: the enforced or the staged policies of a namespace, or of the cluster. */
interface Scope {
  readonly namespace: string;
  /** For each policy, the destination IP set of each rule that can get domain names. */
  readonly policies: Map<PolicyState, readonly string[]>;
  /** By IP set ID, as of the last flush. */
  selections: ReadonlyMap<string, Selection>;
  isDirty: boolean;
}

/**
 * Gives each egress allow rule the domain names of the network sets that its destination selector matches. The names do
 * not affect the rule's ID, just as the networks of a set do not.
 *
 * A set costs its number of names for each rule that selects it. A scope admits its own sets, then the global ones, then
 * those of other namespaces, each starting with the cheapest, so that a tenant cannot displace the first two kinds.
 */
export class SetDomains {
  readonly #sets: IpSetRegistry;
  readonly #members: MemberIndex;
  readonly #limit: number;
  readonly #scopes = new Map<string, Scope>();
  /** The value of `MemberIndex.domainChanges` at the last flush. */
  #flushedAt = 0;
  #isDirty = false;

  constructor(sets: IpSetRegistry, members: MemberIndex, limit: number) {
    this.#sets = sets;
    this.#members = members;
    this.#limit = limit;
  }

  /**
   * Records the egress rules of a policy, which are empty if it is inactive. Returns them with the domain names as of the
   * last flush, and with the reason if any are left out.
   */
  apply(policy: PolicyState, rules: readonly DataplaneRule[]): { rules: readonly DataplaneRule[]; problem?: string } {
    const { namespace } = policy.id;
    const key = `${isStaged(policy.id)} ${namespace}`;
    // The addresses of a name are opened for tracked connections, after DNAT.
    const ids = policy.value?.untracked || policy.value?.pre_dnat ? [] : rules.flatMap((rule) => peerOf(rule) ?? []);
    const scope = this.#scopes.get(key) ?? { namespace, policies: new Map(), selections: new Map(), isDirty: false };
    if (!sameValue(scope.policies.get(policy) ?? [], ids)) {
      if (ids.length > 0) scope.policies.set(policy, ids);
      else scope.policies.delete(policy);
      if (scope.policies.size > 0) this.#scopes.set(key, scope);
      else this.#scopes.delete(key);
      this.#isDirty = scope.isDirty = true;
    }
    if (ids.length === 0 || scope.selections.size === 0) return { rules };
    const cut = ids.map((id) => scope.selections.get(id)).find((selection) => selection?.omitted);
    const excess = cut && excessText(cut.needed, "names in rules", this.#limit, "rules");
    return {
      rules: rules.map((rule) => {
        const domains = scope.selections.get(peerOf(rule) ?? "")?.domains;
        return domains?.length ? { ...rule, dst_domains: domains } : rule;
      }),
      ...(cut && { problem: `Allow rules omit the domain names of network set ${cut.omitted}: ${excess}` }),
    };
  }

  /** Returns the policies whose rules must be applied again. Call it after the IP sets are flushed. */
  flush(): PolicyState[] {
    const since = this.#flushedAt;
    const now = this.#members.domainChanges;
    if (now === 0 || (now === since && !this.#isDirty)) return [];
    this.#flushedAt = now;
    this.#isDirty = false;
    return [...this.#scopes.values()].flatMap((scope) => {
      const old = scope.selections;
      if (!scope.isDirty && old.values().every(({ selector }) => selector.domainsChangedAt <= since)) return [];
      scope.selections = this.#select(scope);
      scope.isDirty = false;
      const isChanged = (id: string): boolean => {
        const before = old.get(id);
        const after = scope.selections.get(id);
        return (before?.domains ?? NONE) !== (after?.domains ?? NONE) || before?.omitted !== after?.omitted;
      };
      return [...scope.policies].flatMap(([policy, ids]) => (ids.some(isChanged) ? policy : []));
    });
  }

  #select({ namespace, policies, selections: old }: Scope): Map<string, Selection> {
    const costs = new Map<DomainSet, number>();
    const selectors = [...Map.groupBy([...policies.values()].flat(), String)].flatMap(([id, uses]) => {
      const spec = this.#sets.specOf(id);
      if (spec?.kind !== "selector") return [];
      const selector = this.#members.activeSelector(spec.selector);
      for (const set of selector.domainSets ?? []) costs.set(set, (costs.get(set) ?? 0) + set.cost * uses.length);
      return { id, selector };
    });
    const rankOf = (set: DomainSet): number => (set.namespace === namespace ? 0 : set.namespace === "" ? 1 : 2);
    const ranked = [...costs].sort(
      ([a, x], [b, y]) => rankOf(a) - rankOf(b) || x - y || compareStrings(a.name, b.name),
    );
    const needed = costs.values().reduce((sum, cost) => sum + cost, 0);
    let room = this.#limit;
    for (const [set, cost] of ranked) {
      if (cost > room) continue;
      room -= cost;
      costs.delete(set);
    }
    return new Map(
      selectors.map(({ id, selector }) => {
        const { fits = [], exceeds = [] } = Object.groupBy(selector.domainSets ?? [], (set) =>
          costs.has(set) ? "exceeds" : "fits",
        );
        const [omitted] = exceeds.map(({ name }) => name).sort();
        return [id, { selector, admitted: fits, domains: unionOf(fits, old.get(id)), omitted, needed }];
      }),
    );
  }
}

const NONE: readonly string[] = [];

/** Returns the destination IP set of an allow rule. A rule with only named ports has none, and matches no network set. */
function peerOf({ action, dst_domains, dst_ip_set_ids: ids }: DataplaneRule): string | undefined {
  return action === "allow" && dst_domains === undefined && ids?.length === 1 ? ids[0] : undefined;
}

/** Returns the sorted names of `sets`, as the array of `old` if they are the same. */
function unionOf(sets: readonly DomainSet[], old: Selection | undefined): readonly string[] {
  if (sets.length === 0) return NONE;
  if (old?.admitted.length === sets.length && sets.every((set, i) => set === old.admitted[i])) return old.domains;
  const domains = [...new Set(sets.flatMap((set) => set.domains))].sort();
  return old && sameValue(old.domains, domains) ? old.domains : domains;
}
