import { setOrDelete } from "@bulrush/base";
import { canonicalAddresses, familyOf } from "@bulrush/ip";
import { formatKey, sameValue } from "@bulrush/model";
import type { DataplaneProfile, DomainTarget, ResolversUpdate } from "@bulrush/proto";
import { addToBag, type Bag, forEachIn, removeFromBag } from "../labels/bag.ts";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import type { MemberIndex } from "../sets/member-index.ts";
import type { ServiceIndex } from "../sets/service-index.ts";
import { isStaged } from "../state/id-text.ts";
import { type Claims, DOMAIN_PRECEDENCE } from "./claims.ts";
import { PodAddresses } from "./pod-addresses.ts";
import { mergeBackends, type Pods, ServiceBackends } from "./service-backends.ts";

const SERVICE_PREFIX = "k8s-service:";
const GROUP_PREFIX = formatKey({ type: "PeerGroup", name: "" });
const POD: DomainTarget = { kind: "pod" };
const NODE: DomainTarget = { kind: "node" };

interface Inputs {
  readonly members: MemberIndex;
  readonly services: ServiceIndex;
  /** The value of `DNSTrustedServers`. */
  readonly servers: readonly string[];
}

/**
 * Sends the cluster's own addresses and the trusted resolvers while an enforced rule has domain names. Otherwise it
 * only stores the claims of Services, Nodes and IP pools.
 *
 * Invariant: after a flush, `#index` exists exactly when `#users` is not empty.
 */
export class DomainTargets {
  readonly #sequencer: EventSequencer;
  readonly #inputs: Inputs;
  /** A Service's ID is `namespace/name`. Other objects have their key path, which starts with a slash. */
  readonly #claims = new Map<string, Claims>();
  /** The policies and profiles whose rules in the dataplane have domain names. */
  readonly #users = new Set<string>();
  /** The key paths of the workloads whose addresses come from an annotation. */
  readonly #unconfirmed = new Set<string>();
  /** The reduced peer groups, by key path. They stand for all remote workloads, so other groups are ignored. */
  readonly #groups = new Map<string, Pods>();
  #index: TargetIndex | undefined;

  constructor(sequencer: EventSequencer, inputs: Inputs) {
    this.#sequencer = sequencer;
    this.#inputs = inputs;
  }

