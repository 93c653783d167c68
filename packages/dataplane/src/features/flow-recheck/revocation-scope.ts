import { isDeepStrictEqual } from "node:util";
import { CidrTrie, formatAddress, isHostCidr, parseAddress, parseCidr } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";
import {
  type DataplaneHostEndpoint,
  type DataplaneWorkloadEndpoint,
  LOCAL_NODE_MEMBER,
  type TierInfo,
  type ToDataplane,
} from "@bulrush/proto";
import { addressesOf, workloadKey } from "../../core/workload-endpoints.ts";
import { shortPolicyId } from "../policy/render/names.ts";

/** Maximum number of changed addresses, policies and profiles to remember. Beyond it, every flow is in scope. */
const MAX_CHANGES = 50_000;

/**
 * Tracks which flows may have become denied since the last {@link clear}.
 *
 *     workload endpoint's policy list ──> flows of that endpoint
 *     policy or profile ────────────────> flows of the workloads that use it; all flows if a host endpoint does
 *     IP set members ───────────────────> flows from or to those members
 *     host endpoint, replaced IP set ───> all flows
 *     this node in a `nodes` peer ──────> all flows, because it stands for every local address
 *
 * All flows are in scope at first, because policy may have changed while the agent was down.
 *
 * Invariant: while `#isEverything` is true, no individual change is recorded.
 */
export class RevocationScope {
  readonly #workloads = new Map<string, DataplaneWorkloadEndpoint>();
  readonly #hostEndpoints = new Map<string, DataplaneHostEndpoint>();
  readonly #ipSets = new Set<string>();
  /** The addresses and CIDRs of changed workloads and IP set members. */
  readonly #nets = new Set<string>();
  readonly #policies = new Set<string>();
  readonly #profiles = new Set<string>();
  #isEverything = true;

  get isEmpty(): boolean {
    return !this.#isEverything && this.#size === 0;
  }

  get #size(): number {
    return this.#nets.size + this.#policies.size + this.#profiles.size;
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "WorkloadEndpointUpdate": {
        const key = workloadKey(message.id);
        const previous = this.#workloads.get(key);
        this.#workloads.set(key, message.endpoint);
        if (previous !== undefined && isDeepStrictEqual(policyOf(previous), policyOf(message.endpoint))) return;
        for (const address of addressesOf(message.endpoint)) this.#record(this.#nets, address);
        return;
      }
      case "WorkloadEndpointRemove":
        // While any policy exists, an interface without an endpoint drops even the packets of established flows.
        this.#workloads.delete(workloadKey(message.id));
        return;
      case "HostEndpointUpdate":
        if (!isDeepStrictEqual(this.#hostEndpoints.get(message.id), message.endpoint)) this.#includeEverything();
        this.#hostEndpoints.set(message.id, message.endpoint);
        return;
      case "HostEndpointRemove":
        // Another host endpoint, such as the wildcard, may take over the interface.
        if (this.#hostEndpoints.delete(message.id)) this.#includeEverything();
        return;
      case "ActivePolicyUpdate":
      case "ActivePolicyRemove":
        if (!message.id.kind.startsWith("Staged")) this.#record(this.#policies, shortPolicyId(message.id));
        return;
      case "ActiveProfileUpdate":
      case "ActiveProfileRemove":
        this.#record(this.#profiles, message.id);
        return;
      case "IPSetUpdate":
        // A new set takes effect only through an update of the policy that uses it.
        if (this.#ipSets.has(message.id)) this.#includeEverything();
        this.#ipSets.add(message.id);
        return;
      case "IPSetDeltaUpdate":
        // Additions count too, because a rule can deny a set or negate it. A member may end in ",PROTOCOL:PORT".
        for (const members of [message.added_members, message.removed_members])
          for (const member of members)
            if (member === LOCAL_NODE_MEMBER) this.#includeEverything();
            else this.#record(this.#nets, member.split(",", 1)[0] ?? "");
        return;
      case "IPSetRemove":
        this.#ipSets.delete(message.id);
        return;
      default:
    }
  }

  /** Returns a function that tests whether a flow is in scope. Later changes do not affect it. */
  matcher(): (flow: ConntrackFlow) => boolean {
    const usesChanged = (profiles: readonly string[], tiers: readonly TierInfo[]): boolean =>
      profiles.some((id) => this.#profiles.has(id)) ||
      (this.#policies.size > 0 &&
        tiers.some(({ egress_policies, ingress_policies }) =>
          [...ingress_policies, ...egress_policies].some((id) => this.#policies.has(shortPolicyId(id))),
        ));
    const affectsHost = [...this.#hostEndpoints.values()].some(
      ({ forward_tiers, pre_dnat_tiers, profile_ids, tiers, untracked_tiers }) =>
        usesChanged(profile_ids, [...tiers, ...forward_tiers, ...pre_dnat_tiers, ...untracked_tiers]),
    );
    if (this.#isEverything || affectsHost) return () => true;
    const affected = [...this.#workloads.values()].filter(({ profile_ids, tiers }) => usesChanged(profile_ids, tiers));
    const contains = addressMatcher([...this.#nets, ...affected.flatMap((endpoint) => addressesOf(endpoint))]);
    // Pre-DNAT policy sees the original destination, and all other policy sees the translated one.
    return ({ original, reply }) =>
      contains(original.source) || contains(reply.source) || contains(original.destination);
  }

  /** Records that all flows in scope have been checked. */
  clear(): void {
    this.#isEverything = false;
    for (const changes of [this.#nets, this.#policies, this.#profiles]) changes.clear();
  }

  #record(changes: Set<string>, change: string): void {
    if (this.#isEverything) return;
    changes.add(change);
    if (this.#size > MAX_CHANGES) this.#includeEverything();
  }

  #includeEverything(): void {
    this.clear();
    this.#isEverything = true;
  }
}

/** Returns the fields of a workload endpoint that decide which flows it accepts. */
function policyOf({ ipv4_nets, ipv6_nets, name, profile_ids, state, tiers }: DataplaneWorkloadEndpoint): unknown {
  return [name, state, ipv4_nets, ipv6_nets, profile_ids, tiers];
}

/** Returns a function that tests whether a canonical address is in one of `nets`, which are addresses or CIDRs. */
function addressMatcher(nets: readonly string[]): (address: string) => boolean {
  const hosts = new Set<string>();
  const ranges = new CidrTrie<true>();
  for (const net of nets) {
    const cidr = parseCidr(net);
    if (cidr === undefined) continue;
    if (isHostCidr(cidr)) hosts.add(formatAddress(cidr));
    else ranges.set(cidr, true);
  }
  return (text) => {
    if (hosts.has(text)) return true;
    const address = ranges.size > 0 ? parseAddress(text) : undefined;
    return address !== undefined && ranges.lookup(address) !== undefined;
  };
}
