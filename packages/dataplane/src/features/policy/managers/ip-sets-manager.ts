import { must } from "@bulrush/base";
import { canonicalCidr, CidrTrie, type Family, formatAddress, parseAddress, parseCidr } from "@bulrush/ip";
import type { KeyField } from "@bulrush/nftables";
import { type IPSetType, isNodeSet, LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import type { IpSetLookup } from "@bulrush/verdict/node";
import { Listeners } from "../../../kernel/listeners.ts";
import type { DesiredSet } from "../../../kernel/nftables/desired-set.ts";
import type { DesiredTable } from "../../../kernel/nftables/desired-table.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { netSetName, setName } from "../render/names.ts";
import type { SetLookup } from "../render/set-shape.ts";
import { addressKey } from "../render/statements.ts";
import { DeferredRemovals } from "./deferred-removals.ts";
import { parseIpv4Host, parseMember } from "./ip-set-member.ts";
import type { Manager } from "./manager.ts";

/** ID of the IP set that holds the addresses of this host's interfaces. */
export const LOCAL_ADDRESS_SET = "local-addresses";

const LOCAL_NODE_ELEMENT = must(parseIpv4Host(LOCAL_NODE_MEMBER), "an IPv4 address");

/** The kernel sets that store one IP set in one IP family. */
interface KernelSets {
  readonly main: DesiredSet;
  /** The interval set for CIDRs. Only IP sets of type NET have it. */
  readonly net: DesiredSet | undefined;
}

/** An element and the kernel set that it belongs in. */
interface SetEntry {
  readonly element: string;
  readonly set: DesiredSet;
}

/**
 * Elements whose removal must wait, by kernel set. Their addresses are moving between an IP set's hash set and its
 * interval set, and must be written to the new set first.
 */
type RetainedElements = ReadonlyMap<DesiredSet, ReadonlySet<string>>;

/** An element to remove from a kernel set. */
interface Removal {
  readonly set: DesiredSet;
  readonly element: string;
}

interface IpSet {
  readonly type: IPSetType;
  readonly kernelSets: ReadonlyMap<Family, KernelSets>;
}

/**
 * Converts IP set messages to nftables sets. It stores the members of every IP set, but a set is programmed only while
 * a rule references it.
 *
 * Invariant: the kernel sets of an IP set contain exactly its members plus {@link DeferredRemovals}. The CIDRs in an
 * interval set never overlap.
 */
export class IpSetsManager implements Manager {
  /** Fires with an IP set's ID when its list of kernel sets changes. Rules that use the set must be rendered again. */
  readonly onShapeChange: Listeners<string> = new Listeners();
  readonly #tables: DesiredTables;
  readonly #sets = new Map<string, IpSet>();
  readonly #idByKernelSet = new Map<DesiredSet, string>();
  readonly #deferredRemovals = new DeferredRemovals();
  readonly #onInvalidMember: (id: string, member: string) => void;

  /** `onInvalidMember` is called for each malformed IP set member. Such a member is a sender bug and is skipped. */
  constructor(tables: DesiredTables, onInvalidMember: (id: string, member: string) => void) {
    this.#tables = tables;
    this.#onInvalidMember = onInvalidMember;
  }

  /** The number of IP sets, including sets that are not programmed. */
  get size(): number {
    return this.#sets.size;
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "IPSetUpdate":
        this.replace(message.id, message.type, message.members);
        return;
      case "IPSetDeltaUpdate":
        this.#applyDelta(message.id, message.added_members, message.removed_members);
        return;
      case "IPSetRemove":
        this.remove(message.id);
        return;
      default:
    }
  }

  /** Whether another transaction is needed to delete set elements whose removal was deferred. */
  get hasDeferredRemovals(): boolean {
    return this.#deferredRemovals.isPending;
  }

  completeDeferredWork(): void {
    // Delete the IP set elements whose removal was deferred. All other member changes were applied on arrival.
    for (const [kernelSet, elements] of this.#deferredRemovals.advance()) {
      const id = must(this.#idByKernelSet.get(kernelSet), "the IP set that owns a kernel set");
      this.#mutate(id, must(this.#sets.get(id), id), () => {
        for (const element of elements) kernelSet.delete(element);
      });
    }
  }

  /** Replaces all members of an IP set, creating the set if necessary. */
  replace(id: string, type: IPSetType, members: readonly string[]): void {
    const existing = this.#sets.get(id);
    if (existing !== undefined && existing.type !== type) this.remove(id);
    const set = this.#sets.get(id) ?? this.#create(id, type);
    this.#sets.set(id, set);
    if (isEmpty(set)) {
      this.#mutate(id, set, () => this.#fill(id, set, members));
      return;
    }
    const entries = this.#resolve(id, set, members);
    const removals: Removal[] = [];
    for (const kernelSets of set.kernelSets.values())
      for (const kernelSet of listKernelSets(kernelSets)) {
        if (kernelSet.size === 0) continue;
        const desired = new Set<string>();
        for (const entry of entries) if (entry.set === kernelSet) desired.add(entry.element);
        for (const element of kernelSet.elements) if (!desired.has(element)) removals.push({ set: kernelSet, element });
      }
    this.#updateElements(id, set, removals, entries);
  }

  /** Removes an IP set. Unknown IDs are ignored. */
  remove(id: string): void {
    const set = this.#sets.get(id);
    if (set === undefined) return;
    this.#sets.delete(id);
    for (const [family, kernelSets] of set.kernelSets)
      for (const kernelSet of listKernelSets(kernelSets)) {
        this.#tables.get(family)?.removeSet(kernelSet.name);
        this.#deferredRemovals.cancelAll(kernelSet);
        this.#idByKernelSet.delete(kernelSet);
      }
  }

  /** Returns a function that resolves an IP set ID to its kernel sets in the family, and throws for an unknown ID. */
  lookup(family: Family): SetLookup {
    return (id) => {
      const set = this.#sets.get(id);
      const { main, net } = must(set?.kernelSets.get(family), `IP set ${id} (IPv${family})`);
      if (selectsLocalNode(id, set)) return { names: [main.name], localName: setName(family, LOCAL_ADDRESS_SET) };
      if (net === undefined || net.size === 0) return { names: [main.name] };
      return { names: main.size === 0 ? [net.name] : [main.name, net.name] };
    };
  }

  /** Returns a view of an IP set's members that is valid until they change, or `undefined` for an unknown ID. */
  members(id: string): IpSetLookup | undefined {
    const kernelSets = this.#sets.get(id)?.kernelSets;
    if (kernelSets === undefined) return undefined;
    const lengths = new Set<string>();
    for (const { net } of kernelSets.values())
      for (const cidr of net?.elements ?? []) lengths.add(cidr.slice(cidr.indexOf("/")));
    return {
      findAddress(address) {
        const { main, net } = kernelSets.get(address.family) ?? {};
        const text = formatAddress(address);
        if (main?.has(text)) return text;
        for (const length of lengths) {
          const cidr = canonicalCidr(text + length);
          if (cidr !== undefined && net?.has(cidr)) return cidr;
        }
        return undefined;
      },
      findPort(address, protocol, port) {
        const element = `${formatAddress(address)} . ${protocol} . ${port}`;
        return kernelSets.get(address.family)?.main.has(element) ? element : undefined;
      },
    };
  }

  #create(id: string, type: IPSetType): IpSet {
    const kernelSets = new Map<Family, KernelSets>();
    for (const [family, table] of this.#tables) {
      const created = createKernelSets(table, family, id, type);
      kernelSets.set(family, created);
      for (const kernelSet of listKernelSets(created)) this.#idByKernelSet.set(kernelSet, id);
    }
    return { type, kernelSets };
  }

  /** Adds members to an empty IP set. This fast path needs no diff and has no deferred removals to consider. */
  #fill(id: string, set: IpSet, members: readonly string[]): void {
    const hosts = set.type === "IP_AND_PORT" ? undefined : set.kernelSets.get(4)?.main;
    for (const member of members) {
      const host = hosts === undefined ? undefined : parseIpv4Host(member);
      if (host !== undefined) hosts?.add(host);
      else for (const { element, set: kernelSet } of this.#resolve(id, set, [member])) kernelSet.add(element);
    }
  }

  /** Assigns each IP set member to its nftables set. Skips invalid members and members of a disabled IP family. */
  #resolve(id: string, { kernelSets, type }: IpSet, members: readonly string[]): SetEntry[] {
    const out: SetEntry[] = [];
    for (const member of members) {
      const parsed = parseMember(type, member);
      if (parsed === undefined) {
        this.#onInvalidMember(id, member);
        continue;
      }
      const { main, net } = kernelSets.get(parsed.family) ?? {};
      const kernelSet = parsed.part === "net" ? net : main;
      if (kernelSet !== undefined) out.push({ element: parsed.element, set: kernelSet });
    }
    return out;
  }

  #applyDelta(id: string, added: readonly string[], removed: readonly string[]): void {
    const set = this.#sets.get(id);
    if (set === undefined) return;
    const additions = this.#resolve(id, set, added);
    this.#updateElements(id, set, this.#resolve(id, set, removed), additions);
  }

  /**
   * Removes and adds elements of an IP set. A removal is deferred if the address moves between the IP set's hash set
   * and its interval set.
   */
  #updateElements(id: string, set: IpSet, removals: readonly Removal[], additions: readonly SetEntry[]): void {
    const retained = findRetained(set, removals, additions);
    this.#mutate(id, set, () => {
      for (const { element, set: kernelSet } of removals)
        if (kernelSet.isApplied && kernelSet.has(element) && retained.get(kernelSet)?.has(element) === true)
          this.#deferredRemovals.defer(kernelSet, element);
        else kernelSet.delete(element);
      for (const { element, set: kernelSet } of additions) {
        if (this.#deferredRemovals.isPending) this.#deferredRemovals.cancel(kernelSet, element);
        kernelSet.add(element);
      }
      for (const { net } of set.kernelSets.values()) if (net !== undefined) this.#removeOverlapped(net, additions);
    });
  }

  /** Stops deferring the removal of CIDRs that overlap an added CIDR, because the kernel rejects overlaps. */
  #removeOverlapped(net: DesiredSet, additions: readonly SetEntry[]): void {
    const deferred = this.#deferredRemovals.pendingElements(net);
    if (deferred.length === 0) return;
    const added = networkTrie(additions.filter(({ set }) => set === net).map(({ element }) => element));
    for (const element of deferred) {
      if (!overlaps(added, element)) continue;
      net.delete(element);
      this.#deferredRemovals.cancel(net, element);
    }
  }

  /** Runs a membership change, marks the kernel sets dirty, and fires `onShapeChange` if necessary. */
  #mutate(id: string, set: IpSet, change: () => void): void {
    const before = this.#shape(id, set);
    change();
    for (const [family, { main, net }] of set.kernelSets) {
      this.#tables.get(family)?.markSetDirty(main.name);
      if (net !== undefined) this.#tables.get(family)?.markSetDirty(net.name);
    }
    if (this.#shape(id, set) !== before) this.onShapeChange.notify(id);
  }

  /** Returns a comparison key that encodes which kernel sets of the IP set are in use. */
  #shape(id: string, set: IpSet): string {
    let text = selectsLocalNode(id, set) ? "l" : "";
    for (const { main, net } of set.kernelSets.values())
      text += net === undefined || net.size === 0 ? "m" : main.size === 0 ? "n" : "b";
    return text;
  }
}