  setClaims(id: string, claims: Claims | undefined): void {
    const old = this.#claims.get(id);
    if (sameValue(old, claims)) return;
    setOrDelete(this.#claims, id, claims);
    if (claims !== undefined) this.#index?.count(id, claims, 1);
    if (old !== undefined) this.#index?.count(id, old, -1);
  }

  /**
   * Records a change of a workload. Unconfirmed addresses, which come from a pod's annotation, are
   * ignored: with them, a tenant could close any address, or make it a backend of its Service.
   */
  onWorkloadChanged(path: string, isUnconfirmed: boolean): void {
    if (isUnconfirmed) this.#unconfirmed.add(path);
    else this.#unconfirmed.delete(path);
    this.#index?.onWorkloadChanged(path);
  }

  setReducedGroup(path: string, group: Pods | undefined): void {
    setOrDelete(this.#groups, path, group);
    this.#index?.onWorkloadChanged(path);
  }

  /** Queues the changes. Call it after the sequencer has received this flush's policies and profiles. */
  flush(): void {
    const { policies, profiles } = this.#sequencer;
    const track = (user: string, rules: DataplaneProfile | undefined): void => {
      if (rules?.outbound_rules.some(({ dst_domains }) => dst_domains !== undefined)) this.#users.add(user);
      else this.#users.delete(user);
    };
    policies.forEachChange((id, update) => track(id, update && !isStaged(update.id) ? update.policy : undefined));
    profiles.forEachChange((id, update) => track(`profile/${id}`, update?.profile));
    if (this.#users.size > 0) (this.#index ??= this.#createIndex()).flush(this.#sequencer);
    else {
      this.#index?.withdraw(this.#sequencer);
      this.#index = undefined;
    }
  }

  #createIndex(): TargetIndex {
    const { items } = this.#inputs.members;
    const index = new TargetIndex(this.#inputs, (path) =>
      this.#unconfirmed.has(path) ? undefined : (path.startsWith(GROUP_PREFIX) ? this.#groups : items).get(path),
    );
    for (const [id, claims] of this.#claims) index.count(id, claims, 1);
    for (const [path, { kind }] of items) if (kind === "workloads") index.onWorkloadChanged(path);
    for (const path of this.#groups.keys()) index.onWorkloadChanged(path);
    return index;
  }
}

/** Computes the targets and resolvers incrementally. Invariant: `#sent` has the targets that the dataplane holds. */
class TargetIndex {
  readonly #inputs: Inputs;
  readonly #podsAt: (path: string) => Pods | undefined;
  readonly #pods = new PodAddresses((address) => this.#dirtyKeys.add(address));
  readonly #backends = new ServiceBackends<Claims>();
  /** For each kind of claim, the claims to each address or network. */
  readonly #claimants = DOMAIN_PRECEDENCE.map((kind) => ({ kind, byKey: new Map<string, Bag<Claims>>() }));
  /** The entries of `DNSTrustedServers` that are addresses. */
  readonly #literals: readonly string[];
  /** The IDs of the Services that `DNSTrustedServers` names, by name or by cluster IP. */
  readonly #resolverIds = new Map<Claims, string>();
  readonly #dirtyKeys = new Set<string>();
  readonly #dirtyWorkloads = new Set<string>();
  readonly #sent = new Map<string, DomainTarget>();
  /** The latest merge, because the same Services often share many addresses, such as those of all nodes in k3s. */
  #merged: { readonly lists: unknown; readonly backends: readonly string[] } = { lists: [], backends: [] };
  /** The address lists from which `#resolvers` was computed. */
  #resolverLists: unknown;
  #resolvers: ResolversUpdate | undefined;

  constructor(inputs: Inputs, podsAt: (path: string) => Pods | undefined) {
    this.#podsAt = podsAt;
    this.#inputs = inputs;
    this.#literals = canonicalAddresses(inputs.servers);
  }

  count(id: string, claims: Claims, change: 1 | -1): void {
    for (const { kind, byKey } of this.#claimants)
      for (const key of claims[kind] ?? []) {
        (change > 0 ? addToBag : removeFromBag)(byKey, key, claims);
        this.#dirtyKeys.add(key);
      }
    this.#backends.countService(claims, change);
    const isResolver =
      this.#inputs.servers.includes(SERVICE_PREFIX + id) ||
      this.#literals.some((ip) => claims.clusterIps?.includes(ip));
    if (isResolver) setOrDelete(this.#resolverIds, claims, change > 0 ? id : undefined);
  }

  onWorkloadChanged(path: string): void {
    this.#dirtyWorkloads.add(path);
  }

  flush(sequencer: EventSequencer): void {
    const exists = (network: string): boolean => this.#targetOf(network) !== undefined;
    const networks = [...this.#dirtyKeys].filter((key) => key.includes("/") && exists(key) !== this.#sent.has(key));
    this.#pods.setNetworks(networks, exists);
    for (const path of this.#dirtyWorkloads) {
      const item = this.#podsAt(path);
      this.#backends.setPod(path, item);
      this.#pods.setPod(path, item?.nets);
    }
    for (const { clusterIps = [], loadBalancerIps = [] } of this.#backends.flush())
      for (const key of [...clusterIps, ...loadBalancerIps]) this.#dirtyKeys.add(key);
    const targets = new Map<string, DomainTarget | undefined>();
    for (const key of this.#dirtyKeys) {
      const target = this.#targetOf(key);
      if (sameValue(target, this.#sent.get(key))) continue;
      setOrDelete(this.#sent, key, target);
      targets.set(key, target);
    }
    this.#dirtyWorkloads.clear();
    this.#dirtyKeys.clear();
    if (targets.size > 0) sequencer.beforeRules.push({ msg: "DomainTargetsUpdate", targets });
    this.#flushResolvers(sequencer);
  }

  /** Removes everything that was sent. The index cannot be used afterward. */
  withdraw(sequencer: EventSequencer): void {
    const targets = new Map(this.#sent.keys().map((key) => [key, undefined]));
    sequencer.afterRules.push(
      { msg: "DomainTargetsUpdate", targets },
      { msg: "ResolversUpdate", addresses: [], endpoints: [] },
    );
  }

  #targetOf(key: string): DomainTarget | undefined {
    const claim = this.#claimants.find(({ byKey }) => byKey.has(key));
    if (claim === undefined) return this.#pods.isUncovered(key) ? POD : undefined;
    if (claim.kind === "podNetworks") return POD;
    if (claim.kind === "nodeAddresses") return NODE;
    const lists = new Set<readonly string[]>();
    forEachIn(claim.byKey.get(key), (service) => lists.add(this.#backends.backendsOf(service, familyOf(key))));
    if (!sameValue(this.#merged.lists, [...lists]))
      this.#merged = { lists: [...lists], backends: mergeBackends([...lists]) };
    return { kind: "service", backends: this.#merged.backends };
  }

  #flushResolvers(sequencer: EventSequencer): void {
    const services = [...this.#resolverIds];
    const addresses = [this.#literals, ...services.map(([{ clusterIps = [] }]) => clusterIps)];
    const endpoints = services.flatMap(([service, id]) => [
      ...this.#inputs.services.sliceAddresses(id),
      ...([4, 6] as const).map((family) => this.#backends.backendsOf(service, family)),
    ]);
    // Unchanged lists keep their identity, so this comparison is cheap.
    if (sameValue(this.#resolverLists, [addresses, endpoints])) return;
    this.#resolverLists = [addresses, endpoints];
    const resolvers: ResolversUpdate = {
      msg: "ResolversUpdate",
      addresses: canonicalAddresses(addresses.flat()).toSorted(),
      endpoints: canonicalAddresses(endpoints.flat()).toSorted(),
    };
    if (!sameValue(resolvers, this.#resolvers)) sequencer.beforeRules.push((this.#resolvers = resolvers));
  }
}
