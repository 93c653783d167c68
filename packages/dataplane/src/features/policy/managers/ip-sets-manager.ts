import { getOrInsert, must } from "@bulrush/base";
import { type Family, formatAddress, OverlapCover, PrefixLengths } from "@bulrush/ip";
import type { KeyField } from "@bulrush/nftables";
import { type IPSetType, isNodeSet, LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import type { IpSetLookup } from "@bulrush/verdict/node";
import { LOCAL_ADDRESS_SET } from "../render/local-address.ts";
import { Listeners } from "../../../kernel/listeners.ts";
import type { DesiredTable } from "../../../kernel/nftables/desired-table.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { netSetName, setName } from "../render/names.ts";
import type { SetLookup } from "../render/set-shape.ts";
import { addressKey } from "../render/statements.ts";
import { DeferredRemovals } from "./deferred-removals.ts";
import { parseIpv4Host, parseMember } from "./ip-set-member.ts";
import type { Manager } from "./manager.ts";
import { ShardedSet } from "./sharded-set.ts";

const LOCAL_NODE_ELEMENT = must(parseIpv4Host(LOCAL_NODE_MEMBER), "an IPv4 address");

/** The kernel sets that store one IP set in one IP family. */
interface KernelSets {
  readonly main: ShardedSet;
  /** The interval set for CIDRs. Only IP sets of type NET have it. */
  readonly net: ShardedSet | undefined;
}

/** Elements, by the kernel set that they belong in. */
type Elements = ReadonlyMap<ShardedSet, readonly string[]>;

interface IpSet {
  readonly type: IPSetType;
  readonly kernelSets: ReadonlyMap<Family, KernelSets>;
  /** The prefix lengths in the interval sets. */
  readonly lengths: PrefixLengths;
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
  readonly #idByKernelSet = new Map<ShardedSet, string>();
  readonly #deferredRemovals = new DeferredRemovals();
  readonly #onInvalidMember: (id: string, member: string) => void;

  /** `onInvalidMember` is called for each malformed IP set member. Such a member is a sender bug and is skipped. */
  constructor(tables: DesiredTables, onInvalidMember: (id: string, member: string) => void) {
    this.#tables = tables;
    this.#onInvalidMember = onInvalidMember;
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "IPSetUpdate":
        this.replace(message.id, message.type, message.members, { canShard: true });
        return;
      case "IPSetDeltaUpdate":
        this.applyDelta(message.id, message.added_members, message.removed_members);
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

  /**
   * Replaces all members of an IP set, creating the set if necessary. Set `canShard` only if every rule that uses the
   * set follows {@link onShapeChange}.
   */
  replace(id: string, type: IPSetType, members: readonly string[], { canShard = false } = {}): void {
    const existing = this.#sets.get(id);
    if (existing !== undefined && existing.type !== type) this.remove(id);
    const set = getOrInsert(this.#sets, id, () => this.#create(id, type, canShard));
    const additions = this.#resolve(id, set, members);
    const removals = new Map<ShardedSet, string[]>();
    for (const kernelSet of set.kernelSets.values().flatMap(listKernelSets)) {
      if (kernelSet.size === 0) continue;
      const desired = new Set(additions.get(kernelSet));
      const obsolete = [...kernelSet.elements()].filter((element) => !desired.has(element));
      if (obsolete.length > 0) removals.set(kernelSet, obsolete);
    }
    this.#updateElements(id, set, removals, additions);
  }

  /** Removes an IP set. Unknown IDs are ignored. */
  remove(id: string): void {
    const set = this.#sets.get(id);
    if (set === undefined) return;
    this.#sets.delete(id);
    for (const kernelSets of set.kernelSets.values())
      for (const kernelSet of listKernelSets(kernelSets)) {
        kernelSet.remove();
        this.#deferredRemovals.cancelAll(kernelSet);
        this.#idByKernelSet.delete(kernelSet);
      }
  }

  /** Returns a function that resolves an IP set ID to its kernel sets in the family, and throws for an unknown ID. */
  lookup(family: Family): SetLookup {
    return (id) => {
      const set = this.#sets.get(id);
      const { main, net } = must(set?.kernelSets.get(family), `IP set ${id} (IPv${family})`);
      if (selectsLocalNode(id, set)) return { names: main.names, localName: setName(family, LOCAL_ADDRESS_SET) };
      if (net === undefined || net.size === 0) return { names: main.names };
      return { names: main.size === 0 ? net.names : [...main.names, ...net.names] };
    };
  }

  /** Returns the number of kernel sets of an IP set that are shards. */
  shardCount(id: string): number {
    const all = [...(this.#sets.get(id)?.kernelSets.values() ?? [])].flatMap(listKernelSets);
    return all.reduce((sum, { names }) => sum + (names.length > 1 ? names.length : 0), 0);
  }

  /** Returns a view of an IP set's members that is valid until they change, or `undefined` for an unknown ID. */
  members(id: string): IpSetLookup | undefined {
    const set = this.#sets.get(id);
    if (set === undefined) return undefined;
    const { kernelSets, lengths } = set;
    return {
      findAddress(address) {
        const { main, net } = kernelSets.get(address.family) ?? {};
        const text = formatAddress(address);
        if (main?.has(text)) return text;
        return net && lengths.find(address, net);
      },
      findPort(address, protocol, port) {
        const element = `${formatAddress(address)} . ${protocol} . ${port}`;
        return kernelSets.get(address.family)?.main.has(element) ? element : undefined;
      },
    };
  }

  #create(id: string, type: IPSetType, canShard: boolean): IpSet {
    const kernelSets = new Map<Family, KernelSets>();
    for (const [family, table] of this.#tables) {
      const created = createKernelSets(table, family, id, type, canShard);
      kernelSets.set(family, created);
      for (const kernelSet of listKernelSets(created)) this.#idByKernelSet.set(kernelSet, id);
    }
    return { type, kernelSets, lengths: new PrefixLengths() };
  }

  /** Assigns each IP set member to its nftables set. Skips invalid members and members of a disabled IP family. */
  #resolve(id: string, { kernelSets, lengths, type }: IpSet, members: readonly string[]): Elements {
    const out = new Map<ShardedSet, string[]>();
    for (const member of members) {
      const parsed = parseMember(type, member);
      if (parsed === undefined) {
        this.#onInvalidMember(id, member);
        continue;
      }
      const { main, net } = kernelSets.get(parsed.family) ?? {};
      const kernelSet = parsed.part === "net" ? net : main;
      if (parsed.part === "net") lengths.add(parsed.element);
      if (kernelSet !== undefined) getOrInsert(out, kernelSet, () => []).push(parsed.element);
    }
    return out;
  }

  /** Adds and removes members. Does nothing if the set does not exist. */
  applyDelta(id: string, added: readonly string[], removed: readonly string[]): void {
    const set = this.#sets.get(id);
    if (set === undefined) return;
    const additions = this.#resolve(id, set, added);
    this.#updateElements(id, set, this.#resolve(id, set, removed), additions);
  }

  /** Removes and adds elements of an IP set. A removal is deferred if an addition takes over some of its addresses. */
  #updateElements(id: string, set: IpSet, removals: Elements, additions: Elements): void {
    const nets = [...set.kernelSets.values()].flatMap(({ net }) => net ?? []);
    const canOverlap = removals.size > 0 && nets.some((net) => removals.has(net) || additions.has(net));
    const added = canOverlap ? new OverlapCover([...additions.values()].flat()) : undefined;
    this.#mutate(id, set, () => {
      for (const [kernelSet, elements] of removals)
        for (const element of elements)
          if (added?.overlaps(element) && kernelSet.shardOf(element).isApplied && kernelSet.has(element))
            this.#deferredRemovals.defer(kernelSet, element);
          else kernelSet.delete(element);
      for (const [kernelSet, elements] of additions) {
        if (this.#deferredRemovals.isPending)
          for (const element of elements) this.#deferredRemovals.cancel(kernelSet, element);
        kernelSet.add(elements);
      }
      for (const net of nets) this.#removeOverlapped(net, additions.get(net) ?? []);
    });
  }

  /**
   * Stops deferring the removal of CIDRs that overlap a CIDR added to the same shard, because the kernel rejects
   * overlaps.
   */
  #removeOverlapped(net: ShardedSet, additions: readonly string[]): void {
    const deferred = Map.groupBy(this.#deferredRemovals.pendingElements(net), (element) => net.shardOf(element));
    for (const [shard, elements] of deferred) {
      const added = new OverlapCover(additions.filter((element) => shard.has(element)));
      for (const element of elements) {
        if (!added.overlaps(element)) continue;
        net.delete(element);
        this.#deferredRemovals.cancel(net, element);
      }
    }
  }

  /** Runs a membership change, marks the kernel sets dirty, and fires `onShapeChange` if necessary. */
  #mutate(id: string, set: IpSet, change: () => void): void {
    const before = this.#shape(id, set);
    change();
    // Joining shards could put a deferred CIDR in the same set as one that overlaps it.
    for (const kernelSets of set.kernelSets.values())
      for (const kernelSet of listKernelSets(kernelSets))
        kernelSet.commit({ canJoin: !this.#deferredRemovals.has(kernelSet) });
    if (this.#shape(id, set) !== before) this.onShapeChange.notify(id);
  }

  /** Returns a comparison key that encodes which kernel sets of the IP set are in use. */
  #shape(id: string, set: IpSet): string {
    return JSON.stringify([...set.kernelSets.keys()].map((family) => this.lookup(family)(id)));
  }
}

function createKernelSets(
  table: DesiredTable,
  family: Family,
  id: string,
  type: IPSetType,
  canShard: boolean,
): KernelSets {
  const key: readonly KeyField[] =
    type === "IP_AND_PORT" ? [addressKey(family), "inet_proto", "inet_service"] : [addressKey(family)];
  return {
    main: new ShardedSet(table, setName(family, id), key, false, canShard),
    net: type === "NET" ? new ShardedSet(table, netSetName(family, id), key, true, canShard) : undefined,
  };
}

function selectsLocalNode(id: string, set: IpSet | undefined): boolean {
  return isNodeSet(id) && set?.kernelSets.get(4)?.main.has(LOCAL_NODE_ELEMENT) === true;
}

function listKernelSets({ main, net }: KernelSets): ShardedSet[] {
  return net === undefined ? [main] : [main, net];
}
