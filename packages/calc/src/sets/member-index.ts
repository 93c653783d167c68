import { assert } from "@bulrush/base";
import { formatAddress, parseCidr } from "@bulrush/ip";
import type { EndpointPort } from "@bulrush/model";
import { IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import { LabelIndex } from "../labels/label-index.ts";
import type { LabelKeys, LabelSet } from "../labels/label-set.ts";
import type { ProfileLabels } from "../labels/profile-labels.ts";
import type { ActiveIpSet } from "./active-ip-set.ts";
import type { NamedPortSetSpec } from "./ip-set-spec.ts";
import { NO_NETS } from "./nets.ts";

export const NO_PORTS: readonly EndpointPort[] = [];

/** A selector and the address and named port IP sets derived from it. */
class MemberSelector extends IndexedSelector {
  addressSet: ActiveIpSet | undefined;
  namedPortSets: readonly ActiveIpSet[] = [];
}

/** An endpoint or network set, with the addresses and ports that it contributes to matching IP sets. */
class MemberItem extends IndexedItem<MemberSelector> {
  nets: readonly string[] = NO_NETS;
  ports: readonly EndpointPort[] = NO_PORTS;
}

/**
 * Populates selector and named port IP sets from all endpoints and network sets in the cluster.
 *
 * Invariant: a member's reference count equals the number of matching items that contribute it.
 */
export class MemberIndex {
  readonly #keys: LabelKeys;
  readonly #items = new Map<string, MemberItem>();
  /** Active selectors, keyed by canonical text. */
  readonly #selectors = new Map<string, MemberSelector>();
  readonly #index: LabelIndex<MemberItem, MemberSelector>;

  constructor(keys: LabelKeys, profiles: ProfileLabels) {
    this.#keys = keys;
    this.#index = new LabelIndex(
      {
        onMatchStarted: (selector, item) => {
          if (selector.addressSet !== undefined) addMembers(selector.addressSet, item.nets, item.ports);
          for (const set of selector.namedPortSets) addMembers(set, item.nets, item.ports);
        },
        onMatchStopped: (selector, item) => {
          if (selector.addressSet !== undefined) removeMembers(selector.addressSet, item.nets, item.ports);
          for (const set of selector.namedPortSets) removeMembers(set, item.nets, item.ports);
        },
      },
      this.#items,
      profiles,
    );
  }

  get itemCount(): number {
    return this.#items.size;
  }

  get selectorCount(): number {
    return this.#selectors.size;
  }

  get evaluations(): number {
    return this.#index.evaluations;
  }

  /**
   * Adds or updates an endpoint or network set, identified by its datastore key path. `nets` must be canonical and free
   * of duplicates. Returns true if the item is new.
   */
  setItem(
    path: string,
    labels: LabelSet,
    profiles: readonly string[],
    nets: readonly string[],
    ports: readonly EndpointPort[],
  ): boolean {
    let item = this.#items.get(path);
    const isNew = item === undefined;
    if (item === undefined) {
      item = new MemberItem();
      item.nets = nets;
      item.ports = ports;
      this.#items.set(path, item);
    } else if (!sameStrings(item.nets, nets) || !samePorts(item.ports, ports)) {
      const { nets: oldNets, ports: oldPorts } = item;
      item.nets = nets;
      item.ports = ports;
      // Add the new members first, so that an unchanged member's reference count never drops to zero.
      for (const selector of item.matches) this.#forEachSet(selector, (set) => addMembers(set, nets, ports));
      for (const selector of item.matches) this.#forEachSet(selector, (set) => removeMembers(set, oldNets, oldPorts));
    }
    this.#index.setItem(item, labels, profiles);
    return isNew;
  }

  /** Removes an endpoint or network set. Returns true if it existed. */
  removeItem(path: string): boolean {
    const item = this.#items.get(path);
    if (item === undefined) return false;
    this.#items.delete(path);
    this.#index.removeItem(item);
    return true;
  }

  /** Lists the key path and addresses of each workload and host endpoint. */
  *endpoints(): Iterable<readonly [path: string, nets: readonly string[]]> {
    for (const [path, { nets }] of this.#items) if (path.startsWith("/calico/v1/host/")) yield [path, nets];
  }

  /** Reevaluates the items that inherit labels from the changed profile. */
  onProfileChanged(name: string): void {
    this.#index.onProfileChanged(name);
  }

  /** Starts tracking newly active IP sets and populates them with their current members. */
  addSets(sets: readonly ActiveIpSet[]): void {
    const newSelectors = new Set<MemberSelector>();
    for (const set of sets) {
      const { spec } = set;
      assert(spec.kind !== "service", () => `IP set ${set.id} is not based on a selector`);
      let selector = this.#selectors.get(spec.selector.text);
      const isIndexed = selector !== undefined && !newSelectors.has(selector);
      if (selector === undefined) {
        selector = new MemberSelector(spec.selector, this.#keys);
        this.#selectors.set(selector.text, selector);
        newSelectors.add(selector);
      }
      if (spec.kind === "selector") selector.addressSet = set;
      else selector.namedPortSets = [...selector.namedPortSets, set];
      if (isIndexed) this.#index.forEachMatch(selector, (item) => addMembers(set, item.nets, item.ports));
    }
    this.#index.addSelectors([...newSelectors]);
  }

  /** Stops tracking an IP set, without reporting the removal of individual members. */
  removeSet(set: ActiveIpSet): void {
    const { spec } = set;
    assert(spec.kind !== "service", () => `IP set ${set.id} is not based on a selector`);
    const selector = this.#selectors.get(spec.selector.text);
    assert(selector !== undefined, () => `IP set ${set.id} was removed but not added`);
    if (spec.kind === "selector") selector.addressSet = undefined;
    else selector.namedPortSets = selector.namedPortSets.filter((other) => other !== set);
    if (selector.addressSet !== undefined || selector.namedPortSets.length > 0) return;
    this.#selectors.delete(selector.text);
    this.#index.removeSelector(selector);
  }

  #forEachSet(selector: MemberSelector, visit: (set: ActiveIpSet) => void): void {
    if (selector.addressSet !== undefined) visit(selector.addressSet);
    for (const set of selector.namedPortSets) visit(set);
  }
}

function addMembers(set: ActiveIpSet, nets: readonly string[], ports: readonly EndpointPort[]): void {
  const { spec } = set;
  if (spec.kind !== "named-port") for (let i = 0; i < nets.length; i++) set.add(nets[i] as string);
  else for (const member of portMembers(spec, nets, ports)) set.add(member);
}

function removeMembers(set: ActiveIpSet, nets: readonly string[], ports: readonly EndpointPort[]): void {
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
    if (port.name !== spec.port) continue;
    const protocol = portProtocol(port.protocol);
    if (protocol === undefined || (spec.protocol !== "any" && spec.protocol !== protocol)) continue;
    for (const net of nets) {
      const cidr = parseCidr(net);
      if (cidr !== undefined) out.add(`${formatAddress(cidr)},${protocol}:${port.port}`);
    }
  }
  return out;
}

/** Returns "tcp", "udp" or "sctp", or `undefined` for a protocol that does not support named ports. */
function portProtocol(protocol: EndpointPort["protocol"]): string | undefined {
  const name = typeof protocol === "string" ? protocol.toLowerCase() : protocol;
  if (name === "tcp" || name === 6) return "tcp";
  if (name === "udp" || name === 17) return "udp";
  return name === "sctp" || name === 132 ? "sctp" : undefined;
}

function sameStrings(a: readonly string[], b: readonly string[]): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

function samePorts(a: readonly EndpointPort[], b: readonly EndpointPort[]): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (const [i, x] of a.entries()) {
    const y = b[i];
    if (y === undefined || x.name !== y.name || x.port !== y.port || x.protocol !== y.protocol) return false;
  }
  return true;
}
