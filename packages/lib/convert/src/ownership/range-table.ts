import { compareStrings, must } from "@bulrush/base";
import { type Cidr, CidrTrie, parseCidr } from "@bulrush/ip";
import { type Claim, type Decide, isGranted } from "./precedence.ts";

/** Returns the CIDR of a claim to an address or range. */
export function cidrOfClaim({ text }: Claim): Cidr {
  return must(parseCidr(text), text);
}

/**
 * Holds one kind of claim to a range: IPAM blocks or pod CIDRs. Where ranges of different nodes overlap, the oldest is
 * granted, or else the one whose node name sorts first. A range that is not granted affects no other.
 *
 * A claim must be added as "lost". Invariant: after `settle` for each added or deleted claim, every outcome is current.
 */
export class RangeTable {
  readonly #claims = new CidrTrie<Set<Claim>>();

  add(claim: Claim): void {
    const cidr = cidrOfClaim(claim);
    const claims = this.#claims.get(cidr) ?? new Set<Claim>();
    claims.add(claim);
    this.#claims.set(cidr, claims);
  }

  delete(claim: Claim): void {
    const cidr = cidrOfClaim(claim);
    const claims = this.#claims.get(cidr);
    if (claims === undefined) return;
    claims.delete(claim);
    if (claims.size === 0) this.#claims.delete(cidr);
  }

  /**
   * Passes the outcome of every claim that an addition or deletion can affect to `decide`, which must store it. A wide
   * range does not make changes inside it expensive, because only a changed outcome spreads, and only to newer claims.
   */
  settle(changed: Claim, decide: Decide): void {
    // This set is a work queue: the loop also visits the claims that it adds.
    const pending = new Set(this.#affectedBy(changed));
    for (const claim of pending) {
      const rival = this.#overlapping(claim).find((other) => displaces(other, claim));
      const wins = rival === undefined;
      if (isGranted(claim) !== wins) {
        for (const other of this.#affectedBy(claim)) pending.add(other);
      }
      pending.delete(claim);
      decide(claim, wins ? "granted" : "lost", rival?.claimant);
    }
  }

  /** Returns the overlapping claims that do not take precedence over `claim`. */
  #affectedBy(claim: Claim): Iterable<Claim> {
    return this.#overlapping(claim).filter((other) => compareRanges(other, claim) >= 0);
  }

  *#overlapping(claim: Claim): Generator<Claim> {
    const cidr = cidrOfClaim(claim);
    for (const [, claims] of this.#claims.ancestors(cidr)) yield* claims;
    for (const [, claims] of this.#claims.descendants(cidr)) yield* claims;
  }

  /** Returns the narrowest granted range that contains an address. */
  lookup(address: Cidr): readonly [Cidr, Claim] | undefined {
    let narrowest: readonly [Cidr, Claim] | undefined;
    for (const [range, claims] of this.#claims.ancestors(address))
      for (const claim of claims) if (isGranted(claim)) narrowest = [range, claim];
    return narrowest;
  }

  /** Counts the different ranges within `cidr`, up to `max`. */
  countWithin(cidr: Cidr, max: number): number {
    return this.#claims.descendants(cidr).take(max).toArray().length;
  }
}

/** Returns whether `rival` keeps an overlapping claim from being granted. */
function displaces(rival: Claim, claim: Claim): boolean {
  return isGranted(rival) && rival.claimant.node !== claim.claimant.node && compareRanges(rival, claim) < 0;
}

/** Sorts the claim that takes precedence first. */
function compareRanges(a: Claim, b: Claim): number {
  const aMs = a.claimant.createdAtMs;
  const bMs = b.claimant.createdAtMs;
  if (aMs !== bMs) return aMs < bMs ? -1 : 1;
  return compareStrings(a.claimant.node, b.claimant.node) || compareStrings(a.text, b.text);
}
