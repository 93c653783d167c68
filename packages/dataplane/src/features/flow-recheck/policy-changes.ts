import { isDeepStrictEqual } from "node:util";
import { addCount } from "@bulrush/base";
import { formatAddress, isHostCidr, parseCidr } from "@bulrush/ip";
import {
  type DataplaneHostEndpoint,
  type DataplaneWorkloadEndpoint,
  type IPSetDeltaUpdate,
  LOCAL_NODE_MEMBER,
  type TierInfo,
  type ToDataplane,
} from "@bulrush/proto";
import { addressesOf, workloadKey } from "../../core/workload-endpoints.ts";
import { shortPolicyId } from "../policy/render/names.ts";
import { MAX_CHANGES, RevocationScope } from "./revocation-scope.ts";

/**
 * Derives from messages which flows may have a new verdict.
 *
 *     workload endpoint's policy list ──> flows of that endpoint
 *     policy or profile ────────────────> flows of the workloads that use it; all flows if a host endpoint does
 *     IP set members ───────────────────> flows from or to those members
 *     host endpoint, replaced IP set ───> all flows
 *     this node in a `nodes` peer ──────> all flows, because it stands for every local address
 *
 * A single address that joins or leaves a set is a peer, unless a local workload keeps it. So is an address that a local
 * workload gains or loses: a new pod must not wait for a walk of the conntrack table.
 *
 * All flows are in scope at first, because policy may have changed while the agent was down.
 */
export class PolicyChanges {
  readonly #workloads = new Map<string, DataplaneWorkloadEndpoint>();
  readonly #hostEndpoints = new Map<string, DataplaneHostEndpoint>();
  readonly #ipSets = new Set<string>();
  /** The addresses that local workloads have gained or lost since the last {@link take}. */
  readonly #movedAddresses = new Set<string>();
  readonly #policies = new Set<string>();
  readonly #profiles = new Set<string>();
  /** The number of local workloads that have each address. */
  readonly #localAddresses = new Map<string, number>();
  #scope = new RevocationScope();
  #clusterHasNoPolicy = false;

  constructor() {
    this.#scope.includeEverything();
  }

  /** False while the cluster has no policy, unless this host has an endpoint, which denies by default. */
  get mayDeny(): boolean {
    return !this.#clusterHasNoPolicy || this.#hostEndpoints.size > 0;
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "WorkloadEndpointUpdate":
        return this.#onWorkload(workloadKey(message.id), message.endpoint);
      case "WorkloadEndpointRemove":
        return this.#onWorkload(workloadKey(message.id), undefined);
      case "HostEndpointUpdate":
        if (!isDeepStrictEqual(this.#hostEndpoints.get(message.id), message.endpoint)) this.#scope.includeEverything();
        this.#hostEndpoints.set(message.id, message.endpoint);
        return;
      case "HostEndpointRemove":
        // Another host endpoint, such as the wildcard, may take over the interface.
        if (this.#hostEndpoints.delete(message.id)) this.#scope.includeEverything();
        return;
      case "ActivePolicyUpdate":
      case "ActivePolicyRemove":
        if (!message.id.kind.startsWith("Staged")) this.#policies.add(shortPolicyId(message.id));
        return;
      case "ActiveProfileUpdate":
      case "ActiveProfileRemove":
        this.#profiles.add(message.id);
        return;
      case "IPSetUpdate":
        // A new set takes effect only through an update of the policy that uses it.
        if (this.#ipSets.has(message.id)) this.#scope.includeEverything();
        this.#ipSets.add(message.id);
        return;
      case "IPSetDeltaUpdate":
        return this.#onMembers(message);
      case "IPSetRemove":
        this.#ipSets.delete(message.id);
        return;
      case "UnknownPodsUpdate":
        this.#clusterHasNoPolicy = message.areAllowed;
        this.#scope.includeEverything();
        return;
      default:
    }
  }

  /** Returns the scope of the messages since the last call. */
  take(): RevocationScope {
    const scope = this.#scope;
    this.#scope = new RevocationScope();
    if (this.#policies.size + this.#profiles.size > 0) this.#includeUsers(scope);
    for (const address of scope.peers) if (this.isLocal(address)) scope.nets.add(address);
    for (const address of this.#movedAddresses) {
      scope.nets.delete(address);
      scope.peers.add(address);
    }
    for (const changes of [this.#movedAddresses, this.#policies, this.#profiles]) changes.clear();
    return scope;
  }

  #onWorkload(key: string, endpoint: DataplaneWorkloadEndpoint | undefined): void {
    const previous = this.#workloads.get(key);
    if (endpoint === undefined) this.#workloads.delete(key);
    else this.#workloads.set(key, endpoint);
    if (previous && endpoint && isDeepStrictEqual(policyOf(previous), policyOf(endpoint))) return;
    const before = new Set(previous && addressesOf(previous));
    const after = new Set(endpoint && addressesOf(endpoint));
    for (const address of before.symmetricDifference(after)) this.#movedAddresses.add(address);
    for (const address of after) this.#scope.nets.add(address);
    for (const address of after) addCount(this.#localAddresses, address, 1);
    for (const address of before) addCount(this.#localAddresses, address, -1);
  }

  /** Returns true if a local workload has the canonical address. */
  isLocal(address: string): boolean {
    return this.#localAddresses.has(address);
  }

  /** Returns true if a local workload has gained or lost the canonical address since the last {@link take}. */
  hasMoved(address: string): boolean {
    return this.#movedAddresses.has(address);
  }

  /** Additions count too, because a rule can deny a set or negate it. */
  #onMembers({ added_members, removed_members }: IPSetDeltaUpdate): void {
    const scope = this.#scope;
    if (added_members.length + removed_members.length > MAX_CHANGES) scope.includeEverything();
    if (scope.isEverything) return;
    for (const member of [...added_members, ...removed_members]) {
      if (member === LOCAL_NODE_MEMBER) return scope.includeEverything();
      // A member may end in ",PROTOCOL:PORT".
      const [net = ""] = member.split(",", 1);
      const cidr = parseCidr(net);
      if (cidr !== undefined && isHostCidr(cidr)) scope.peers.add(formatAddress(cidr));
      else scope.nets.add(net);
    }
  }

  /** Adds the flows of the endpoints that use a changed policy or profile. */
  #includeUsers(scope: RevocationScope): void {
    const usesChanged = (profiles: readonly string[], tiers: readonly TierInfo[]): boolean =>
      profiles.some((id) => this.#profiles.has(id)) ||
      (this.#policies.size > 0 &&
        tiers.some(({ egress_policies, ingress_policies }) =>
          [...ingress_policies, ...egress_policies].some((id) => this.#policies.has(shortPolicyId(id))),
        ));
    for (const { forward_tiers, pre_dnat_tiers, profile_ids, tiers, untracked_tiers } of this.#hostEndpoints.values())
      if (usesChanged(profile_ids, [...tiers, ...forward_tiers, ...pre_dnat_tiers, ...untracked_tiers]))
        return scope.includeEverything();
    for (const endpoint of this.#workloads.values())
      if (usesChanged(endpoint.profile_ids, endpoint.tiers))
        for (const address of addressesOf(endpoint)) scope.nets.add(address);
  }
}

/** Returns the fields of a workload endpoint that decide which flows it accepts. */
function policyOf({ ipv4_nets, ipv6_nets, name, profile_ids, state, tiers }: DataplaneWorkloadEndpoint): unknown {
  return [name, state, ipv4_nets, ipv6_nets, profile_ids, tiers];
}
