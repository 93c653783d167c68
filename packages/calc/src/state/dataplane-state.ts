import { addMember, assert, getOrInsert, must, removeMember, setOrDelete, unreachable } from "@bulrush/base";
import type {
  ConfigUpdate,
  DataplaneHostEndpoint,
  DataplanePolicy,
  DataplaneProfile,
  DataplaneWorkloadEndpoint,
  DomainTarget,
  Encapsulation,
  GlobalBGPConfigUpdate,
  HostMetadataUpdate,
  IPAMPoolUpdate,
  IPSetDeltaUpdate,
  NamespaceUpdate,
  PolicyID,
  ResolversUpdate,
  RouteUpdate,
  SandboxesUpdate,
  ServiceAccountUpdate,
  ServiceUpdate,
  TierInfo,
  ToDataplane,
  VXLANTunnelEndpointUpdate,
  WireguardEndpointUpdate,
  WireguardEndpointV6Update,
  WorkloadEndpointID,
} from "@bulrush/proto";
import { policyIdText, workloadIdText } from "./id-text.ts";
import { IpSetMembers } from "./ip-set-members.ts";
import { ipSetsOfRules, policiesOfTiers, ReferenceCounts } from "./references.ts";

/** An active policy and its ID, as received from the graph. */
export interface StatePolicy {
  readonly id: PolicyID;
  readonly policy: DataplanePolicy;
}

/** A workload endpoint and its ID, as received from the graph. */
export interface StateWorkload {
  readonly id: WorkloadEndpointID;
  readonly endpoint: DataplaneWorkloadEndpoint;
}

/**
 * An in-memory model of the dataplane state that the graph's messages describe. Callers must not modify its maps.
 *
 * `apply` throws an AssertionError if a message references a missing object, removes an unknown or referenced object,
 * or adds a duplicate IP set member. It cannot check that endpoints wait for the in-sync status, because the InSync
 * message follows the first endpoints.
 *
 * Invariant: every object that a stored policy, profile or endpoint references is also stored.
 */
export class DataplaneState {
  /** Whether the InSync message has been received. */
  inSync = false;
  /** The latest ConfigUpdate, or `undefined` if none has been received. */
  config: ConfigUpdate | undefined;
  encapsulation: Encapsulation | undefined;
  globalBgpConfig: GlobalBGPConfigUpdate | undefined;
  sandboxes: SandboxesUpdate | undefined;
  /** Whether local pods without an endpoint are allowed, which they are only while the cluster has no policy. */
  allowsUnknownPods = false;
  /** The trusted resolvers, or `undefined` if they have no address or no rule has domain names. */
  resolvers: ResolversUpdate | undefined;
  /** The cluster's own addresses and pod networks. Empty unless a rule has domain names. */
  readonly domainTargets: Map<string, DomainTarget> = new Map();
  /** IP sets, keyed by ID. */
  readonly ipSets: Map<string, IpSetMembers> = new Map();
  /** Active policies, keyed by {@link policyIdText}. */
  readonly policies: Map<string, StatePolicy> = new Map();
  /** Active profiles, keyed by name. */
  readonly profiles: Map<string, DataplaneProfile> = new Map();
  /** Workload endpoints, keyed by {@link workloadIdText}. */
  readonly workloadEndpoints: Map<string, StateWorkload> = new Map();
  /** Host endpoints, keyed by ID. */
  readonly hostEndpoints: Map<string, DataplaneHostEndpoint> = new Map();
  /** Host metadata, keyed by hostname. The VTEP and WireGuard maps use the same keys. */
  readonly hostMetadata: Map<string, HostMetadataUpdate> = new Map();
  readonly ipamPools: Map<string, IPAMPoolUpdate> = new Map();
  readonly namespaces: Map<string, NamespaceUpdate> = new Map();
  /** Service accounts, keyed by `namespace/name`. */
  readonly serviceAccounts: Map<string, ServiceAccountUpdate> = new Map();
  /** Routes, keyed by destination CIDR. */
  readonly routes: Map<string, RouteUpdate> = new Map();
  readonly vteps: Map<string, VXLANTunnelEndpointUpdate> = new Map();
  readonly wireguard: Map<string, WireguardEndpointUpdate> = new Map();
  readonly wireguardV6: Map<string, WireguardEndpointV6Update> = new Map();
  /** Services, keyed by `namespace/name`. */
  readonly services: Map<string, ServiceUpdate> = new Map();
  readonly #workloadsByName = new Map<string, Set<string>>();
  readonly #workloadsByAddress = new Map<string, Set<string>>();
  readonly #hostEndpointsByNode = new Map<string, Set<string>>();
  readonly #ipSetRefs = new ReferenceCounts();
  readonly #policyRefs = new ReferenceCounts();
  readonly #profileRefs = new ReferenceCounts();

