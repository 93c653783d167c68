import { type Address, formatAddress, PrefixLengths } from "@bulrush/ip";
import type { IPSetType } from "@bulrush/proto";

/** The members of an IP set, with lookup by address. */
export class IpSetMembers {
  readonly id: string;
  type: IPSetType;
  /** The member strings as received. Modify them only through this class's methods, which also update `#lengths`. */
  readonly members: Set<string> = new Set();
  readonly #lengths = new PrefixLengths();

  constructor(id: string, type: IPSetType) {
    this.id = id;
    this.type = type;
  }

  add(member: string): void {
    this.members.add(member);
    if (this.type !== "IP_AND_PORT") this.#lengths.add(member);
  }

  /** Removes a member. Returns true if it was present. */
  delete(member: string): boolean {
    return this.members.delete(member);
  }

  /** Replaces the set's type and all its members. */
  replace(type: IPSetType, members: readonly string[]): void {
    this.type = type;
    this.members.clear();
    for (const member of members) this.add(member);
  }

  /** Returns the member of an IP or NET set that covers the address, or `undefined`. */
  findAddress(address: Address): string | undefined {
    const bare = formatAddress(address);
    return this.type === "IP" && this.members.has(bare) ? bare : this.#lengths.find(address, this.members);
  }

  /** Returns the matching member of an IP_AND_PORT set, or `undefined`. `protocol` must be a lowercase name. */
  findPort(address: Address, protocol: string, port: number): string | undefined {
    const text = `${formatAddress(address)},${protocol}:${port}`;
    return this.members.has(text) ? text : undefined;
  }
}
