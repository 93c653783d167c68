import { addMember, getOrInsert, setOrDelete } from "@bulrush/base";
import { type Address, CidrTrie, familyOf, parseAddress, parseCidr } from "@bulrush/ip";
import { matchesDomain, patternsMatching } from "@bulrush/model";
import type { DomainTarget } from "@bulrush/proto";
import type { ClosedReason } from "../../api/resolution.ts";
import type { PatternList } from "../policy/managers/domain-patterns.ts";
import { type Element, elementOf } from "./domain-set.ts";

/** The networks that lead to the node itself or to its cloud provider, whatever the cluster. */
const SPECIAL_NETWORKS = [
  "0.0.0.0/8",
  "127.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/3",
  "::/96",
  "::ffff:0:0/96",
  "fe80::/10",
  "ff00::/8",
  // The metadata services of Alibaba Cloud, Azure, AWS, Google Cloud and Oracle Cloud that are not link-local.
  "100.100.100.200/32",
  "168.63.129.16/32",
  "fd00:ec2::/32",
  "fd20:ce::254/128",
  "fd00:c1::a9fe:a9fe/128",
];
/** Maximum number of elements for one address: its matching rules times the pods behind it. */
const MAX_ELEMENTS = 2000;
/** Limits on the work of {@link DomainScope.mayMatch}, beyond which it assumes a match. */
const MAX_SCREENED = { labels: 16, lists: 64 } as const;

/** A local pod and the IDs of its pattern lists. `key` tells it apart from other pods, also across a restart. */
export interface ScopedPod {
  readonly key: string;
  readonly name: string;
  readonly addresses: readonly string[];
  readonly lists: ReadonlySet<string>;
}

/** A change of a {@link DomainScope}. Supports structured cloning. */
export interface ScopeUpdate {
  /** Replaces the pods that domain name rules select. */
  readonly pods?: readonly ScopedPod[] | undefined;
  /** Replaces the pattern lists of those pods. */
  readonly lists?: readonly PatternList[] | undefined;
  readonly targets: ReadonlyMap<string, DomainTarget | undefined>;
}

/** Decides what a resolved address opens. The DNS thread and the dataplane's thread each have one. */
export class DomainScope {
  readonly #allowed = new Networks();
  readonly #special = new Networks();
  readonly #podNetworks = new Networks();
  readonly #targets = new Map<string, DomainTarget>();
  #listsByPattern = new Map<string, string[]>();
  /** The patterns of each list that have a wildcard after their first label, and so cannot be looked up. */
  #infixes = new Map<string, readonly string[]>();
  /** The lists by the ending that a pattern requires of a name. See {@link endingOf}. */
  #listsByEnding = new Map<string, Set<string>>();

  /** @param allowedNetworks The value of `DNSAllowedInternalNetworks`. */
  constructor(allowedNetworks: readonly string[]) {
    for (const cidr of allowedNetworks) this.#allowed.set(cidr, true);
    for (const cidr of SPECIAL_NETWORKS) this.#special.set(cidr, true);
  }

  /** The cluster's addresses and networks. */
  get targets(): ReadonlyMap<string, DomainTarget> {
    return this.#targets;
  }

