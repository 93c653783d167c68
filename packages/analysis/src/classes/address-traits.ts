import { getOrInsert } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { type Address, type Cidr, CidrTrie, cidrOf, formatAddress, isHostCidr, parseCidr } from "@bulrush/ip";
import type { DataplaneRule } from "@bulrush/proto";
import { netsOf } from "./policy-chain.ts";

/** One fact about an address that a rule can test. */
export interface Trait {
  /** The CIDR or IP set ID that contains the address, as written in the rules. */
  readonly reference: string;
  /**
   * Identifies the trait. Traits with one reference differ in the state that has the IP set, or in the member's port.
   */
  readonly id: number;
}

/**
 * Indexes what policy rules can match about an address: its enclosing CIDRs and its IP set memberships (with ports), in
 * one or more states. Every rule treats addresses with the same traits identically.
 */
export class AddressTraits {
  /** The traits of each address that a rule or IP set lists individually. */
  readonly #exact = new Map<string, Trait[]>();
  readonly #networks = new CidrTrie<Trait[]>();
  readonly #traits = new Map<string, Trait>();

  /** Indexes the IP sets of `states` and the CIDRs of `rules`. */
  constructor(states: readonly DataplaneState[], rules: readonly DataplaneRule[]) {
    for (const net of new Set(rules.flatMap(netsOf))) this.#add(net, this.#trait(net, ""));
    for (const [i, state] of states.entries())
      for (const [id, { type, members }] of state.ipSets) {
        const membership = this.#trait(id, `${i}`);
        for (const member of members) {
          const [address = "", port] = type === "IP_AND_PORT" ? member.split(",") : [member];
          this.#add(address, port === undefined ? membership : this.#trait(id, `${i} ${port}`));
        }
      }
  }

  /** Returns the traits of an address in a canonical order. */
  of(address: Address): readonly Trait[] {
    const found = new Set(this.#exact.get(formatAddress(address)));
    for (const [, traits] of this.#networks.ancestors(cidrOf(address))) for (const trait of traits) found.add(trait);
    return [...found].sort((a, b) => a.id - b.id);
  }

  /** Returns a key that is equal for addresses with the same IP version and traits. */
  keyOf(address: Address): string {
    return `${address.family} ${this.of(address)
      .map(({ id }) => id)
      .join()}`;
  }

  /** The indexed CIDRs that contain more than one address. */
  get networks(): readonly Cidr[] {
    return [...this.#networks.entries()].map(([cidr]) => cidr);
  }

  /** The addresses that a rule or IP set lists individually, in canonical form. */
  get addresses(): Iterable<string> {
    return this.#exact.keys();
  }

  #trait(reference: string, detail: string): Trait {
    const key = `${reference} ${detail}`;
    return getOrInsert(this.#traits, key, () => ({ reference, id: this.#traits.size }));
  }

  #add(text: string, trait: Trait): void {
    const cidr = parseCidr(text);
    if (cidr === undefined) return;
    if (isHostCidr(cidr)) getOrInsert(this.#exact, formatAddress(cidr), () => []).push(trait);
    else getOrInsert(this.#networks, cidr, () => []).push(trait);
  }
}
