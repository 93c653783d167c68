import { compareStrings, getOrInsert, pushAll, setOrDelete } from "@bulrush/base";
import { type Family, familyOf } from "@bulrush/ip";
import { NAMESPACE_LABEL, sameValue, type StringMap } from "@bulrush/model";
import { internLabel, type LabelSet, lookupLabel } from "../labels/label-set.ts";
import { addressOfNet, NO_NETS } from "../sets/nets.ts";

/** Addresses in one list of Service backends. The rest are left out. */
const MAX_BACKENDS = 1000;
/** A Service whose selector text is longer is treated as having no selector. */
const MAX_SELECTOR_LENGTH = 2048;
/** Maximum number of distinct Service selectors that are evaluated for one pod. A pod with more backs no Service. */
const MAX_CANDIDATES = 64;

const NAMESPACE_KEY = internLabel(NAMESPACE_LABEL);

/** Converts a Service's selector to selector text. Returns "" if it is empty, too long or not made of labels. */
export function selectorText(selector: StringMap | undefined): string {
  const terms = Object.entries(selector ?? {});
  if (!terms.every(([name, value]) => /^\w[\w./-]{0,316}$/.test(name) && /^[\w.-]*$/.test(value))) return "";
  const text = terms.map(termText).sort().join(" && ");
  return text.length > MAX_SELECTOR_LENGTH ? "" : text;
}

/** Returns the term of a Service's selector that requires a label. */
export function termText([name, value]: readonly [string, string]): string {
  return `${name} == '${value}'`;
}

/** Splits the result of {@link selectorText}. */
export function splitSelectorText(selector: string): string[] {
  return selector === "" ? [] : selector.split(" && ");
}

/** An object with integer keys would be several times as large. */
type ByFamily<T> = Record<`v${Family}`, T>;

/** The pods of one namespace that a selector selects. Services with equal selectors share a group. */
class BackendGroup<Service> {
  readonly terms: readonly string[];
  readonly services: Set<Service> = new Set();
  /** Sorted. An address is listed once for each pod that has it. */
  readonly #addresses: ByFamily<string[]> = { v4: [], v6: [] };
  /** The lowest addresses in text order, as of the last flush. A list is replaced only if it changes. */
  readonly backends: ByFamily<readonly string[]> = { v4: NO_NETS, v6: NO_NETS };

  constructor(selector: string) {
    this.terms = splitSelectorText(selector);
  }

  count(address: string, change: 1 | -1): void {
    const list = this.#addresses[`v${familyOf(address)}`];
    let low = 0;
    let high = list.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((list[middle] as string) < address) low = middle + 1;
      else high = middle;
    }
    if (change > 0) list.splice(low, 0, address);
    else list.splice(low, 1);
  }

  /** Updates `backends`, and returns true if they changed. */
  refresh(): boolean {
    const changed = (["v4", "v6"] as const).filter((family) => {
      const lowest = this.#addresses[family]
        .values()
        .filter((address, i) => address !== this.#addresses[family][i - 1]);
      const next = lowest.take(MAX_BACKENDS).toArray();
      if (sameValue(next, this.backends[family])) return false;
      this.backends[family] = next.slice();
      return true;
    });
    return changed.length > 0;
  }
}

/** Merges lists of backends. They take turns, so that a large Service does not displace a small one at the limit. */
export function mergeBackends(lists: readonly (readonly string[])[]): readonly string[] {
  if (lists.length < 2) return lists[0] ?? [];
  const merged = new Set<string>();
  for (let i = 0, rest = lists; rest.length > 0 && merged.size < MAX_BACKENDS; i++) {
    rest = rest.filter((list) => i < list.length);
    for (const address of rest.map((list) => list[i] as string).sort()) merged.add(address);
  }
  return [...merged].slice(0, MAX_BACKENDS).sort();
}

/** A workload or peer group. */
export interface Pods {
  readonly labels: LabelSet;
  readonly nets: readonly string[];
}

interface Pod<Service> extends Pods {
  readonly namespace: string;
  groups: readonly BackendGroup<Service>[];
}

/** Lists each group under the one of its terms that the fewest others were listed under. */
type TermIndex<Service> = ReadonlyMap<string, readonly BackendGroup<Service>[]>;

interface Namespace<Service> {
  readonly pods: Set<Pod<Service>>;
  readonly groups: Map<string, BackendGroup<Service>>;
  /** Undefined from a change of the selectors until the next flush. */
  index: TermIndex<Service> | undefined;
}

interface Selecting {
  readonly namespace: string;
  /** The result of {@link selectorText}. */
  readonly selector: string;
}

