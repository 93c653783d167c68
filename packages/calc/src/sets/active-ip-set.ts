import { assert } from "@bulrush/base";
import { OverlapCover } from "@bulrush/ip";
import type { IPSetType } from "@bulrush/proto";
import { type IpSetSpec, ipSetType } from "./ip-set-spec.ts";

/**
 * Notified when the members of an IP set change. In the set of a selector, members that a broader CIDR covers
 * count as absent.
 */
export interface MemberListener {
  onMember(set: ActiveIpSet, member: string, change: 1 | -1): void;
}

/** Returns true if a canonical CIDR is a single address (/32 or /128). */
function isHostMember(member: string): boolean {
  return member.endsWith(member.includes(":") ? "/128" : "/32");
}

/**
 * An active IP set with reference-counted members. The set of a selector suppresses overlapping CIDRs, which
 * nftables rejects.
 *
 * Invariant: `#counts` maps each member to its number of sources, such as endpoints or EndpointSlices. `#cover` exists
 * only while such a set has a member that is broader than one address, so most sets do without it.
 */
export class ActiveIpSet {
  readonly spec: IpSetSpec;
  readonly type: IPSetType;
  readonly #listener: MemberListener;
  readonly #suppress: boolean;
  readonly #counts = new Map<string, number>();
  #broadCount = 0;
  #cover: OverlapCover | undefined;

  constructor(spec: IpSetSpec, listener: MemberListener) {
    this.spec = spec;
    this.type = ipSetType(spec);
    this.#listener = listener;
    this.#suppress = spec.kind === "selector";
  }

  get id(): string {
    return this.spec.id;
  }

  /** Increments the reference count of an IP set member, adding the member if it is new. */
  add(member: string): void {
    const count = this.#counts.get(member);
    if (count !== undefined) {
      this.#counts.set(member, count + 1);
      return;
    }
    if (this.#suppress && !isHostMember(member) && this.#broadCount++ === 0)
      this.#cover = new OverlapCover(this.#counts.keys());
    this.#counts.set(member, 1);
    const visible = this.#cover?.add(member, (hidden) => this.#listener.onMember(this, hidden, -1)) ?? true;
    if (visible) this.#listener.onMember(this, member, 1);
  }

  /** Removes a reference to a member. Throws if the member is not in the set. */
  remove(member: string): void {
    const count = this.#counts.get(member);
    assert(count !== undefined, () => `Member ${member} of IP set ${this.id} was removed more often than added`);
    if (count > 1) {
      this.#counts.set(member, count - 1);
      return;
    }
    this.#counts.delete(member);
    const visible = this.#cover?.remove(member, (uncovered) => this.#listener.onMember(this, uncovered, 1)) ?? true;
    if (visible) this.#listener.onMember(this, member, -1);
    if (this.#suppress && !isHostMember(member) && --this.#broadCount === 0) this.#cover = undefined;
  }

  /**
   * Returns the IP set members to send to the dataplane. The set of a selector omits each member that
   * another member's CIDR contains.
   */
  visibleMembers(): string[] {
    const members = [...this.#counts.keys()];
    const hidden = this.#cover?.hiddenMembers();
    return hidden?.size ? members.filter((member) => !hidden.has(member)) : members;
  }
}
