import { addCount, assert, getOrInsert, hashSuffix, InternPool, must } from "@bulrush/base";
import { type Address, cidrOf, containsAddress, formatCidr, parseCidr } from "@bulrush/ip";
import { type EndpointPort, type LabelMap, NAMESPACE_PROFILE_PREFIX, sameValue } from "@bulrush/model";
import type { Selector } from "@bulrush/selector";
import { hasMatch, IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import { LabelIndex } from "../labels/label-index.ts";
import { type LabelSet, mergeLabelSets } from "../labels/label-set.ts";
import type { ProfileLabelIndex } from "../labels/profile-labels.ts";
import type { ActiveIpSet } from "./active-ip-set.ts";
import { type IpSetSpec, type NamedPortSetSpec, portProtocol, type ServiceSetSpec } from "./ip-set-spec.ts";
import { addressOfNet, NO_NETS } from "./nets.ts";

export const NO_PORTS: readonly EndpointPort[] = [];

/** Number of pending selector match changes at which the IP set member index requests a flush. */
const MAX_PENDING = 100_000;

/** Except for workloads, an item with more addresses than this is a source of its own in {@link MemberSelector.costs}. */
const MAX_POOLED_NETS = 64;

/** The addresses and named ports that an endpoint or network set contributes to IP sets. */
interface Contribution {
  readonly nets: readonly string[];
  readonly ports: readonly EndpointPort[];
}

/**
 * An item of the kind "workloads" is a workload endpoint or a peer group. Its costs are a sum over its addresses, so
 * that they do not depend on how workloads are grouped. A "host" is a host endpoint or a Node.
 */
type ItemKind = "workloads" | "host" | "network-set";

/** The input of {@link MemberIndex.setItem}. `nets` must be canonical. */
export interface Member extends Contribution {
  /** Must not change for a key path. */
  readonly kind: ItemKind;
  readonly labels: LabelSet;
  readonly profiles: readonly string[];
  readonly uidHash?: number | undefined;
}

/** The indexes that populate the IP sets of selectors. */
export interface MemberIndexes {
  /** All endpoints, peer groups and network sets. */
  readonly members: MemberIndex;
  /** The same without the workloads of other hosts. */
  readonly local: MemberIndex;
  /** Nodes have their own index, so that endpoint selectors cannot match them. They inherit no labels. */
  readonly nodes: MemberIndex;
}

/** Returns the index that populates an IP set. */
export function indexFor(indexes: MemberIndexes, spec: Exclude<IpSetSpec, ServiceSetSpec>): MemberIndex {
  if (spec.kind === "node") return indexes.nodes;
  return spec.isLocal ? indexes.local : indexes.members;
}

/** An endpoint, peer group, network set or Node that selectors can match. */
export interface LabeledItem {
  /** The datastore key path. */
  readonly path: string;
  /** The item's own and inherited labels. */
  readonly labels: LabelMap;
}

/** The domain names of a network set. */
export interface DomainSet {
  /** The name in the set's v1 key, which includes its namespace. */
  readonly name: string;
  readonly namespace: string;
  readonly domains: readonly string[];
  /** The cost of `domains` in one rule. */
  readonly cost: number;
}

/** Upper bounds on the members that one source adds to an address set and to a named port set. */
interface SourceCosts {
  addresses: number;
  /** For a set of all port names. An address without ports counts once, because matching it takes time. */
  ports: number;
  /** The same for a set of one port name. */
  portsPerName: number;
  /** The number of network sets. They add no ports, but matching them takes time. */
  networkSets: number;
  /** The part of `addresses` that is in network sets. */
  networkSetAddresses: number;
}

/** A selector and the IP sets derived from it, which hold either addresses or named ports. */
export class MemberSelector extends IndexedSelector {
  sets: readonly ActiveIpSet[] = [];
  refCount = 0;
  /** True from the creation of this selector until the next flush of IP set changes. */
  isNew = true;
  /**
   * Upper bounds on the member counts of this selector's address IP set and named port IP set, by source. A source is
   * a namespace, or "" for cluster-scoped items. Unless it stands for workloads, a space follows, and then the key path
   * of a large network set.
   */
  readonly costs: Map<string, SourceCosts> = new Map();
  /** The matching network sets that have domain names. Created with the first of them. */
  domainSets: Set<DomainSet> | undefined;
  /** The value of {@link MemberIndex.domainChanges} after the last change to `domainSets`. */
  domainsChangedAt = 0;
}

/** An endpoint or network set, with the addresses and ports that it contributes to matching IP sets. */
class MemberItem extends IndexedItem<MemberSelector> {
  nets: readonly string[] = NO_NETS;
  ports: readonly EndpointPort[] = NO_PORTS;
  /** The largest number of `ports` that share a name, and at least 1. */
  portsPerName = 1;
  source = "";
  /** Distinguishes pods with the same name. */
  uidHash: number | undefined;
  kind: ItemKind = "host";
  domains: DomainSet | undefined;
}

/**
 * Populates selector and named port IP sets from endpoints, peer groups and network sets.
 *
 * Matches and costs are updated at once, but members only on `flush`. In between, the graph removes the IP sets that
 * have become too expensive, so their members are never expanded.
 *
 * Invariant: after a flush, a member's reference count equals the number of times that matching items contribute it.
 */
export class MemberIndex {
  readonly #items = new Map<string, MemberItem>();
  readonly #ports = new InternPool<readonly EndpointPort[]>(1 << 12, samePorts);
  /** Active selectors, keyed by canonical text. */
  readonly #selectors = new Map<string, MemberSelector>();
  readonly #index: LabelIndex<MemberItem, MemberSelector>;
  /**
   * For each selector, the endpoints and network sets that changed since the last flush. Each maps to its previous
   * contribution to the selector's IP sets.
   */
  readonly #pending = new Map<MemberSelector, Map<MemberItem, Contribution | undefined>>();
  #pendingCount = 0;
  /** Running total of the absolute cost changes of IP sets. It determines when the last guard must check again. */
  matchChurn = 0;
  /** The number of times that a selector has gained or lost a network set with domain names. */
  domainChanges = 0;

  constructor(profiles: ProfileLabelIndex) {
    this.#index = new LabelIndex((selector, item, sign) => this.#onMatch(selector, item, sign), this.#items, profiles);
  }

  /** The endpoints and network sets, by key path. */
  get items(): ReadonlyMap<string, Readonly<Pick<MemberItem, "kind" | "labels" | "nets" | "uidHash">>> {
    return this.#items;
  }

  /** Returns the first `limit` items that have an address. Scans all items. */
  itemsAt(address: Address, limit: number): LabeledItem[] {
    const host = formatCidr(cidrOf(address));
    const hostLength = host.slice(host.indexOf("/"));
    // Nets are canonical, so the many single addresses need no parsing.
    const covers = (net: string): boolean => {
      const cidr = net.endsWith(hostLength) ? undefined : parseCidr(net);
      return cidr === undefined ? net === host : containsAddress(cidr, address);
    };
    return this.#items
      .entries()
      .filter(([, { nets }]) => nets.some(covers))
      .take(limit)
      .map(([path, item]) => ({ path, labels: mergeLabelSets([item, ...item.parents].map(({ labels }) => labels)) }))
      .toArray();
  }

  get selectorCount(): number {
    return this.#selectors.size;
  }

  /** True if so many IP set changes are pending that the caller should flush them now, to limit memory use. */
  get isFull(): boolean {
    return this.#pendingCount >= MAX_PENDING;
  }

  get evaluations(): number {
    return this.#index.evaluations;
  }

  /** Adds or updates the item with this datastore key path. Returns true if the item is new. */
  setItem(path: string, { kind, labels, nets, ports, profiles, uidHash }: Member): boolean {
    let item = this.#items.get(path);
    const isNew = item === undefined;
    if (item === undefined) this.#items.set(path, (item = new MemberItem()));
    item.kind = kind;
    const profile = profiles.find((name) => name.startsWith(NAMESPACE_PROFILE_PREFIX)) ?? "";
    const namespace = profile.slice(NAMESPACE_PROFILE_PREFIX.length);
    const pool = nets.length <= MAX_POOLED_NETS ? "" : path;
    // All cluster-scoped items have the same free copies, so they share a source.
    const isBare = kind === "workloads" || (namespace === "" && pool === "");
    const source = isBare ? namespace : `${namespace} ${pool}`;
    const isSameButForNets = source === item.source && samePorts(item.ports, ports);
    if (!isSameButForNets || !sameValue(item.nets, nets)) {
      const before = this.matchChurn;
      for (const selector of item.matches) this.#onMatch(selector, item, -1);
      const removed = this.matchChurn - before;
      item.nets = nets;
      item.source = source;
      item.ports = this.#ports.intern(hashPorts(ports), ports);
      if (!isSameButForNets) item.portsPerName = portsPerName(ports);
      for (const selector of item.matches) this.#onMatch(selector, item, 1);
      const added = this.matchChurn - before - removed;
      // Otherwise one new pod would count as the replacement of its whole peer group, and cause needless reviews.
      if (isSameButForNets) this.matchChurn = before + Math.abs(added - removed);
    }
    item.uidHash = uidHash;
    // A workload without addresses is in no peer group, so it must not add to the costs.
    if (kind === "workloads" && nets.length === 0) this.#index.removeItem(item);
    else this.#index.setItem(item, labels, profiles);
    return isNew;
  }

  /** Sets the domain names of a network set that was added with `setItem`. */
  setDomains(path: string, domains: DomainSet | undefined): void {
    const item = must(this.#items.get(path), "a network set");
    if (sameValue(item.domains, domains)) return;
    for (const selector of item.matches) this.#onDomains(selector, item, -1);
    item.domains = domains;
    for (const selector of item.matches) this.#onDomains(selector, item, 1);
  }

  /** Returns the state of the selector of an IP set that is being tracked. */
  activeSelector({ text }: Selector): MemberSelector {
    return must(this.#selectors.get(text), "the selector of an IP set");
  }

  /** Removes an endpoint or network set. Returns true if it existed. */
  removeItem(path: string): boolean {
    const item = this.#items.get(path);
    if (item === undefined) return false;
    this.#items.delete(path);
    this.#index.removeItem(item);
    return true;
  }

  /**
   * Rematches selectors against the endpoints and network sets that inherit labels from a changed profile. Calls
   * `afterItem` after each of them; that callback may call `flush`.
   */
  onProfileChanged(name: string, afterItem: () => void): void {
    this.#index.onProfileChanged(name, afterItem);
  }

  /**
   * Tracks the matches and costs of a selector until `release` is called. Call `flush` before changing another endpoint
   * or network set.
   */
  retain(parsed: Selector): MemberSelector {
    const selector = this.#selectorOf(parsed);
    if (selector.refCount++ === 0) this.#index.addSelector(selector);
    return selector;
  }

  release(selector: MemberSelector): void {
    if (--selector.refCount > 0) return;
    this.#selectors.delete(selector.text);
    this.#pending.delete(selector);
    this.#index.removeSelector(selector);
  }

  /** Stops tracking an IP set, without reporting the removal of individual members. */
  removeSet(set: ActiveIpSet): void {
    const selector = this.activeSelector(selectorOfSet(set));
    selector.sets = selector.sets.filter((other) => other !== set);
    this.release(selector);
  }

  /** Applies the pending changes to the tracked IP sets, and starts tracking `newSets`. */
  flush(newSets: readonly ActiveIpSet[]): void {
    const additions = Map.groupBy(newSets, (set) => this.#selectorOf(selectorOfSet(set)));
    const unindexed = [...additions.keys()].filter(({ refCount }) => refCount === 0);
    for (const [selector, sets] of additions) {
      selector.refCount += sets.length;
      if (!selector.isNew) continue;
      selector.sets = sets.slice();
      additions.delete(selector);
    }
    this.#index.addSelectors(unindexed);
    for (const [selector, changes] of this.#pending) {
      selector.isNew = false;
      for (const set of selector.sets) {
        // Add the new members first, so that an unchanged member's reference count never drops to zero.
        for (const item of changes.keys()) if (hasMatch(item.matches, selector)) addMembers(set, item);
        for (const old of changes.values()) if (old !== undefined) removeMembers(set, old);
      }
    }
    this.#pending.clear();
    this.#pendingCount = 0;
    for (const [selector, sets] of additions) {
      selector.sets = selector.sets.concat(sets);
      this.#index.forEachMatch(selector, (item) => {
        for (const set of sets) addMembers(set, item);
      });
    }
  }

  #selectorOf(parsed: Selector): MemberSelector {
    let selector = this.#selectors.get(parsed.text);
    if (selector === undefined) {
      this.#selectors.set(parsed.text, (selector = new MemberSelector(parsed)));
      this.#pending.set(selector, new Map());
    }
    return selector;
  }

  #onDomains(selector: MemberSelector, { domains }: MemberItem, sign: 1 | -1): void {
    if (domains === undefined) return;
    if (sign > 0) (selector.domainSets ??= new Set()).add(domains);
    else selector.domainSets?.delete(domains);
    selector.domainsChangedAt = ++this.domainChanges;
  }

  #onMatch(selector: MemberSelector, item: MemberItem, sign: 1 | -1): void {
    if (selector.refCount === 0) return;
    this.#onDomains(selector, item, sign);
    const costs = getOrInsert(selector.costs, item.source, noCosts);
    const addresses = item.nets.length || 1;
    costs.addresses += sign * addresses;
    if (item.kind === "network-set") {
      costs.networkSets += sign;
      costs.networkSetAddresses += sign * addresses;
    } else {
      const portAddresses = item.kind === "host" && item.ports.length === 0 ? 1 : addresses;
      costs.ports += sign * portAddresses * (item.ports.length || 1);
      costs.portsPerName += sign * portAddresses * item.portsPerName;
    }
    if (costs.addresses === 0) selector.costs.delete(item.source);
    if (!selector.isNew) this.matchChurn += itemCost(item) * (selector.sets.length || 1);
    let changes = this.#pending.get(selector);
    if (changes === undefined) this.#pending.set(selector, (changes = new Map()));
    if (changes.has(item)) return;
    changes.set(item, sign > 0 ? undefined : { nets: item.nets, ports: item.ports });
    this.#pendingCount++;
  }
}