function createKernelSets(table: DesiredTable, family: Family, id: string, type: IPSetType): KernelSets {
  const key: readonly KeyField[] =
    type === "IP_AND_PORT" ? [addressKey(family), "inet_proto", "inet_service"] : [addressKey(family)];
  return {
    main: table.set(setName(family, id), key, false),
    net: type === "NET" ? table.set(netSetName(family, id), key, true) : undefined,
  };
}

function selectsLocalNode(id: string, set: IpSet | undefined): boolean {
  return isNodeSet(id) && set?.kernelSets.get(4)?.main.has(LOCAL_NODE_ELEMENT) === true;
}

function isEmpty({ kernelSets }: IpSet): boolean {
  for (const { main, net } of kernelSets.values()) if (main.size > 0 || (net?.size ?? 0) > 0) return false;
  return true;
}

function listKernelSets({ main, net }: KernelSets): DesiredSet[] {
  return net === undefined ? [main] : [main, net];
}

/**
 * Returns the IP set elements whose removal must be deferred because they overlap an element being added. These are
 * addresses inside an added CIDR, and CIDRs that contain an added address.
 */
function findRetained(
  { kernelSets }: IpSet,
  removals: readonly Removal[],
  additions: readonly SetEntry[],
): RetainedElements {
  const retained = new Map<DesiredSet, Set<string>>();
  if (removals.length === 0) return retained;
  for (const { main, net } of kernelSets.values()) {
    if (net === undefined) continue;
    const networks = additions.filter(({ set }) => set === net).map(({ element }) => element);
    const addedCidrs = networkTrie(networks);
    const removedCidrs = networkTrie(removals.filter(({ set }) => set === net).map(({ element }) => element));
    const addresses = addedCidrs.size === 0 ? [] : removals.filter(({ set }) => set === main);
    const covered = addresses.filter(({ element }) => lookup(addedCidrs, element) !== undefined);
    const replacedCidrs = new Set<string>();
    if (removedCidrs.size > 0)
      for (const { element, set } of additions) {
        const network = set === main ? lookup(removedCidrs, element) : undefined;
        if (network !== undefined) replacedCidrs.add(network);
      }
    retained.set(main, new Set(covered.map(({ element }) => element))).set(net, replacedCidrs);
  }
  return retained;
}

function networkTrie(elements: readonly string[]): CidrTrie<string> {
  const trie = new CidrTrie<string>();
  for (const element of elements) {
    const cidr = parseCidr(element);
    if (cidr !== undefined) trie.set(cidr, element);
  }
  return trie;
}

function lookup(trie: CidrTrie<string>, element: string): string | undefined {
  const address = parseAddress(element);
  return address === undefined ? undefined : trie.lookup(address)?.[1];
}

function overlaps(trie: CidrTrie<string>, element: string): boolean {
  const cidr = must(parseCidr(element), "a CIDR");
  return trie.ancestors(cidr).next().done !== true || trie.descendants(cidr).next().done !== true;
}
