import { addMember, getOrInsert, must, removeMember, setOrDelete } from "@bulrush/base";
import {
  formatKey,
  type Key,
  NAMESPACE_PROFILE_PREFIX,
  type PeerGroup,
  NETWORKING_ANNOTATION,
  type Policy,
  POLICY_KINDS,
  type Resource,
  type ProfileResource,
  type Scope,
} from "@bulrush/model";
import type { KV, ScopeRequest } from "@bulrush/proto";
import { claimsOf } from "../domains/claims.ts";
import { makeLabelSet } from "../labels/label-set.ts";
import { ProfileLabelIndex } from "../labels/profile-labels.ts";
import { type GraphStats, StatsCollector } from "../passthrough/stats.ts";
import { Dependencies } from "./dependencies.ts";
import { explainScope, type ScopeCause } from "./explain-scope.ts";
import { PeerGrouper, type WorkloadKV } from "./peer-grouper.ts";
import { PeerIndex, type Selectable } from "./peer-index.ts";
import { PolicyIndex } from "./policy-index.ts";
import { ReducedGroups } from "./reduced-groups.ts";
import { TAGS, tagsOf } from "./tags.ts";
import { type Subscriber, Topic, Topics, type TopicSpec } from "./topics.ts";

/**
 * Total cost of the policy selectors, and separately of the rule selectors, that are matched exactly for one namespace.
 * A simple selector costs 1. One with many terms costs more, as does a rule selector that scans or matches many peers.
 */
const MAX_EXACT_SELECTORS = 128;
const SCOPE_PATH = formatKey({ type: "Scope" });

/** A KV with its parsed path. */
interface KeyedKV extends KV {
  readonly key: Key;
}

export interface ScopeIndexOptions {
  /** Called with the previous and the new KV of each workload endpoint that changes. */
  readonly onWorkload?: (old: KV | undefined, next: WorkloadKV) => void;
  /**
   * Returns true if the stream comes from Kubernetes. Only there does the absence of policy mean that every workload is
   * open: in other datastores, profiles can deny traffic too. Default: false.
   */
  readonly isKubernetes?: () => boolean;
  /** Lower limits, with which tests reach them in a small cluster. */
  readonly maxExactSelectors?: number;
  readonly maxGroupSize?: number;
  readonly bucketSize?: number;
}

/** One node's subscription. It receives nothing before the first `request`. */
export interface Subscription {
  /** Sends what the request adds to the scope, then a Scope KV that confirms it, and then deletes what it removes. */
  request(request: ScopeRequest): void;
  /** Names the rules and settings that bring the most keys into the scope. */
  explain(): ScopeCause[];
  /** Ends the subscription. Call once. */
  close(): void;
}

/**
 * Turns the full `felix` stream into a scoped stream for each connected node.
 *
 * ```
 *  root --+--> every node: Nodes, blocks, pools, tiers, settings
 *         +--> the node's endpoints --PolicyIndex--> policies --+--PeerIndex--> peer groups, network sets, host endpoints
 *                       +--------------------------> profiles --+-------------> EndpointSlices, Services, reduced groups
 * ```
 *
 * Invariant: after every KV that follows the first Scope KV, a node's graph has the same rules, sets, endpoints and
 * routes as on the full stream before or after the current update. A scope may have more keys than the node needs.
 */
export class ScopeIndex {
  readonly #options: ScopeIndexOptions;
  readonly #kvs = new Map<string, KeyedKV>();
  readonly #pathsByTag = new Map<string, Set<string>>();
  readonly #profiles = new ProfileLabelIndex();
  readonly #stats = new StatsCollector(this.#profiles);
  readonly #groups: PeerGrouper;
  readonly #topics: Topics;
  readonly #peers: PeerIndex;
  readonly #policies: PolicyIndex;
  readonly #dependencies: Dependencies;
  /** The namespaces of each subscriber's last request. */
  readonly #requestedNamespaces = new Map<Subscriber, Scope["namespaces"]>();
  /** The number of policies that are not staged. An invalid or unconfirmed policy has a key like any other. */
  #enforcedPolicies = 0;
  /** Whether the scopes state that the cluster has no policy. Implies that it has none. */
  #isAbsenceAnnounced = true;
  /** Created for the first rule with domain names, and then kept, so that no tenant can have it rebuilt at will. */
  #reduced: ReducedGroups | undefined;

