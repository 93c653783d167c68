import { addCount, setOrDelete } from "@bulrush/base";
import { type Policy, sameValue } from "@bulrush/model";
import { type Selector, tryParseSelector } from "@bulrush/selector";
import { IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import { LabelIndex } from "../labels/label-index.ts";
import { makeLabelSet } from "../labels/label-set.ts";
import type { ProfileLabelIndex } from "../labels/profile-labels.ts";
import { FREE_TERMS } from "../policy/policy-state.ts";
import { ALL_SELECTOR } from "../sets/ip-set-spec.ts";
import { type Selectable, widen } from "./peer-index.ts";
import { TAGS, versionsOf } from "./tags.ts";
import { type Topic, type Topics, type TopicSpec } from "./topics.ts";

/** A policy selector, and the tag of the policies that a node needs if one of its endpoints matches. */
class Target extends IndexedSelector {
  readonly id: string;
  readonly tag: string;
  readonly cost: number;
  policies = 0;

  constructor(selector: Selector, id: string, tag: string, cost: number) {
    super(selector);
    this.id = id;
    this.tag = tag;
    this.cost = cost;
  }
}

/** Endpoints with the same labels and profiles, which are matched against the selectors once. */
class Replicas extends IndexedItem<Target> {
  /** Usually the label map, which the pods of a workload share. */
  readonly id: object;
  readonly profileIds: readonly string[];
  /** The number of these endpoints on each node, by the node's topic. */
  readonly nodes: Map<Topic, number> = new Map();

  constructor(id: object, profileIds: readonly string[]) {
    super();
    this.id = id;
    this.profileIds = profileIds;
  }
}

/**
 * Links the topic of each connected node to the policies that select its endpoints. A namespace with too many selectors
 * has all its policies sent to every node that runs one of its pods.
 */
export class PolicyIndex {
  readonly #maxSelectors: number;
  readonly #relink: (target: Target, node: Topic, change: 1 | -1) => void;
  /** The replicas to which each endpoint belongs, by its path. */
  readonly #byEndpoint = new Map<string, Replicas>();
  readonly #replicas = new Map<Replicas["id"], Replicas>();
  readonly #index: LabelIndex<Replicas, Target>;
  readonly #targets = new Map<string, Target>();
  readonly #byPolicy = new Map<string, readonly Target[]>();
  /** The cost of each namespace's targets, in selectors. */
  readonly #costs = new Map<string, number>();

  /** @param maxSelectors The number of selectors that are matched exactly for one namespace. */
  constructor(topics: Topics, profiles: ProfileLabelIndex, topicOf: (tag: string) => TopicSpec, maxSelectors: number) {
    this.#maxSelectors = maxSelectors;
    this.#relink = ({ tag }, node, change) =>
      change > 0 ? topics.link(node, topicOf(tag)) : topics.unlink(node, topicOf(tag));
    this.#index = new LabelIndex(
      (target, { nodes }, change) => {
        for (const node of nodes.keys()) this.#relink(target, node, change);
      },
      this.#replicas,
      profiles,
    );
  }

  /** Sets an endpoint of the node with this topic, or removes it if `value` is undefined. */
  setEndpoint(node: Topic, path: string, value: Selectable | undefined): void {
    const old = this.#byEndpoint.get(path);
    const next = value && this.#replicasOf(value);
    setOrDelete(this.#byEndpoint, path, next);
    if (next !== undefined) this.#count(next, node, 1);
    if (old !== undefined) this.#count(old, node, -1);
  }

  #replicasOf({ labels = new Map(), profile_ids: profileIds = [] }: Selectable): Replicas {
    const known = this.#replicas.get(labels);
    if (known !== undefined && sameValue(known.profileIds, profileIds)) return known;
    const replicas = new Replicas(known === undefined ? labels : {}, profileIds);
    this.#replicas.set(replicas.id, replicas);
    this.#index.setItem(replicas, makeLabelSet(labels), profileIds);
    return replicas;
  }

  /** A node has one link per match while it has any of the replicas. */
  #count(replicas: Replicas, node: Topic, change: 1 | -1): void {
    const count = addCount(replicas.nodes, node, change);
    const isFirstOrLast = count === (change > 0 ? 1 : 0);
    if (isFirstOrLast) for (const target of replicas.matches) this.#relink(target, node, change);
    if (replicas.nodes.size > 0) return;
    this.#replicas.delete(replicas.id);
    this.#index.removeItem(replicas);
  }

  onProfileChanged(name: string): void {
    this.#index.onProfileChanged(name);
  }

  /** Returns the tags under which nodes find a policy. */
  tagsOf(path: string): string[] {
    return this.#byPolicy.get(path)?.map(({ tag }) => tag) ?? [];
  }

  /** Sets a policy, or removes it if `policy` is undefined. */
  setPolicy(path: string, namespace: string, policy: Policy | undefined): void {
    const old = this.#byPolicy.get(path) ?? [];
    setOrDelete(
      this.#byPolicy,
      path,
      policy && versionsOf(policy).map(({ selector = "" }) => this.#retain(namespace, selector)),
    );
    for (const target of old) {
      if (--target.policies > 0) continue;
      this.#targets.delete(target.id);
      addCount(this.#costs, namespace, -target.cost);
      this.#index.removeSelector(target);
    }
  }

  #retain(namespace: string, text: string): Target {
    const id = TAGS.selector(namespace, text);
    const target = this.#targets.get(id) ?? this.#create(namespace, id, text);
    if (target.policies++ > 0) return target;
    this.#targets.set(target.id, target);
    addCount(this.#costs, namespace, target.cost);
    this.#index.addSelector(target);
    return target;
  }

  #create(namespace: string, id: string, text: string): Target {
    const parsed = tryParseSelector(text);
    const selector = parsed.ok ? parsed.selector : ALL_SELECTOR;
    // The graph's own limit counts these terms even for a policy that selects nothing.
    const cost = 1 + Math.max(0, selector.termCount - FREE_TERMS);
    if (namespace === "" || (this.#costs.get(namespace) ?? 0) + cost <= this.#maxSelectors)
      return new Target(selector, id, id, cost);
    const wide = widen(selector);
    const tag = TAGS.policies(namespace);
    const wideId = `${tag} ${wide.text}`;
    return this.#targets.get(wideId) ?? new Target(wide, wideId, tag, 0);
  }
}