  apply(message: ToDataplane): void {
    switch (message.msg) {
      case "InSync":
        assert(!this.inSync, "InSync was sent twice");
        this.inSync = true;
        return;
      case "ConfigUpdate":
        this.config = message;
        return;
      case "IPSetUpdate": {
        const set = getOrInsert(this.ipSets, message.id, () => new IpSetMembers(message.id, message.type));
        set.replace(message.type, message.members);
        assert(set.members.size === message.members.length, () => `IP set ${message.id} has a duplicate member`);
        return;
      }
      case "IPSetDeltaUpdate":
        this.#applyDelta(message);
        return;
      case "IPSetRemove":
        assert(!this.#ipSetRefs.has(message.id), () => `IP set ${message.id} was removed while a rule uses it`);
        return remove(this.ipSets, message.id, "IP set");
      case "ActivePolicyUpdate": {
        const text = policyIdText(message.id);
        this.#useSets(text, ipSetsOfRules(message.policy));
        this.policies.set(text, { id: message.id, policy: message.policy });
        return;
      }
      case "ActivePolicyRemove": {
        const text = policyIdText(message.id);
        assert(!this.#policyRefs.has(text), () => `Policy ${text} was removed while an endpoint lists it`);
        remove(this.policies, text, "policy");
        this.#ipSetRefs.set(text, new Set());
        return;
      }
      case "ActiveProfileUpdate":
        this.#useSets(`profile/${message.id}`, ipSetsOfRules(message.profile));
        this.profiles.set(message.id, message.profile);
        return;
      case "ActiveProfileRemove":
        assert(
          !this.#profileRefs.has(message.id),
          () => `Profile ${message.id} was removed while an endpoint references it`,
        );
        remove(this.profiles, message.id, "profile");
        this.#ipSetRefs.set(`profile/${message.id}`, new Set());
        return;
      case "WorkloadEndpointUpdate": {
        const text = workloadIdText(message.id);
        this.#useEndpoint(`workload/${text}`, message.endpoint.profile_ids, message.endpoint.tiers);
        this.#indexWorkload(text, removeMember);
        this.workloadEndpoints.set(text, { id: message.id, endpoint: message.endpoint });
        this.#indexWorkload(text, addMember);
        return;
      }
      case "WorkloadEndpointRemove": {
        const text = workloadIdText(message.id);
        this.#indexWorkload(text, removeMember);
        remove(this.workloadEndpoints, text, "workload endpoint");
        this.#useEndpoint(`workload/${text}`, []);
        return;
      }
      case "HostEndpointUpdate": {
        const { endpoint } = message;
        const { tiers, untracked_tiers, pre_dnat_tiers, forward_tiers } = endpoint;
        const owner = `host/${message.id}`;
        this.#useEndpoint(owner, endpoint.profile_ids, tiers, untracked_tiers, pre_dnat_tiers, forward_tiers);
        this.hostEndpoints.set(message.id, endpoint);
        addMember(this.#hostEndpointsByNode, message.id.replace(/\/.*/, "/"), message.id);
        return;
      }
      case "HostEndpointRemove":
        remove(this.hostEndpoints, message.id, "host endpoint");
        removeMember(this.#hostEndpointsByNode, message.id.replace(/\/.*/, "/"), message.id);
        this.#useEndpoint(`host/${message.id}`, []);
        return;
      case "HostMetadataUpdate":
        this.hostMetadata.set(message.hostname, message);
        return;
      case "HostMetadataRemove":
        return remove(this.hostMetadata, message.hostname, "host metadata");
      case "IPAMPoolUpdate":
        this.ipamPools.set(message.id, message);
        return;
      case "IPAMPoolRemove":
        return remove(this.ipamPools, message.id, "pool");
      case "ServiceAccountUpdate":
        this.serviceAccounts.set(`${message.id.namespace}/${message.id.name}`, message);
        return;
      case "ServiceAccountRemove":
        return remove(this.serviceAccounts, `${message.id.namespace}/${message.id.name}`, "service account");
      case "NamespaceUpdate":
        this.namespaces.set(message.id, message);
        return;
      case "NamespaceRemove":
        return remove(this.namespaces, message.id, "namespace");
      case "RouteUpdate":
        this.routes.set(message.dst, message);
        return;
      case "RouteRemove":
        return remove(this.routes, message.dst, "route");
      case "VXLANTunnelEndpointUpdate":
        this.vteps.set(message.node, message);
        return;
      case "VXLANTunnelEndpointRemove":
        return remove(this.vteps, message.node, "VTEP");
      case "WireguardEndpointUpdate":
        this.wireguard.set(message.hostname, message);
        return;
      case "WireguardEndpointRemove":
        return remove(this.wireguard, message.hostname, "wireguard endpoint");
      case "WireguardEndpointV6Update":
        this.wireguardV6.set(message.hostname, message);
        return;
      case "WireguardEndpointV6Remove":
        return remove(this.wireguardV6, message.hostname, "IPv6 wireguard endpoint");
      case "GlobalBGPConfigUpdate":
        this.globalBgpConfig = message;
        return;
      case "AddressesReleased":
      case "AddressNotices":
        return;
      case "DomainTargetsUpdate":
        for (const [key, target] of message.targets) setOrDelete(this.domainTargets, key, target);
        return;
      case "ResolversUpdate":
        this.resolvers = message.addresses.length > 0 ? message : undefined;
        return;
      case "SandboxesUpdate":
        this.sandboxes = message;
        return;
      case "UnknownPodsUpdate":
        this.allowsUnknownPods = message.areAllowed;
        return;
      case "Encapsulation":
        this.encapsulation = message;
        return;
      case "ServiceUpdate":
        this.services.set(`${message.namespace}/${message.name}`, message);
        return;
      case "ServiceRemove":
        return remove(this.services, `${message.namespace}/${message.name}`, "service");
      default:
        unreachable(message);
    }
  }

  /** Returns the endpoints of a workload (`namespace/pod`), sorted by {@link workloadIdText}. */
  endpointsOfWorkload(workload: string): readonly StateWorkload[] {
    return this.#list(this.#workloadsByName.get(workload));
  }

  /**
   * Returns the endpoints that have this canonical IP address. There may be several while the address is being reused.
   */
  endpointsWithAddress(address: string): readonly StateWorkload[] {
    return this.#list(this.#workloadsByAddress.get(address));
  }

  /** Returns the sorted IDs of the form `node/name` in `hostEndpoints`. */
  hostEndpointIds(node: string): string[] {
    return [...(this.#hostEndpointsByNode.get(`${node}/`) ?? [])].sort();
  }

  #list(ids: ReadonlySet<string> | undefined): readonly StateWorkload[] {
    return [...(ids ?? [])].sort().map((text) => must(this.workloadEndpoints.get(text), text));
  }

  #indexWorkload(text: string, updateIndex: typeof addMember): void {
    const workload = this.workloadEndpoints.get(text);
    if (workload === undefined) return;
    const { id, endpoint } = workload;
    updateIndex(this.#workloadsByName, id.workload, text);
    for (const net of [...endpoint.ipv4_nets, ...endpoint.ipv6_nets])
      updateIndex(this.#workloadsByAddress, net.slice(0, net.indexOf("/")), text);
  }

  #applyDelta(message: IPSetDeltaUpdate): void {
    const set = this.ipSets.get(message.id);
    assert(set !== undefined, () => `Received a delta for IP set ${message.id}, which was not sent`);
    for (const member of message.removed_members)
      assert(set.delete(member), () => `Cannot remove ${member} from IP set ${message.id}: not a member`);
    for (const member of message.added_members) {
      assert(!set.members.has(member), () => `Cannot add ${member} to IP set ${message.id}: already a member`);
      set.add(member);
    }
  }

  #useSets(owner: string, ids: ReadonlySet<string>): void {
    for (const id of ids) assert(this.ipSets.has(id), () => `${owner} refers to IP set ${id}, which was not sent`);
    this.#ipSetRefs.set(owner, ids);
  }

  #useEndpoint(owner: string, profiles: readonly string[], ...tiers: readonly (readonly TierInfo[])[]): void {
    const policies = policiesOfTiers(...tiers);
    for (const id of policies) assert(this.policies.has(id), () => `${owner} lists policy ${id}, which was not sent`);
    for (const id of profiles) assert(this.profiles.has(id), () => `${owner} has profile ${id}, which was not sent`);
    this.#policyRefs.set(owner, policies);
    this.#profileRefs.set(owner, new Set(profiles));
  }
}

function remove(map: Map<string, unknown>, id: string, kind: string): void {
  assert(map.delete(id), () => `Cannot remove ${kind} ${id}, which was not sent`);
}