/**
 * Finds the pods that Services select. Services have no budget, so their selectors stay out of the cluster's label
 * index, which stores every match. Each namespace has a {@link TermIndex} instead, and a pod is matched against a
 * bounded number of selectors. A tenant therefore affects only its own Services.
 */
export class ServiceBackends<Service extends Selecting> {
  readonly #pods = new Map<string, Pod<Service>>();
  readonly #namespaces = new Map<string, Namespace<Service>>();
  readonly #dirtyNamespaces = new Set<string>();
  readonly #dirtyGroups = new Set<BackendGroup<Service>>();

  /** Returns the addresses of the pods that a Service selects, as of the last flush. */
  backendsOf({ namespace, selector }: Service, family: Family): readonly string[] {
    return this.#namespaces.get(namespace)?.groups.get(selector)?.backends[`v${family}`] ?? NO_NETS;
  }

  countService(service: Service, change: 1 | -1): void {
    if (service.selector === "") return;
    const namespace = this.#touch(service.namespace);
    const { groups } = namespace;
    const group = groups.get(service.selector) ?? new BackendGroup<Service>(service.selector);
    if (change > 0) group.services.add(service);
    else group.services.delete(service);
    const isUsed = group.services.size > 0;
    if (isUsed !== groups.has(service.selector)) namespace.index = undefined;
    setOrDelete(groups, service.selector, isUsed ? group : undefined);
  }

  /** Sets the workload or peer group with this key path, or removes it if `item` is undefined. */
  setPod(path: string, item: Pods | undefined): void {
    const old = this.#pods.get(path);
    if (old !== undefined) {
      this.#assign(old, []);
      this.#touch(old.namespace).pods.delete(old);
      this.#pods.delete(path);
    }
    if (item === undefined) return;
    const { labels, nets } = item;
    const pod = { labels, nets, namespace: lookupLabel(labels, NAMESPACE_KEY) ?? "", groups: [] };
    const { index, pods } = this.#touch(pod.namespace);
    pods.add(pod);
    this.#pods.set(path, pod);
    if (index !== undefined) this.#match(pod, index);
  }

  /** Applies the changes since the last flush, and returns the Services whose backends changed. */
  flush(): Service[] {
    for (const name of this.#dirtyNamespaces) {
      const namespace = this.#touch(name);
      const { groups, pods } = namespace;
      if (pods.size + groups.size === 0) this.#namespaces.delete(name);
      if (namespace.index !== undefined) continue;
      // A pod's candidates depend on the order in which the selectors are added, so that order must be fixed.
      const index = (namespace.index = new Map<string, BackendGroup<Service>[]>());
      const sizeOf = (term: string): number => index.get(term)?.length ?? 0;
      for (const [, group] of [...groups].sort(([a], [b]) => compareStrings(a, b))) {
        const term = group.terms.reduce((best, each) => (sizeOf(each) < sizeOf(best) ? each : best));
        if (index.get(term)?.push(group) === undefined) index.set(term, [group]);
      }
      for (const pod of pods) this.#match(pod, index);
    }
    const changed = [...this.#dirtyGroups].flatMap((group) => (group.refresh() ? [...group.services] : []));
    this.#dirtyNamespaces.clear();
    this.#dirtyGroups.clear();
    return changed;
  }

  #touch(name: string): Namespace<Service> {
    this.#dirtyNamespaces.add(name);
    return getOrInsert(this.#namespaces, name, () => ({ pods: new Set(), groups: new Map(), index: undefined }));
  }

  #match(pod: Pod<Service>, index: TermIndex<Service>): void {
    const { labels } = pod;
    const candidates: BackendGroup<Service>[] = [];
    const terms = new Set<string>();
    for (let i = 0; i < labels.length; i += 2) terms.add(termText([labels[i] as string, labels[i + 1] as string]));
    for (const term of terms) {
      const found = index.get(term) ?? [];
      if (candidates.length + found.length > MAX_CANDIDATES) return this.#assign(pod, []);
      pushAll(candidates, found);
    }
    // The copy has no spare capacity.
    this.#assign(pod, candidates.filter((group) => group.terms.every((term) => terms.has(term))).slice());
  }

  #assign(pod: Pod<Service>, groups: readonly BackendGroup<Service>[]): void {
    const count = (group: BackendGroup<Service>, change: 1 | -1): void => {
      for (const net of pod.nets) group.count(addressOfNet(net), change);
      this.#dirtyGroups.add(group);
    };
    for (const group of pod.groups) if (!groups.includes(group)) count(group, -1);
    for (const group of groups) if (!pod.groups.includes(group)) count(group, 1);
    pod.groups = groups;
  }
}
