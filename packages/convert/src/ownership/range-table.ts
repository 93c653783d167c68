import { compareStrings, must } from "@bulrush/base";
import { type Cidr, CidrTrie, parseCidr } from "@bulrush/ip";
import type { Claim, Claimant, Outcome } from "./precedence.ts";

/** One {@link CidrTrie} per IP family. */
export function cidrTries<V>(): Readonly<Record<4 | 6, CidrTrie<V>>> {
  return { 4: new CidrTrie<V>(), 6: new CidrTrie<V>() };
}

/** Returns the CIDR of a claim to an address or range. */
export function cidrOfClaim({ text }: Claim): Cidr {
  return must(parseCidr(text), text);
}

/**
 * Holds one kind of claim to a range: IPAM blocks or pod CIDRs. Where ranges of different nodes overlap, the oldest is
 * granted, or else the one whose node name sorts first. A range that is not granted affects no other.
 *
 * Invariant: after `settle`, `#granted` has the granted claims of `#claims`.
 */
export class RangeTable {
  readonly #claims = cidrTries<Set<Claim>>();
  readonly #granted = cidrTries<Claim>();

  add(claim: Claim): void {
    const cidr = cidrOfClaim(claim);
    const trie = this.#claims[cidr.family];
    trie.set(cidr, (trie.get(cidr) ?? new Set<Claim>()).add(claim));
  }

  delete(claim: Claim): void {
    const cidr = cidrOfClaim(claim);
    const claims = this.#claims[cidr.family].get(cidr);
    if (claims?.delete(claim) && claims.size === 0) this.#claims[cidr.family].delete(cidr);
  }

  /** Passes the outcome of every claim that an addition or deletion at `cidr` can affect to `decide`. */
  settle(cidr: Cidr, decide: (claim: Claim, outcome: Outcome, rival?: Claimant) => void): void {
    const [all, granted] = [this.#claims[cidr.family], this.#granted[cidr.family]];
    const region = all.ancestors(cidr).next().value?.[0] ?? cidr;
    for (const [range] of granted.descendants(region).toArray()) granted.delete(range);
    const claims = all
      .descendants(region)
      .flatMap(([, each]) => each)
      .toArray();
    for (const claim of claims.sort(compareRanges)) {
      const range = cidrOfClaim(claim);
      const isRival = ([, other]: readonly [Cidr, Claim]): boolean => other.claimant.node !== claim.claimant.node;
      const rival = granted.ancestors(range).find(isRival) ?? granted.descendants(range).find(isRival);
      if (rival === undefined) granted.set(range, claim);
      decide(claim, rival === undefined ? "granted" : "lost", rival?.[1].claimant);
    }
  }

  /** Returns the narrowest granted range that contains an address. */
  lookup(address: Cidr): readonly [Cidr, Claim] | undefined {
    return this.#granted[address.family].lookup(address);
  }

  /** Counts the different ranges within `cidr`, up to `max`. */
  countWithin(cidr: Cidr, max: number): number {
    return this.#claims[cidr.family].descendants(cidr).take(max).toArray().length;
  }
}

function compareRanges(a: Claim, b: Claim): number {
  const [aMs, bMs] = [a.claimant.createdAtMs, b.claimant.createdAtMs];
  if (aMs !== bMs) return aMs < bMs ? -1 : 1;
  return compareStrings(a.claimant.node, b.claimant.node) || compareStrings(a.text, b.text);
}
