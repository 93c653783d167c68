import { addCount } from "@bulrush/base";
import { type LabelMap, NAME_LABEL, NAMESPACE_LABEL, NAMESPACE_LABEL_PREFIX } from "@bulrush/model";
import { compareLabel, Op, Selector } from "@bulrush/selector";
import { IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import { LabelIndex } from "../labels/label-index.ts";
import { makeLabelSet } from "../labels/label-set.ts";
import type { ProfileLabelIndex } from "../labels/profile-labels.ts";
import { ALL_SELECTOR } from "../sets/ip-set-spec.ts";
import { type Dependency, type Topic, type Topics, type TopicSpec } from "./topics.ts";

/** A selector counts as one more for every so many conditions, and for every so many peers that it matches at first. */
const TERMS_PER_SELECTOR = 8;
const MATCHES_PER_SELECTOR = 256;
/** A scan of all peers multiplies the cost by about this factor, or by less if there are fewer than `MANY_PEERS`. */
const FULL_SCAN_COST = 16;
const MANY_PEERS = 32_768;
/** The labels by which a selector can name one namespace. */
const NAMESPACE_LABELS = [
  NAMESPACE_LABEL,
  `${NAMESPACE_LABEL_PREFIX}kubernetes.io/metadata.name`,
  NAMESPACE_LABEL_PREFIX + NAME_LABEL,
];

/** The fields of an endpoint, network set or peer group that selectors read. */
export interface Selectable {
  readonly labels?: LabelMap | undefined;
  readonly profile_ids?: readonly string[] | undefined;
}

class Peer extends IndexedItem<PeerSelector> {
  readonly path: string;
  readonly isGroup: boolean;
  dependencies: readonly Dependency[] = [];

  constructor(path: string, isGroup: boolean) {
    super();
    this.path = path;
    this.isGroup = isGroup;
  }
}

class PeerSelector extends IndexedSelector {
  readonly topic: Topic;
  readonly isLocal: boolean;

  constructor(selector: Selector, topic: Topic, isLocal: boolean) {
    super(selector);
    this.topic = topic;
    this.isLocal = isLocal;
  }
}

/** Fills a topic for each rule selector with the peer groups, host endpoints and network sets that match it. */
export class PeerIndex {
  readonly #topics: Topics;
  readonly #maxSelectors: number;
  readonly #peers = new Map<string, Peer>();
  readonly #index: LabelIndex<Peer, PeerSelector>;
  /** New matches wait here until the label index returns, because including a peer can add a selector. */
  readonly #started: [PeerSelector, Peer][] = [];
  /** The cost of the open topics that each namespace's rules have created, in selectors. */
  readonly #costs = new Map<string, number>();

  /** @param maxSelectors The number of selectors that are matched exactly for one namespace. */
  constructor(topics: Topics, profiles: ProfileLabelIndex, maxSelectors: number) {
    this.#topics = topics;
    this.#maxSelectors = maxSelectors;
    this.#index = new LabelIndex(
      (selector, peer, sign) => {
        if (sign > 0) this.#started.push([selector, peer]);
        else if (topics.find(selector.topic.name) === selector.topic) topics.exclude(selector.topic, peer.path);
      },
      this.#peers,
      profiles,
    );
  }

  has(path: string): boolean {
    return this.#peers.has(path);
  }

  /** Sets a peer, or removes it if `value` is undefined. */
  set(path: string, value: Selectable | undefined, isGroup: boolean, dependencies: readonly Dependency[]): void {
    const peer = this.#peers.get(path) ?? new Peer(path, isGroup);
    if (value === undefined) {
      this.#peers.delete(path);
      return this.#index.removeItem(peer);
    }
    this.#peers.set(path, peer);
    peer.dependencies = dependencies;
    this.#index.setItem(peer, makeLabelSet(value.labels ?? new Map()), value.profile_ids ?? []);
    for (const selector of peer.matches) this.#started.push([selector, peer]);
    this.#includeStarted();
  }

  onProfileChanged(name: string): void {
    this.#index.onProfileChanged(name);
    this.#includeStarted();
  }

  /**
   * Returns a topic with at least the peers that a selector matches. Beyond the limit of `namespace`, it has the whole
   * namespace that the selector names, and beyond twice the limit all peers.
   * Link the topic before the next call, which charges it.
   *
   * @param isLocal Whether to leave out the peer groups.
   * @param namespace The namespace of the rule, or "" if it has none and therefore no limit.
   */
  topicOf(selector: Selector, isLocal: boolean, namespace: string): TopicSpec {
    const exact = this.#spec(selector, isLocal, namespace);
    if (namespace === "" || this.#topics.find(exact.name)) return exact;
    const used = this.#costs.get(namespace) ?? 0;
    const cost = used + termCost(selector);
    if (cost <= this.#maxSelectors && used + this.#scanCost(selector) <= this.#maxSelectors) return exact;
    const wide = this.#spec(widen(selector), isLocal, namespace);
    return cost <= 2 * this.#maxSelectors || this.#topics.find(wide.name)
      ? wide
      : this.#spec(ALL_SELECTOR, isLocal, "");
  }

  #spec(parsed: Selector, isLocal: boolean, namespace: string): TopicSpec {
    const open = (topic: Topic): (() => void) => {
      const selector = new PeerSelector(parsed, topic, isLocal);
      const scanCost = this.#scanCost(parsed);
      this.#index.addSelector(selector);
      this.#includeStarted();
      const cost = scanCost + Math.floor(selector.matchCount / MATCHES_PER_SELECTOR);
      addCount(this.#costs, namespace, cost);
      return () => {
        addCount(this.#costs, namespace, -cost);
        this.#index.removeSelector(selector);
      };
    };
    return { name: `${isLocal ? "local-peers" : "peers"} ${parsed.text}`, open };
  }

  #scanCost(selector: Selector): number {
    const share = this.#index.scanSize(new IndexedSelector(selector)) / Math.max(MANY_PEERS, this.#peers.size);
    return termCost(selector) * (1 + Math.floor(FULL_SCAN_COST * share));
  }

  #includeStarted(): void {
    // Keys that join one topic in a row are sent as one list.
    for (const [{ isLocal, topic }, matches] of Map.groupBy(this.#started.splice(0), ([selector]) => selector))
      for (const [, { dependencies, isGroup, path }] of matches)
        if (!(isLocal && isGroup)) this.#topics.include(topic, path, dependencies);
  }
}

function termCost({ termCount }: Selector): number {
  return Math.ceil(termCount / TERMS_PER_SELECTOR) || 1;
}

/** Returns the selector of the one namespace that `selector` is confined to, or else `all()`. */
export function widen({ restrictions }: Selector): Selector {
  for (const label of NAMESPACE_LABELS) {
    const { mustBePresent, mustHaveOneOfValues: [value, another] = [] } = restrictions.get(label) ?? {};
    if (mustBePresent && value !== undefined && another === undefined)
      return new Selector(compareLabel(Op.equal, label, value));
  }
  return ALL_SELECTOR;
}