  constructor(options: ScopeIndexOptions = {}) {
    const { maxExactSelectors = MAX_EXACT_SELECTORS } = options;
    this.#options = options;
    this.#groups = new PeerGrouper(options.maxGroupSize);
    this.#topics = new Topics(
      (path) => this.#kvs.get(path) ?? this.#groups.kvAt(path) ?? this.#reduced?.kvAt(path),
      options.bucketSize,
    );
    this.#peers = new PeerIndex(this.#topics, this.#profiles, maxExactSelectors);
    this.#policies = new PolicyIndex(this.#topics, this.#profiles, this.#topicOf, maxExactSelectors);
    this.#dependencies = new Dependencies(this.#topicOf, this.#peers);
  }

  /** Cluster-wide object counts, which a node cannot derive from its scope. */
  get stats(): GraphStats {
    return this.#stats.stats;
  }

  /** The topics, for pruning, counting and leak checks. */
  get topics(): Pick<Topics, "countKeys" | "prune" | "pruneAtMs" | "size"> {
    return this.#topics;
  }

  /** True if the last policy has been deleted, but the scopes do not say so yet. */
  get hasUnannouncedAbsence(): boolean {
    return this.#enforcedPolicies === 0 && !this.#isAbsenceAnnounced;
  }

  hasWorkloads(node: string): boolean {
    const paths = this.#pathsByTag.get(TAGS.endpoints(node)) ?? new Set<string>();
    return paths.values().some((path) => this.#kvs.get(path)?.key.type === "WorkloadEndpoint");
  }

  /** Tells every node that the cluster has no policy, if that is so. The caller sets the pace, because nodes rewrite their rules. */
  announceAbsence(): void {
    if (this.hasUnannouncedAbsence) this.#setAbsence(true);
  }

  subscribe(node: string, subscriber: Subscriber): Subscription {
    const root = new Topic("");
    let current: ScopeRequest | undefined;
    const request = ({ allPeers, namespaces }: ScopeRequest): void => {
      current = { allPeers, namespaces };
      // Typha may have no endpoint for a static pod, so any policy of its namespace or of the cluster may select it.
      const policies = namespaces.length === 0 ? [] : ["", ...namespaces].map(TAGS.policies);
      const profile_ids = namespaces.map((name) => NAMESPACE_PROFILE_PREFIX + name);
      const peers = allPeers ? [TAGS.peerGroups] : [];
      const tags = [TAGS.everyNode, ...peers, ...policies];
      this.#topics.include(root, SCOPE_PATH, [
        ...tags.map(this.#topicOf),
        ...this.#dependencies.ofLocalEndpoint({ profile_ids }),
        this.#nodeTopic(node),
      ]);
      if (!this.#requestedNamespaces.has(subscriber)) this.#topics.connect(subscriber, root);
      this.#requestedNamespaces.set(subscriber, namespaces);
      this.#topics.endRun();
      subscriber(this.#scopeKV(namespaces));
      this.#topics.settle();
    };
    const close = (): void => {
      const isConnected = this.#requestedNamespaces.delete(subscriber);
      if (isConnected) this.#topics.disconnect(subscriber, root);
    };
    const explain = (): ScopeCause[] => {
      if (current === undefined) return [];
      return explainScope({
        node,
        request: current,
        root,
        retained: this.#topics.retainedBy(subscriber),
        topics: this.#topics,
        dependencies: this.#dependencies,
        kvAt: (path) => this.#kvs.get(path),
      });
    };
    return { request, explain, close };
  }

  /** Applies valid KVs of the full stream, and calls the subscribers that they affect. The KVs are not copied. */
  apply(kvs: readonly KeyedKV[]): void {
    for (const kv of kvs) this.#apply(kv);
  }

  #apply(kv: KeyedKV): void {
    const { key, path, value, revision } = kv;
    const old = this.#kvs.get(path);
    // The graph takes a profile's labels from its resource.
    if (key.type === "ProfileLabels" || (old === undefined && value === undefined)) return;
    if (old === undefined || value === undefined) this.#count(key, path, value !== undefined);
    const isEnforcedPolicy = key.type === "Policy" && !POLICY_KINDS[key.kind].staged;
    // Nodes fail closed before they receive the first policy, and until they have deleted the last one.
    if (isEnforcedPolicy && old === undefined) {
      this.#enforcedPolicies++;
      this.#setAbsence(false);
    }
    if (key.type === "WorkloadEndpoint") this.#regroup(old, kv as WorkloadKV);
    // This precedes the change, so that a node gets a new peer together with the profile's old labels.
    if (key.type === "Resource" && key.kind === "Profile")
      this.#relabel(key.name, value as ProfileResource | undefined);
    const before = (this.#reduced && claimsOf(key, old?.value)) ?? {};
    const after = (this.#reduced && claimsOf(key, value)) ?? {};
    // Surplus reduced groups and labels have no effect, so they grow before the change and shrink after it.
    this.#refreshReduced(this.#reduced?.grow(before, after), revision);
    this.#topics.change([path], revision, () => {
      const oldTags = [...tagsOf(key, old?.value), ...this.#policies.tagsOf(path)];
      setOrDelete(this.#kvs, path, value === undefined ? undefined : withoutUnreadMetadata(kv));
      this.#match(key, path, value);
      this.#retag(path, oldTags, [...tagsOf(key, value), ...this.#policies.tagsOf(path)]);
    });
    this.#refreshReduced(this.#reduced?.shrink(before, after), revision);
    if (isEnforcedPolicy && value === undefined) this.#enforcedPolicies--;
  }

  get #clusterHasNoPolicy(): boolean {
    return this.#isAbsenceAnnounced && this.#options.isKubernetes?.() === true;
  }

  /** Tells every node about the first and the last policy, even if that policy is not in its scope. */
  #setAbsence(isAnnounced: boolean): void {
    const hadNoPolicy = this.#clusterHasNoPolicy;
    this.#isAbsenceAnnounced = isAnnounced;
    if (this.#clusterHasNoPolicy === hadNoPolicy) return;
    this.#topics.endRun();
    // Nodes that receive the same KV object share one encoded frame.
    const shared = new Map<string, KV>();
    for (const [subscriber, namespaces] of this.#requestedNamespaces) {
      const kv = getOrInsert(shared, JSON.stringify(namespaces), () => this.#scopeKV(namespaces));
      subscriber(kv);
    }
  }

  #scopeKV(namespaces: Scope["namespaces"]): KV {
    const value: Scope = this.#clusterHasNoPolicy ? { namespaces, clusterHasNoPolicy: true } : { namespaces };
    return { path: SCOPE_PATH, value, revision: "", updateType: "updated" };
  }

  /** Recomputes reduced groups, and publishes those that changed. */
  #refreshReduced(paths: readonly string[] | undefined, revision: string): void {
    for (const path of paths ?? [])
      if (this.#reduced?.refresh(path, revision)) this.#topics.change([path], revision, () => this.#retagReduced(path));
  }

  #startReducing(): void {
    const reduced = new ReducedGroups();
    this.#reduced = reduced;
    const pathsOf = (tag: string): string[] => [...(this.#pathsByTag.get(tag) ?? [])];
    for (const path of [TAGS.everyNode, TAGS.services].flatMap(pathsOf)) {
      const { key, value } = must(this.#kvs.get(path), path);
      const claims = claimsOf(key, value) ?? {};
      reduced.countSelector(claims, 1);
      reduced.countNetworks(claims, 1);
    }
    this.#pathsByTag.set(TAGS.reducedGroups, new Set(this.#reduce(pathsOf(TAGS.peerGroups))));
  }

  /** Updates the reduced form of peer groups, and returns the paths of the reduced groups that changed. */
  #reduce(groupPaths: readonly string[]): string[] {
    const reduced = this.#reduced;
    if (reduced === undefined) return [];
    return groupPaths.flatMap((groupPath) => {
      const kv = this.#groups.kvAt(groupPath);
      const path = reduced.setGroup(groupPath, kv?.value as PeerGroup | undefined);
      return reduced.refresh(path, kv?.revision ?? "") ? path : [];
    });
  }

  #retagReduced(path: string): void {
    this.#retag(path, [TAGS.reducedGroups], this.#reduced?.kvAt(path) === undefined ? [] : [TAGS.reducedGroups]);
  }

  #match(key: Key, path: string, value: unknown): void {
    if (key.type === "Policy") this.#policies.setPolicy(path, key.namespace, value as Policy | undefined);
    if (key.type === "NetworkSet" || key.type === "HostEndpoint")
      this.#setPeer(path, value as Selectable | undefined, false);
    if (key.type !== "WorkloadEndpoint" && key.type !== "HostEndpoint") return;
    const topic = this.#topics.find(TAGS.endpoints(key.hostname));
    if (topic !== undefined) this.#policies.setEndpoint(topic, path, value as Selectable | undefined);
  }

  #setPeer(path: string, value: Selectable | undefined, isGroup: boolean): void {
    this.#peers.set(path, value, isGroup, value === undefined ? [] : this.#dependencies.ofPeer(value));
  }

  /**
   * Updates a workload's peer groups. This can be sent separately from the endpoint's update, because the workload's own
   * node ignores it in the groups, and other nodes see it only there.
   */
  #regroup(old: KV | undefined, next: WorkloadKV): void {
    this.#options.onWorkload?.(old, next);
    const paths = this.#groups.update(old, next);
    const reducedPaths = this.#reduce(paths);
    if (paths.length === 0) return;
    this.#topics.change([...paths, ...reducedPaths], next.revision, () => {
      for (const path of reducedPaths) this.#retagReduced(path);
      for (const path of paths) {
        const identity = this.#groups.identityAt(path);
        const exists = identity !== undefined;
        if (this.#peers.has(path) === exists) continue;
        this.#setPeer(path, identity, true);
        this.#retag(path, [TAGS.peerGroups], identity === undefined ? [] : [TAGS.peerGroups]);
      }
    });
  }

  #relabel(name: string, profile: ProfileResource | undefined): void {
    const labels = profile && makeLabelSet(new Map(Object.entries(profile.spec?.labelsToApply ?? {})));
    if (!this.#profiles.set(name, labels)) return;
    this.#peers.onProfileChanged(name);
    this.#policies.onProfileChanged(name);
  }

  #retag(path: string, oldTags: readonly string[], tags: readonly string[]): void {
    for (const tag of tags) {
      addMember(this.#pathsByTag, tag, path);
      const topic = this.#topics.find(tag);
      if (topic !== undefined) this.#include(topic, path);
    }
    for (const tag of oldTags) {
      if (tags.includes(tag)) continue;
      removeMember(this.#pathsByTag, tag, path);
      const topic = this.#topics.find(tag);
      if (topic !== undefined) this.#topics.exclude(topic, path);
    }
  }

  #include(topic: Topic, path: string): void {
    const kv = this.#kvs.get(path);
    if (kv !== undefined) return this.#topics.include(topic, path, this.#dependencies.of(kv.key, kv.value, topic.name));
    const group = this.#groups.identityAt(path) ?? (this.#reduced?.kvAt(path)?.value as PeerGroup | undefined);
    if (group !== undefined) this.#topics.include(topic, path, this.#dependencies.ofPeer(group));
  }

  readonly #topicOf = (tag: string): TopicSpec => ({ name: tag, open: this.#fill });

  readonly #fill = (topic: Topic): undefined => {
    if (topic.name === TAGS.reducedGroups && this.#reduced === undefined) this.#startReducing();
    for (const path of this.#pathsByTag.get(topic.name) ?? []) this.#include(topic, path);
  };

  #nodeTopic(node: string): TopicSpec {
    const open = (topic: Topic): (() => void) => {
      this.#fill(topic);
      for (const path of topic.members.keys())
        this.#policies.setEndpoint(topic, path, this.#kvs.get(path)?.value as Selectable);
      return () => {
        for (const path of topic.members.keys()) this.#policies.setEndpoint(topic, path, undefined);
      };
    };
    return { name: TAGS.endpoints(node), isPrivate: true, open };
  }

  #count(key: Key, path: string, exists: boolean): void {
    if (key.type === "WorkloadEndpoint") this.#stats.onWorkload(key.hostname, exists ? 1 : -1);
    else if (key.type === "HostEndpoint") this.#stats.onHostEndpoint(key.hostname, exists ? 1 : -1);
    else if (key.type === "HostConfig") this.#stats.setHostConfig(key.hostname, key.name, exists);
    else if (key.type === "Policy") this.#stats.setPolicy(path, exists);
    else if (key.type === "Tier") this.#stats.setTier(key.name, exists);
    else if (key.type === "Resource" && key.kind === "Node") this.#stats.setNode(key.name, exists);
  }
}

/** Drops the metadata that agents do not read from a Node. UIDs do not compress, and every scope has all Nodes. */
function withoutUnreadMetadata(kv: KeyedKV): KeyedKV {
  const { key } = kv;
  if (key.type !== "Resource" || key.kind !== "Node") return kv;
  const node = kv.value as Resource;
  const { name, labels } = node.metadata;
  const networking = node.metadata.annotations?.[NETWORKING_ANNOTATION];
  const annotations = networking && { [NETWORKING_ANNOTATION]: networking };
  return {
    ...kv,
    value: { ...node, metadata: { name, ...(labels && { labels }), ...(annotations && { annotations }) } },
  };
}
