import {
  type Address,
  CidrTrie,
  type Cidr,
  cidrOf,
  formatAddress,
  formatCidr,
  isHostCidr,
  parseCidr,
} from "@bulrush/ip";
import type { IPSetType } from "@bulrush/proto";

/**
 * The members of an IP set, with lookup by address.
 *
 * Invariant: the tries contain exactly the members of a NET set that are broader than a single address.
 */
export class IpSetMembers {
  readonly id: string;
  type: IPSetType;
  /** The member strings as received. Modify them only through this class's methods, which also update the tries. */
  readonly members: Set<string> = new Set();
  #broad4: CidrTrie<true> | undefined;
  #broad6: CidrTrie<true> | undefined;

  constructor(id: string, type: IPSetType) {
    this.id = id;
    this.type = type;
  }

  add(member: string): void {
    this.members.add(member);
    const cidr = this.#broadCidr(member);
    if (cidr === undefined) return;
    if (cidr.family === 4) (this.#broad4 ??= new CidrTrie()).set(cidr, true);
    else (this.#broad6 ??= new CidrTrie()).set(cidr, true);
  }

  /** Removes a member. Returns true if it was present. */
  delete(member: string): boolean {
    if (!this.members.delete(member)) return false;
    const cidr = this.#broadCidr(member);
    if (cidr !== undefined) (cidr.family === 4 ? this.#broad4 : this.#broad6)?.delete(cidr);
    return true;
  }

  /** Replaces the set's type and all its members. */
  replace(type: IPSetType, members: readonly string[]): void {
    this.type = type;
    this.members.clear();
    this.#broad4 = undefined;
    this.#broad6 = undefined;
    for (const member of members) this.add(member);
  }

  /** Returns the member of an IP or NET set that covers the address, or `undefined`. */
  findAddress(address: Address): string | undefined {
    const bare = formatAddress(address);
    if (this.type === "IP" && this.members.has(bare)) return bare;
    const exact = formatCidr(cidrOf(address));
    if (this.members.has(exact)) return exact;
    const found = (address.family === 4 ? this.#broad4 : this.#broad6)?.lookup(address);
    return found === undefined ? undefined : formatCidr(found[0]);
  }

  /** Returns the matching member of an IP_AND_PORT set, or `undefined`. `protocol` must be a lowercase name. */
  findPort(address: Address, protocol: string, port: number): string | undefined {
    const text = `${formatAddress(address)},${protocol}:${port}`;
    return this.members.has(text) ? text : undefined;
  }

  #broadCidr(member: string): Cidr | undefined {
    if (this.type !== "NET") return undefined;
    const cidr = parseCidr(member);
    return cidr === undefined || isHostCidr(cidr) ? undefined : cidr;
  }
}
