import { addMember, removeMember } from "@bulrush/base";
import { matchesDomain } from "@bulrush/model";
import type { ClosedReason, Resolution } from "../../api/resolution.ts";
import { KNOWN_NAME } from "../policy/render/recheck/leniency.ts";
import { hashElement } from "../policy/render/statements.ts";
import { CLOSING_MS, type KernelDomainSet, type Element, OUTAGE_MARGIN_MS } from "./domain-set.ts";
import type { ResolvedAddress } from "./inspector.ts";
import { elementsOf, type DomainScope, type ScopedPod, sourcesFor } from "./scope.ts";

/**
 * Number of one pod's open entries, and separately of its closed entries. Beyond it, expired and then the least
 * recently resolved entries are evicted.
 */
export const MAX_ENTRIES = 1000;
/**
 * Total weight of one pod's open and closed entries. Beyond it, expired and then the oldest entries are evicted. An
 * entry weighs 1 for each element and for each 100 characters of its names.
 */
const MAX_WEIGHT = { open: 4000, closed: 1000 } as const;
/** How long an expired entry is kept, to explain a denied connection. */
const KEEP_EXPIRED_MS = 600_000;

/** An observation of this run or the previous one. */
export interface Learned extends ResolvedAddress {
  /** For an element of the previous run whose name is unknown, the only lists that it opens. */
  readonly lists?: readonly string[];
  /** True if a rule has allowed it before, perhaps one that is gone by now. */
  readonly wasOpen?: boolean;
}

/** The elements that open an address, or why it stays closed. */
type Outcome = readonly Element[] | ClosedReason;

interface Entry extends Learned {
  readonly key: string;
  expiresAtMs: number;
  /** True once {@link PodResolutions.expire} has found it due and unused. Its elements then end within `CLOSING_MS`. */
  isExpired: boolean;
  /** True if a rule has ever allowed it. */
  wasOpen: boolean;
  closed: ClosedReason | undefined;
  elements: readonly Element[];
}

/**
 * The names and addresses that one pod has resolved. It keeps the pod's elements of the domain name set equal to what
 * the {@link DomainScope} makes of them.
 *
 * Invariant: `#byAddress` has the entries of both pools, and each pool is in the order of resolution.
 */
export class PodResolutions {
  pod: ScopedPod;
  readonly #scope: DomainScope;
  readonly #set: Pick<KernelDomainSet, "write">;
  readonly #pools = { open: newPool(), closed: newPool() };
  readonly #byAddress = new Map<string, Set<Entry>>();
  /** The entries that need each element. */
  readonly #holders = new Map<Element, Set<Entry>>();
  #hasEvicted = false;
  /** True if a connection without a known name may be one of a removed rule. */
  #distrustsUnknown = false;
  /** The result of {@link knownNames}, until an entry changes. */
  #knownNames: ReadonlySet<string> | undefined;

  constructor(pod: ScopedPod, scope: DomainScope, set: Pick<KernelDomainSet, "write">) {
    this.pod = pod;
    this.#scope = scope;
    this.#set = set;
  }

  /** The entries that have not expired. */
  get live(): Learned[] {
    return this.#entries().filter(({ isExpired }) => !isExpired);
  }

  /** The time at which {@link expire} has work, or Infinity. */
  get nextExpiryMs(): number {
    return this.#entries().reduce((next, entry) => Math.min(next, dueAtMs(entry)), Infinity);
  }

  /** Returns whether an entry that has not expired needs the element. */
  needsElement(element: Element): boolean {
    const holders = this.#holders.get(element);
    return holders !== undefined && holders.values().some(({ isExpired }) => !isExpired);
  }

