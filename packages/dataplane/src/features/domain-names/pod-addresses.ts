import { putRecent } from "@bulrush/base";
import { keyOf, type LearnedAddress } from "./learned-addresses.ts";

/** Maximum number of learned addresses for one pod. Beyond it, the least recently resolved ones are evicted. */
export const MAX_ADDRESSES = 1000;
/** Extra lifetime of an element. It spares a kernel write for each repeated lookup of a cached record. */
const GRACE_MS = 2000;
/** Maximum number of elements to write for one pod in one second. */
const MAX_WRITES_PER_SECOND = 5000;
/** Maximum number of names to remember for one address. */
const MAX_NAMES = 8;

type Ends = Pick<LearnedAddress, "podAddress" | "address">;

/** Writes a change to the kernel atomically, or throws. */
export type WriteAddresses = (change: { added: LearnedAddress[]; removed: LearnedAddress[] }) => void;

/**
 * The learned addresses of one pod.
 *
 * Invariant: `entries` includes every element that the kernel has for the pod, least recently resolved first.
 */
export class PodAddresses {
  readonly #entries = new Map<string, LearnedAddress>();
  /** The latest names of each pair of addresses. Sites often share an address, and an entry has only one name. */
  readonly #names = new Map<string, readonly string[]>();
  /** The names of each pair of addresses whose pattern the pod has lost, oldest first. */
  readonly #withdrawn = new Map<string, readonly string[]>();
  #window = { startMs: -Infinity, writes: 0 };

  get entries(): LearnedAddress[] {
    return [...this.#entries.values()];
  }

  /** Records an element that is in the kernel. */
  adopt(entry: LearnedAddress): void {
    this.#entries.delete(keyOf(entry));
    this.#entries.set(keyOf(entry), entry);
    this.#rememberName(entry);
  }

  /** Returns true for a recorded element, even if it has expired. */
  has(element: Ends & Pick<LearnedAddress, "set">): boolean {
    return this.#entries.has(keyOf(element));
  }

  /** Forgets an element that the pod may no longer use, and remembers its names for {@link withdrawnNames}. */
  withdraw(entry: LearnedAddress): void {
    this.#entries.delete(keyOf(entry));
    putRecent(this.#withdrawn, endsKey(entry), this.#names.get(endsKey(entry)) ?? [entry.name], MAX_ADDRESSES);
  }

  /** Returns the names that resolved to an address, if the address was withdrawn. */
  withdrawnNames(ends: Ends): readonly string[] | undefined {
    return this.#withdrawn.get(endsKey(ends));
  }

  /**
   * Makes the addresses last at least until their expiry times. Returns false, and changes nothing, if the pod has
   * exceeded its write rate.
   */
  learn(resolved: readonly LearnedAddress[], nowMs: number, write: WriteAddresses): boolean {
    const wanted = new Map(resolved.slice(0, MAX_ADDRESSES).map((entry) => [keyOf(entry), entry]));
    const added: LearnedAddress[] = [];
    const removed: LearnedAddress[] = [];
    let size = this.#entries.size;
    for (const [key, entry] of wanted) {
      const known = this.#entries.get(key);
      if (known !== undefined && known.expiresAtMs >= entry.expiresAtMs) {
        this.adopt(known);
        this.#rememberName(entry);
        continue;
      }
      added.push({ ...entry, expiresAtMs: entry.expiresAtMs + GRACE_MS });
      if (known === undefined) size++;
      // Older kernels do not renew an element that is added again, so it is replaced.
      else removed.push(known);
    }
    if (added.length === 0) return true;
    if (nowMs - this.#window.startMs >= 1000) this.#window = { startMs: nowMs, writes: 0 };
    if (this.#window.writes >= MAX_WRITES_PER_SECOND) return false;
    const evicted = this.#evict(size - MAX_ADDRESSES, wanted, nowMs);
    this.#window.writes += added.length;
    write({ added, removed: [...removed, ...evicted] });
    for (const entry of evicted) {
      this.#entries.delete(keyOf(entry));
      // Connections to this address may belong to the evicted name and not to the withdrawn one.
      this.#withdrawn.delete(endsKey(entry));
    }
    for (const entry of added) this.adopt(entry);
    return true;
  }

  #rememberName(entry: LearnedAddress): void {
    const key = endsKey(entry);
    const others = this.#names.get(key)?.filter((name) => name !== entry.name) ?? [];
    putRecent(this.#names, key, [...others, entry.name].slice(-MAX_NAMES), MAX_ADDRESSES);
  }

  /** Chooses `count` entries to evict. Expired ones go first, so that they never displace a live address. */
  #evict(count: number, keep: ReadonlyMap<string, unknown>, nowMs: number): LearnedAddress[] {
    if (count <= 0) return [];
    const expired: LearnedAddress[] = [];
    const live: LearnedAddress[] = [];
    for (const [key, entry] of this.#entries) {
      const list = entry.expiresAtMs <= nowMs ? expired : live;
      if (list.length < count && !keep.has(key)) list.push(entry);
    }
    return [...expired, ...live].slice(0, count);
  }
}

function endsKey({ address, podAddress }: Ends): string {
  return `${podAddress} ${address}`;
}