/**
 * Returns an upper bound on the number of members, and so on the work, that an endpoint or network set adds to one IP
 * set.
 */
function itemCost({ nets, ports }: Contribution): number {
  return (nets.length || 1) * (ports.length || 1);
}

function noCosts(): SourceCosts {
  return { addresses: 0, ports: 0, portsPerName: 0, networkSets: 0, networkSetAddresses: 0 };
}

/** The containers of a pod may give the same name to different ports. */
function portsPerName(ports: readonly EndpointPort[]): number {
  if (ports.length < 2) return 1;
  const counts = new Map<string, number>();
  for (const { name } of ports) addCount(counts, name, 1);
  return counts.values().reduce((most, count) => Math.max(most, count));
}

function selectorOfSet({ spec }: ActiveIpSet): Selector {
  assert(spec.kind !== "service", () => `IP set ${spec.id} is not based on a selector`);
  return spec.selector;
}

function addMembers(set: ActiveIpSet, { nets, ports }: Contribution): void {
  const { spec } = set;
  if (spec.kind !== "named-port") for (let i = 0; i < nets.length; i++) set.add(nets[i] as string);
  else for (const member of portMembers(spec, nets, ports)) set.add(member);
}

function removeMembers(set: ActiveIpSet, { nets, ports }: Contribution): void {
  const { spec } = set;
  if (spec.kind !== "named-port") for (let i = 0; i < nets.length; i++) set.remove(nets[i] as string);
  else for (const member of portMembers(spec, nets, ports)) set.remove(member);
}

/** Returns the distinct `address,protocol:port` members that an endpoint contributes to a named port IP set. */
function portMembers(
  spec: NamedPortSetSpec,
  nets: readonly string[],
  ports: readonly EndpointPort[],
): ReadonlySet<string> {
  const out = new Set<string>();
  for (const port of ports) {
    if (!spec.names.has(port.name)) continue;
    const protocol = portProtocol(port.protocol);
    if (protocol === undefined || (spec.protocol !== "any" && spec.protocol !== protocol)) continue;
    for (const net of nets) out.add(`${addressOfNet(net)},${protocol}:${port.port}`);
  }
  return out;
}

function hashPorts(ports: readonly EndpointPort[]): number {
  return ports.reduce((hash, { name, port }) => hashSuffix(hash + port, name), 0);
}

function samePorts(a: readonly EndpointPort[], b: readonly EndpointPort[]): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  return a.every(
    ({ name, port, protocol }, i) => name === b[i]?.name && port === b[i]?.port && protocol === b[i]?.protocol,
  );
}