  /** Records an address and writes its elements. An earlier answer for the same names is never cut short. */
  learn(learned: Learned, nowMs: number): void {
    const { address, lists, names, refusal, wasOpen = false } = learned;
    const key = `${address} ${refusal} ${(lists ?? names).join()}`;
    const known = this.#pools.open.entries.get(key) ?? this.#pools.closed.entries.get(key);
    const expiresAtMs = Math.max(learned.expiresAtMs, known?.expiresAtMs ?? 0);
    const blank = { isExpired: false, wasOpen, closed: "name-not-allowed", elements: [] } as const;
    const entry: Entry = known ?? { key, names, address, refusal, ...(lists && { lists }), expiresAtMs, ...blank };
    if (known === undefined) addMember(this.#byAddress, address, entry);
    entry.expiresAtMs = expiresAtMs;
    entry.isExpired = false;
    this.#place(entry, this.#outcomeOf(entry));
    for (const element of entry.elements) this.#write(element, nowMs);
    this.#evict(nowMs);
  }

  /** Matches the entries again after a change of the scope or the pod: all of them, or those of some addresses. */
  rematch(nowMs: number, addresses?: ReadonlyMap<string, unknown>): void {
    const changed = addresses && this.#byAddress.keys().filter((address) => addresses.has(address));
    const entries = changed?.flatMap((address) => this.#byAddress.get(address) ?? []).toArray() ?? this.#entries();
    // A tenant's rules or Service can multiply the elements, so entries beyond the limit go before any are computed.
    const outcomes: [Entry, Outcome][] = [];
    let weight = 0;
    const byPriority = entries.sort(
      (a, b) => Number(b.isExpired) - Number(a.isExpired) || Number(a.wasOpen) - Number(b.wasOpen),
    );
    for (const entry of byPriority.reverse()) {
      const outcome = weight > MAX_WEIGHT.open ? undefined : this.#outcomeOf(entry);
      if (outcome === undefined) this.#displace(entry);
      else outcomes.push([entry, outcome]);
      if (typeof outcome === "object") weight += outcome.length;
    }
    for (const [entry, outcome] of outcomes.reverse()) {
      const before = new Set(entry.elements);
      if (typeof outcome === "string") {
        if (outcome === entry.closed) continue;
      } else if (outcome.length === before.size && outcome.every((element) => before.has(element))) continue;
      this.#place(entry, outcome);
      if (!entry.isExpired) for (const element of entry.elements) if (!before.has(element)) this.#write(element, nowMs);
    }
    this.#evict(nowMs);
  }

  /** Records that the pod has lost a list. A pod must not keep that list's connections by having their names evicted. */
  onListRemoved(): void {
    this.#distrustsUnknown ||= this.#hasEvicted;
    this.#knownNames = undefined;
  }

  /** Forgets all entries. */
  forget(): void {
    for (const entry of this.#entries()) this.#remove(entry);
  }

  /**
   * Forgets an address that a workload has released. An external address stays open, because a tenant can have any
   * address released by writing it in a pod's annotation. Call it while the scope still has the workload's address.
   */
  onReleased(address: string): void {
    if (this.pod.addresses.includes(address)) return this.forget();
    const entries = [...(this.#byAddress.get(address) ?? [])];
    if (entries.length > 0 && this.#scope.mayBePod(address)) for (const entry of entries) this.#remove(entry);
  }

  /** Writes all elements again, after the set was recreated. */
  restore(nowMs: number): void {
    for (const element of this.#holders.keys()) if (this.needsElement(element)) this.#write(element, nowMs);
  }

  /**
   * Extends the due entries whose address `isInUse` by `extensionMs`, and lets the others end. A name that is no
   * longer allowed is extended too, because its connections would count as allowed once it is forgotten. The others are shortened and
   * not deleted, because the DNS thread may just have renewed them; its report then restores their lifetime.
   *
   * @returns Whether an open address was extended or has ended.
   */
  expire(nowMs: number, extensionMs: number, isInUse: (podAddress: string, address: string) => boolean): boolean {
    let hasChanged = false;
    for (const entry of this.#entries()) {
      if (dueAtMs(entry) > nowMs) continue;
      const { address, closed, isExpired } = entry;
      hasChanged ||= !isExpired && closed === undefined;
      if (isExpired) this.#remove(entry);
      else if (entry.wasOpen && sourcesFor(this.pod, address).some((source) => isInUse(source, address)))
        this.learn({ ...entry, expiresAtMs: nowMs + extensionMs }, nowMs);
      else {
        entry.isExpired = true;
        for (const element of entry.elements) this.#write(element, nowMs);
      }
    }
    return hasChanged;
  }

  /**
   * Returns whether the pod has resolved `address` for any of the patterns, even if it has expired, and may reach
   * `translated` through it. Returns `undefined` if the names of the address are not known.
   */
  isResolved(address: string, translated: string, patterns: readonly string[]): boolean | undefined {
    const entries = [...(this.#byAddress.get(address) ?? [])].filter(({ wasOpen }) => wasOpen);
    const destinations = this.#scope.destinationsOf(address);
    if (typeof destinations === "string" || !destinations.includes(translated)) return false;
    if (entries.some(({ names }) => names.some((name) => matchesDomain(patterns, name)))) return true;
    if (this.#distrustsUnknown) return false;
    return entries.length > 0 && entries.every(({ lists }) => lists === undefined) ? false : undefined;
  }

  /**
   * Returns the same facts as {@link isResolved} for the rules that judge open connections, as elements of `LISTS.names`.
   * The result is the same object until they change.
   */
  knownNames(): ReadonlySet<string> {
    if (this.#knownNames !== undefined) return this.#knownNames;
    const elements = new Set<string>();
    const add = (list: string, address: string): void => {
      for (const source of sourcesFor(this.pod, address)) elements.add(`${hashElement(list)} . ${source} . ${address}`);
    };
    for (const [address, found] of this.#byAddress) {
      const entries = [...found].filter(({ wasOpen }) => wasOpen);
      if (entries.length > 0 && entries.every(({ lists }) => lists === undefined)) add(KNOWN_NAME, address);
      // The last backend of a Service may still be draining its connections.
      const allowed = entries.filter(({ closed }) => closed === undefined || closed === "service-without-pods");
      for (const entry of allowed) for (const list of this.#listsOf(entry)) add(list, address);
    }
    if (this.#distrustsUnknown) for (const address of this.pod.addresses) add(KNOWN_NAME, address);
    this.#knownNames = elements;
    return elements;
  }

  /** Lists the entries, or those that lead to an address directly or through a Service. */
  list(nowMs: number, address?: string): Resolution[] {
    const leadsTo = (resolved: string): boolean => {
      const target = this.#scope.targets.get(resolved);
      return (
        address === undefined ||
        resolved === address ||
        (target?.kind === "service" && target.backends.includes(address))
      );
    };
    const entries = this.#byAddress.entries().flatMap(([resolved, found]) => (leadsTo(resolved) ? found : []));
    return entries.toArray().flatMap((entry) => {
      const closed = entry.closed ?? (entry.isExpired ? "expired" : undefined);
      const expiresInMs = Math.max(0, entry.expiresAtMs - nowMs);
      const fields = { pod: this.pod.name, names: entry.names, address: entry.address, expiresInMs };
      return sourcesFor(this.pod, entry.address).map((podAddress) => ({
        ...fields,
        podAddress,
        ...(closed && { closed }),
      }));
    });
  }

  /** Returns a name that a rule allows, but that the pod has recently resolved at an untrusted resolver. */
  untrustedName(): string | undefined {
    return this.#pools.closed.entries
      .values()
      .find((entry) => entry.closed === "untrusted-resolver" && !entry.isExpired)?.names[0];
  }

  #entries(): Entry[] {
    return [...this.#pools.open.entries.values(), ...this.#pools.closed.entries.values()];
  }

  /** Returns the IDs of the pod's lists that an entry's names match. */
  #listsOf({ lists, names }: Entry): string[] {
    return lists?.filter((id) => this.pod.lists.has(id)) ?? this.#scope.listsFor(this.pod, names);
  }

  #outcomeOf(entry: Entry): Outcome {
    const { address, refusal } = entry;
    const matching = this.#listsOf(entry);
    const destinations = (matching.length > 0 && refusal) || this.#scope.destinationsIn(matching, address);
    return typeof destinations === "string" ? destinations : elementsOf(this.pod, matching, address, destinations);
  }

  /** Moves an entry to the end of its pool, and deletes the elements that nothing needs any longer. */
  #place(entry: Entry, outcome: Outcome | undefined): void {
    this.#knownNames = undefined;
    const previous = entry.elements;
    const from = this.#poolOf(entry);
    if (from.entries.delete(entry.key)) from.weight -= weightOf(entry);
    for (const element of previous) this.#holders.get(element)?.delete(entry);
    [entry.elements, entry.closed] = typeof outcome === "object" ? [outcome, undefined] : [[], outcome];
    for (const element of entry.elements) addMember(this.#holders, element, entry);
    for (const element of previous) {
      const isUnused = this.#holders.get(element)?.size === 0;
      if (isUnused) this.#holders.delete(element);
      // Entries that have already expired would never end the lifetime that this entry gave the element.
      if (isUnused || (!entry.isExpired && !this.needsElement(element))) this.#set.write(element, 0);
    }
    if (outcome === undefined) return;
    entry.wasOpen ||= entry.closed === undefined;
    const to = this.#poolOf(entry);
    to.entries.set(entry.key, entry);
    to.weight += weightOf(entry);
  }

  #poolOf({ closed }: Entry): Pool {
    return closed === undefined ? this.#pools.open : this.#pools.closed;
  }

  #remove(entry: Entry): void {
    this.#place(entry, undefined);
    removeMember(this.#byAddress, entry.address, entry);
  }

  /** Expired entries go first, so that they never displace a live address. They are sought at most once a second. */
  #evict(nowMs: number): void {
    for (const kind of ["open", "closed"] as const) {
      const pool = this.#pools[kind];
      const isFull = (): boolean => pool.entries.size > MAX_ENTRIES || pool.weight > MAX_WEIGHT[kind];
      if (!isFull()) continue;
      if (nowMs >= pool.nextScanMs) {
        pool.nextScanMs = nowMs + 1000;
        for (const entry of pool.entries.values()) if (entry.isExpired) this.#remove(entry);
      }
      for (const entry of pool.entries.values()) {
        if (!isFull()) break;
        this.#displace(entry);
      }
    }
  }

  #displace(entry: Entry): void {
    this.#hasEvicted ||= entry.wasOpen && !entry.isExpired;
    this.#remove(entry);
  }

  /** Gives an element the lifetime of the entry that needs it longest, plus the margin. Closes it if none does. */
  #write(element: Element, nowMs: number): void {
    let lifetimeMs = CLOSING_MS;
    for (const { expiresAtMs, isExpired } of this.#holders.get(element) ?? [])
      if (!isExpired) lifetimeMs = Math.max(lifetimeMs, expiresAtMs - nowMs + OUTAGE_MARGIN_MS);
    this.#set.write(element, lifetimeMs);
  }
}

interface Pool {
  readonly entries: Map<string, Entry>;
  weight: number;
  nextScanMs: number;
}

function newPool(): Pool {
  return { entries: new Map(), weight: 0, nextScanMs: -Infinity };
}

function weightOf({ elements, key }: Entry): number {
  return elements.length + Math.floor(key.length / 100);
}

function dueAtMs({ expiresAtMs, isExpired }: Entry): number {
  return expiresAtMs + (isExpired ? KEEP_EXPIRED_MS : 0);
}
