import { addCount, memoizeByIdentity, setOrDelete } from "@bulrush/base";
import type { Policy } from "@bulrush/model";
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

/** The replicas of a workload share their label map. */
const labelSetOf = memoizeByIdentity(makeLabelSet);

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

class Endpoint extends IndexedItem<Target> {
  /** The topic of the endpoint's node. */
  readonly topic: Topic;

  constructor(topic: Topic) {
    super();
    this.topic = topic;
  }
}

/**
 * Links the topic of each connected node to the policies that select its endpoints. A namespace with too many selectors
 * has all its policies sent to every node that runs one of its pods.
 */
export class PolicyIndex {
  readonly #maxSelectors: number;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #index: LabelIndex<Endpoint, Target>;
  readonly #targets = new Map<string, Target>();
  readonly #byPolicy = new Map<string, readonly Target[]>();
  /** The cost of each namespace's targets, in selectors. */
  readonly #costs = new Map<string, number>();

  /** @param maxSelectors The number of selectors that are matched exactly for one namespace. */
  constructor(topics: Topics, profiles: ProfileLabelIndex, topicOf: (tag: string) => TopicSpec, maxSelectors: number) {
    this.#maxSelectors = maxSelectors;
    this.#index = new LabelIndex(
      ({ tag }, { topic }, sign) => (sign > 0 ? topics.link(topic, topicOf(tag)) : topics.unlink(topic, topicOf(tag))),
      this.#endpoints,
      profiles,
    );
  }

  /** Sets an endpoint of the node with this topic, or removes it if `value` is undefined. */
  setEndpoint(topic: Topic, path: string, value: Selectable | undefined): void {
    const endpoint = this.#endpoints.get(path) ?? new Endpoint(topic);
    setOrDelete(this.#endpoints, path, value && endpoint);
    if (value === undefined) this.#index.removeItem(endpoint);
    else this.#index.setItem(endpoint, labelSetOf(value.labels ?? new Map()), value.profile_ids ?? []);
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
