import { addCount, setOrDelete } from "@bulrush/base";
import { NAMESPACE_LABEL, type PeerGroup, sameValue } from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import type { Claims } from "../domains/claims.ts";
import { PodAddresses } from "../domains/pod-addresses.ts";
import { splitSelectorText, termText } from "../domains/service-backends.ts";
import { addToBag, type Bag, forEachIn, removeFromBag } from "../labels/bag.ts";
import { addressOfNet } from "../sets/nets.ts";

/**
 * Reduces peer groups to what rules with domain names need. A reduced group has only its namespace and the labels that
 * Services there select by. It exists only if it has such a label, or an address outside the pod networks.
 */
export class ReducedGroups {
  readonly #kvs = new Map<string, KV>();
  readonly #sources = new Map<string, PeerGroup>();
  readonly #pathsByNamespace = new Map<string, Bag<string>>();
  /** The number of Services with each `NAMESPACE TERM`, and of Nodes and IP pools with each pod network. */
  readonly #uses = new Map<string, number>();
  readonly #addresses = new PodAddresses(() => {});

  kvAt(path: string): KV | undefined {
    return this.#kvs.get(path);
  }

  /** Sets or removes a peer group. Returns the path of its reduced group, which needs a `refresh`. */
  setGroup(groupPath: string, value: PeerGroup | undefined): string {
    const path = `${groupPath}.r`;
    const old = this.#sources.get(path);
    const group = value?.unconfirmed ? undefined : value;
    if (old !== undefined) removeFromBag(this.#pathsByNamespace, namespaceOf(old), path);
    if (group !== undefined) addToBag(this.#pathsByNamespace, namespaceOf(group), path);
    setOrDelete(this.#sources, path, group);
    this.#addresses.setPod(path, group?.nets);
    return path;
  }

  /**
   * Applies the half of an object's change that can only add groups and labels: a Service's new selector needs more
   * labels, and a pod network that goes uncovers addresses. No object has both. Returns the paths that need a `refresh`.
   */
  grow(before: Partial<Claims>, after: Partial<Claims>): string[] {
    if (sameValue(before.podNetworks, after.podNetworks)) return this.countSelector(after, 1);
    return this.countNetworks(before, -1);
  }

  /** Applies the other half, after {@link grow}: removes the old selector, or adds the new pod networks. */
  shrink(before: Partial<Claims>, after: Partial<Claims>): string[] {
    if (sameValue(before.podNetworks, after.podNetworks)) return this.countSelector(before, -1);
    return this.countNetworks(after, 1);
  }

  /** Adds or removes a Service's selector. Returns the paths that need a `refresh`. */
  countSelector({ namespace = "", selector = "" }: Partial<Claims>, change: 1 | -1): string[] {
    const changed = splitSelectorText(selector).filter((term) => this.#count(`${namespace} ${term}`, change));
    const paths: string[] = [];
    if (changed.length > 0) forEachIn(this.#pathsByNamespace.get(namespace), (path) => paths.push(path));
    return paths;
  }

  /** Adds or removes the pod networks of a Node or IP pool. Returns the paths that need a `refresh`. */
  countNetworks({ podNetworks = [] }: Partial<Claims>, change: 1 | -1): string[] {
    const changed = podNetworks.filter((network) => this.#count(network, change));
    return this.#addresses.setNetworks(changed, () => change > 0);
  }

  /** Updates a reduced group, and returns true if it changed. */
  refresh(path: string, revision: string): boolean {
    const source = this.#sources.get(path);
    const value = source && this.#reduce(source);
    if (sameValue(value, this.#kvs.get(path)?.value)) return false;
    setOrDelete(this.#kvs, path, value && { path, value, revision, updateType: "updated" });
    return true;
  }

  /** Adds or removes a use of `key`. Returns true if that added its first use or removed its last. */
  #count(key: string, change: 1 | -1): boolean {
    const uses = addCount(this.#uses, key, change);
    return change > 0 ? uses === 1 : uses === 0;
  }

  #reduce(group: PeerGroup): PeerGroup | undefined {
    const { hosts, nets, spoofs } = group;
    const namespace = namespaceOf(group);
    const selectedLabels = group.labels.entries().filter((label) => this.#uses.has(`${namespace} ${termText(label)}`));
    const labels = new Map(selectedLabels);
    if (labels.size > 0) labels.set(NAMESPACE_LABEL, namespace);
    else if (!nets.some((net) => this.#addresses.isUncovered(addressOfNet(net)))) return undefined;
    return { labels, profile_ids: [], nets, hosts, reduced: true, ...(spoofs && { spoofs }) };
  }
}

function namespaceOf({ labels }: PeerGroup): string {
  return labels.get(NAMESPACE_LABEL) ?? "";
}
