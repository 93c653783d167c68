import { isStaged } from "@bulrush/calc/id-text";
import type { DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import { shortPolicyId } from "../render/names.ts";

/** Tracks the domain name patterns in the egress rules of the active policies. */
export class DomainPatterns {
  readonly #byPolicy = new Map<string, readonly string[]>();

  /** True if no active policy has a domain name. */
  get isEmpty(): boolean {
    return this.#byPolicy.size === 0;
  }

  /** Returns true if the message concerns a policy that has or had domain names. */
  onUpdate(message: ToDataplane): boolean {
    if (message.msg !== "ActivePolicyUpdate" && message.msg !== "ActivePolicyRemove") return false;
    const id = shortPolicyId(message.id);
    const rules = message.msg === "ActivePolicyUpdate" && !isStaged(message.id) ? message.policy.outbound_rules : [];
    const patterns = rules.flatMap((rule) => rule.dst_domains ?? []);
    if (patterns.length === 0) return this.#byPolicy.delete(id);
    this.#byPolicy.set(id, patterns);
    return true;
  }

  /** Returns the patterns of the policies that select the endpoint. */
  of({ tiers }: DataplaneWorkloadEndpoint): Set<string> {
    const policies = this.isEmpty ? [] : tiers.flatMap((tier) => tier.egress_policies);
    return new Set(policies.flatMap((id) => this.#byPolicy.get(shortPolicyId(id)) ?? []));
  }
}
