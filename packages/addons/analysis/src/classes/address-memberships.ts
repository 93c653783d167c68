import { getOrInsert } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { type Address, type Cidr, CidrTrie, cidrOf, formatAddress, isHostCidr, parseCidr } from "@bulrush/ip";
import type { DataplaneRule } from "@bulrush/proto";
import { netsOf } from "./policy-chain.ts";

/** The fact that an address is in a CIDR or IP set that a rule can test. */
export interface AddressMembership {
  /** The CIDR or IP set ID that contains the address, as written in the rules. */
  readonly reference: string;
  /**
   * Identifies the membership. Those with one reference differ in the state that has the IP set, or in the port.
   */
  readonly id: number;
}

/**
 * Indexes what policy rules can match about an address: its enclosing CIDRs and its IP set memberships (with ports), in
 * one or more states. Every rule treats addresses with the same memberships identically.
 */
export class AddressMemberships {
  /** The memberships of each address that a rule or IP set lists individually. */
  readonly #exact = new Map<string, AddressMembership[]>();
  readonly #networks = new CidrTrie<AddressMembership[]>();
  readonly #memberships = new Map<string, AddressMembership>();

  /** Indexes the IP sets of `states` and the CIDRs of `rules`. */
  constructor(states: readonly DataplaneState[], rules: readonly DataplaneRule[]) {
    for (const net of new Set(rules.flatMap(netsOf))) this.#add(net, this.#membership(net, ""));
    for (const [i, state] of states.entries())
      for (const [id, { type, members }] of state.ipSets) {
        const membership = this.#membership(id, `${i}`);
        for (const member of members) {
          const [address = "", port] = type === "IP_AND_PORT" ? member.split(",") : [member];
          this.#add(address, port === undefined ? membership : this.#membership(id, `${i} ${port}`));
        }
      }
  }

  /** Returns the memberships of an address in a canonical order. */
  of(address: Address): readonly AddressMembership[] {
    const found = new Set(this.#exact.get(formatAddress(address)));
    for (const [, memberships] of this.#networks.ancestors(cidrOf(address)))
      for (const membership of memberships) found.add(membership);
    return [...found].sort((a, b) => a.id - b.id);
  }

  /** Returns a key that is equal for addresses with the same IP version and memberships. */
  keyOf(address: Address): string {
    const ids = this.of(address).map(({ id }) => id);
    return `${address.family} ${ids.join()}`;
  }

  /** The indexed CIDRs that contain more than one address. */
  get networks(): readonly Cidr[] {
    return [...this.#networks.entries()].map(([cidr]) => cidr);
  }

  /** The addresses that a rule or IP set lists individually, in canonical form. */
  get addresses(): Iterable<string> {
    return this.#exact.keys();
  }

  #membership(reference: string, detail: string): AddressMembership {
    const key = `${reference} ${detail}`;
    return getOrInsert(this.#memberships, key, () => ({ reference, id: this.#memberships.size }));
  }

  #add(text: string, membership: AddressMembership): void {
    const cidr = parseCidr(text);
    if (cidr === undefined) return;
    if (isHostCidr(cidr)) getOrInsert(this.#exact, formatAddress(cidr), () => []).push(membership);
    else getOrInsert(this.#networks, cidr, () => []).push(membership);
  }
}