  update({ lists, targets }: ScopeUpdate): void {
    for (const [key, target] of targets) {
      setOrDelete(this.#targets, key, target);
      if (key.includes("/")) this.#podNetworks.set(key, target !== undefined);
    }
    if (lists === undefined) return;
    this.#listsByPattern = new Map();
    this.#infixes = new Map();
    this.#listsByEnding = new Map();
    for (const { id, patterns } of lists) {
      for (const pattern of patterns) {
        getOrInsert(this.#listsByPattern, pattern, () => []).push(id);
        addMember(this.#listsByEnding, endingOf(pattern), id);
      }
      const infixes = patterns.filter((pattern) => pattern.indexOf("*") > 0);
      if (infixes.length > 0) this.#infixes.set(id, infixes);
    }
  }

  /** Returns the IDs of the pod's lists that match any of the names. */
  listsFor(pod: ScopedPod, names: readonly string[]): string[] {
    const found = new Set<string>();
    for (const pattern of names.flatMap(patternsMatching))
      for (const id of this.#listsByPattern.get(pattern) ?? []) if (pod.lists.has(id)) found.add(id);
    for (const [id, patterns] of this.#infixes)
      if (pod.lists.has(id) && names.some((name) => matchesDomain(patterns, name))) found.add(id);
    return [...found];
  }

  /** Returns false only if none of the pod's lists matches the name. No rule or name can make it slow. */
  mayMatch(pod: ScopedPod, name: string): boolean {
    let ending = name;
    for (let labels = 0; labels <= MAX_SCREENED.labels; labels++) {
      const ids = this.#listsByEnding.get(ending);
      if (ids !== undefined && (pod.lists.size > MAX_SCREENED.lists || !ids.isDisjointFrom(pod.lists))) return true;
      if (ending === "") return false;
      ending = fromNextDot(ending, 1);
    }
    return true;
  }

  /** Returns whether an address belongs to a pod or a pod network, or is in `DNSAllowedInternalNetworks`. */
  mayBePod(text: string): boolean {
    const address = parseAddress(text);
    if (address === undefined) return false;
    return this.#targets.get(text)?.kind === "pod" || this.#podNetworks.has(address) || this.#allowed.has(address);
  }

  /** Returns the addresses that packets to a canonical address may have after DNAT, or why they may have none. */
  destinationsOf(text: string): readonly string[] | ClosedReason {
    const target = this.#targets.get(text);
    if (target?.kind === "service") return target.backends.length > 0 ? target.backends : "service-without-pods";
    const address = parseAddress(text);
    if (address === undefined) return "internal-address";
    const isInternal = target !== undefined || this.#special.has(address) || this.#podNetworks.has(address);
    return isInternal && !this.#allowed.has(address) ? "internal-address" : [text];
  }

  /** Returns the destinations toward which an address opens in the given lists, or why it stays closed. */
  destinationsIn(lists: readonly string[], address: string): readonly string[] | ClosedReason {
    if (lists.length === 0) return "name-not-allowed";
    const destinations = this.destinationsOf(address);
    if (typeof destinations === "string") return destinations;
    return lists.length * destinations.length > MAX_ELEMENTS ? "over-limit" : destinations;
  }
}

/** Returns an exact pattern itself, and otherwise the labels after the wildcard, such as `.org` for `www.*.org`. */
export function endingOf(pattern: string): string {
  const wildcard = pattern.indexOf("*");
  return wildcard < 0 ? pattern : fromNextDot(pattern, wildcard);
}

function fromNextDot(text: string, start: number): string {
  const dot = text.indexOf(".", start);
  return dot < 0 ? "" : text.slice(dot);
}

/** Returns the elements that open an address toward its destinations, in the given lists of a pod. */
export function elementsOf(
  pod: ScopedPod,
  lists: readonly string[],
  address: string,
  destinations: readonly string[],
): Element[] {
  return sourcesFor(pod, address).flatMap((source) =>
    lists.flatMap((list) => destinations.map((destination) => elementOf(list, source, address, destination))),
  );
}

/** Returns the pod's addresses that can reach an address. */
export function sourcesFor(pod: ScopedPod, address: string): string[] {
  return pod.addresses.filter((source) => familyOf(source) === familyOf(address));
}

class Networks {
  readonly #trie = new CidrTrie<true>();

  set(text: string, isMember: boolean): void {
    const cidr = parseCidr(text);
    if (cidr === undefined) return;
    if (isMember) this.#trie.set(cidr, true);
    else this.#trie.delete(cidr);
  }

  has(address: Address): boolean {
    return this.#trie.lookup(address) !== undefined;
  }
}
