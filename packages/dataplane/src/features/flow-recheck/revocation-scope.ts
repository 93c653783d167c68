import { CidrTrie, formatAddress, isHostCidr, parseAddress, parseCidr } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";

/**
 * Maximum number of changed addresses to remember. Beyond it, every flow is in scope. Remembering all addresses of a
 * large network set would delay the transaction that programs them, and every change that waits behind it.
 */
export const MAX_CHANGES = 10_000;

/** The flows whose verdict some messages may have changed. */
export class RevocationScope {
  /** The addresses and CIDRs whose flows must be checked before the messages are acknowledged. */
  readonly nets: Set<string> = new Set();
  /** The canonical addresses of pods that came, went or were relabeled elsewhere. Their flows can wait for a sweep. */
  readonly peers: Set<string> = new Set();
  #isEverything = false;

  /** True if flows other than those of {@link peers} are in scope. */
  get isUrgent(): boolean {
    return this.#isEverything || this.nets.size > 0;
  }

  get isEmpty(): boolean {
    return !this.isUrgent && this.peers.size === 0;
  }

  get isEverything(): boolean {
    return this.#isEverything;
  }

  includeEverything(): void {
    this.clear();
    this.#isEverything = true;
  }

  include(other: RevocationScope): void {
    if (other.#isEverything) this.includeEverything();
    if (this.#isEverything) return;
    for (const net of other.nets) this.nets.add(net);
    for (const peer of other.peers) this.peers.add(peer);
    if (this.nets.size + this.peers.size > MAX_CHANGES) this.includeEverything();
  }

  /** Returns a function that tests whether a flow is in scope. Later changes do not affect it. */
  matcher(): (flow: ConntrackFlow) => boolean {
    if (this.#isEverything) return () => true;
    const contains = addressMatcher(this.nets, this.peers);
    // Pre-DNAT policy sees the original destination, and all other policy sees the translated one.
    return ({ original, reply }) =>
      contains(original.source) || contains(reply.source) || contains(original.destination);
  }

  clear(): void {
    this.#isEverything = false;
    this.nets.clear();
    this.peers.clear();
  }
}

/**
 * Returns a function that tests whether a canonical address is in one of `nets`, which are addresses or CIDRs, or among
 * the canonical `addresses`.
 */
function addressMatcher(nets: ReadonlySet<string>, addresses: ReadonlySet<string>): (address: string) => boolean {
  const hosts = new Set(addresses);
  const ranges = new CidrTrie<true>();
  for (const net of nets) {
    const cidr = parseCidr(net);
    if (cidr === undefined) continue;
    if (isHostCidr(cidr)) hosts.add(formatAddress(cidr));
    else ranges.set(cidr, true);
  }
  return (text) => {
    if (hosts.has(text)) return true;
    const address = ranges.size > 0 ? parseAddress(text) : undefined;
    return address !== undefined && ranges.lookup(address) !== undefined;
  };
}
