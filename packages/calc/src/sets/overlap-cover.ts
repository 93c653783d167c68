import { assert } from "@bulrush/base";
import { type Cidr, CidrTrie, parseCidr } from "@bulrush/ip";

/**
 * Tracks which members of an IP set are covered by a broader CIDR. Covered members are redundant and are hidden from
 * the dataplane, because nftables rejects overlapping intervals.
 *
 * Invariant: the tries contain every member of the set.
 */
export class OverlapCover {
  readonly #trie4 = new CidrTrie<string>();
  readonly #trie6 = new CidrTrie<string>();

  /** Inserts an existing IP set member during initialization, without checking for overlapping CIDRs. */
  fill(member: string): void {
    const cidr = parseMember(member);
    this.#trie(cidr).set(cidr, member);
  }

  /**
   * Adds a CIDR to the IP set. Returns false if a broader member already contains it. Otherwise calls `hide` for each
   * member that the new CIDR makes redundant, and returns true.
   */
  add(member: string, hide: (member: string) => void): boolean {
    const cidr = parseMember(member);
    const trie = this.#trie(cidr);
    const covered = this.#isCovered(trie, cidr);
    if (!covered) for (const [, inner] of trie.topmostDescendants(cidr)) hide(inner);
    trie.set(cidr, member);
    return !covered;
  }

  /**
   * Removes an IP set member, and calls `show` for each member that is no longer contained in a broader CIDR as a
   * result. Returns false if the removed member was itself contained in a broader CIDR.
   */
  remove(member: string, show: (member: string) => void): boolean {
    const cidr = parseMember(member);
    const trie = this.#trie(cidr);
    trie.delete(cidr);
    if (this.#isCovered(trie, cidr)) return false;
    for (const [, inner] of trie.topmostDescendants(cidr)) show(inner);
    return true;
  }

  /** Returns true if no broader CIDR in the set covers this member. */
  isVisible(member: string): boolean {
    const cidr = parseMember(member);
    return !this.#isCovered(this.#trie(cidr), cidr);
  }

  #isCovered(trie: CidrTrie<string>, cidr: Cidr): boolean {
    for (const [outer] of trie.ancestors(cidr)) return outer.prefixLength < cidr.prefixLength;
    return false;
  }

  #trie(cidr: Cidr): CidrTrie<string> {
    return cidr.family === 4 ? this.#trie4 : this.#trie6;
  }
}

function parseMember(member: string): Cidr {
  const cidr = parseCidr(member);
  assert(cidr !== undefined, () => `IP set member ${member} is not a valid CIDR`);
  return cidr;
}
