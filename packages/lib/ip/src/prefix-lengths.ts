import type { Address } from "./address.ts";
import { formatCidr, maskCidr, maxPrefixLength } from "./cidr.ts";

/**
 * Longest-prefix matching for canonical CIDRs that the caller already keeps in a hash set. It stores only the prefix
 * lengths that have occurred, and looks up one candidate for each, so it needs no memory per CIDR.
 */
export class PrefixLengths {
  /** Longest first. */
  readonly #lengths: number[] = [];

  /** Records the length of a CIDR. Ignores a bare address. */
  add(cidr: string): void {
    const length = Number(cidr.slice(cidr.lastIndexOf("/") + 1));
    if (Number.isNaN(length) || this.#lengths.includes(length)) return;
    this.#lengths.push(length);
    this.#lengths.sort((a, b) => b - a);
  }

  /** Returns the narrowest of `cidrs` that contains the address. */
  find({ family, words }: Address, cidrs: { has(cidr: string): boolean }): string | undefined {
    for (const prefixLength of this.#lengths) {
      if (prefixLength > maxPrefixLength(family)) continue;
      const cidr = formatCidr(maskCidr({ family, words, prefixLength }));
      if (cidrs.has(cidr)) return cidr;
    }
    return undefined;
  }
}
