import {
  type Address,
  type Cidr,
  containsAddress,
  formatAddress,
  formatCidr,
  isHostCidr,
  parseCidr,
} from "@bulrush/ip";
import type { StatePair } from "./change-impact.ts";

/**
 * Indexes what policy rules can match about an address: its enclosing CIDRs and its IP set memberships (with ports),
 * before and after a change. Every rule treats addresses with the same CIDRs and memberships identically.
 */
export class AddressTraits {
  /** Maps each IP address that a rule or IP set lists individually to the rule CIDRs and IP sets that list it. */
  readonly #exact = new Map<string, string[]>();
  readonly #networks: { readonly cidr: Cidr; readonly trait: string }[] = [];

  /** Indexes the IP sets of the old and new cluster states, and the CIDRs that rules mention (`nets`). */
  constructor({ before, after }: StatePair, nets: Iterable<string>) {
    for (const net of nets) this.#add(net, `net ${net}`);
    for (const [phase, state] of [
      ["before", before],
      ["after", after],
    ] as const)
      for (const [id, { type, members }] of state.ipSets)
        for (const member of members) {
          const [address = "", port] = type === "IP_AND_PORT" ? member.split(",") : [member];
          this.#add(address, `${phase} ${id}${port === undefined ? "" : ` ${port}`}`);
        }
  }

  /** Returns a key that is equal for addresses in the same CIDRs and IP sets, or "" if none contains the address. */
  keyOf(address: Address): string {
    const found = new Set(this.#exact.get(formatAddress(address)));
    for (const { cidr, trait } of this.#networks) if (containsAddress(cidr, address)) found.add(trait);
    return [...found].sort().join("; ");
  }

  /**
   * Returns the smallest indexed CIDR that contains an address. Returns undefined if there is none, or if a rule or IP
   * set lists the address individually.
   */
  smallestNetwork(address: Address): string | undefined {
    if (this.#exact.has(formatAddress(address))) return undefined;
    const enclosing = this.#networks.map(({ cidr }) => cidr).filter((cidr) => containsAddress(cidr, address));
    const smallest = enclosing.toSorted((a, b) => b.prefixLength - a.prefixLength)[0];
    return smallest && formatCidr(smallest);
  }

  /** The indexed CIDRs that contain more than one address. */
  get networks(): readonly Cidr[] {
    return this.#networks.map(({ cidr }) => cidr);
  }

  get addresses(): Iterable<string> {
    return this.#exact.keys();
  }

  #add(text: string, trait: string): void {
    const cidr = parseCidr(text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`);
    if (cidr === undefined) return;
    if (!isHostCidr(cidr)) {
      this.#networks.push({ cidr, trait });
      return;
    }
    const name = formatAddress(cidr);
    const list = this.#exact.get(name);
    if (list === undefined) this.#exact.set(name, [trait]);
    else list.push(trait);
  }
}
