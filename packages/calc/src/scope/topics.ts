import { addCount, compareStrings, must } from "@bulrush/base";
import { formatKey } from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import { addToBag, type Bag, forEachIn, removeFromBag } from "../labels/bag.ts";

/** Number of keys above which a topic's subscribers share one list of its KVs, and leave it only gradually. */
const LARGE_TOPIC = 64;
/** Number of keys that one step may compare with what single subscribers have. It then treats every topic as large. */
const COMPARISONS_PER_STEP = 50_000;
const PROFILE_PREFIX = formatKey({ type: "Resource", kind: "Profile", namespace: "", name: "" });
const REGROUPING_PATH = formatKey({ type: "Regrouping" });
const REGROUPING: KV = { path: REGROUPING_PATH, value: true, revision: "", updateType: "new" };
const REGROUPED: KV = deletion(REGROUPING_PATH, "");

/** A KV, or a list of KVs that several streams share. Equal parts are the same object. */
export type StreamPart = KV | readonly KV[];

/** The receiver of one scoped stream. It must not call back into the index. */
export type Subscriber = (part: StreamPart) => void;

/** Describes a topic. Specs with the same name must describe the same topic. */
export interface TopicSpec {
  readonly name: string;
  /** Fills a new topic. Returns a function to call when the topic is no longer used. */
  open(topic: Topic): (() => void) | undefined;
}

/** A key path or a topic that a subscriber must have before the key that depends on it. */
export type Dependency = string | TopicSpec;

/** A set of keys that subscribers receive together. Only {@link Topics} modifies it. Numbers are reference counts. */
export class Topic {
  readonly name: string;
  /** The included keys, with their dependencies. */
  readonly members: Map<string, readonly Dependency[]> = new Map();
  /** The members, and the key paths that they depend on. */
  readonly paths: Map<string, number> = new Map();
  readonly children: Map<Topic, number> = new Map();
  readonly subscribers: Map<Subscriber, number> = new Map();
  parents = 0;
  /** Caches the KVs of `paths`, in the order of sending. */
  kvs: readonly KV[] | undefined;
  onClose: (() => void) | undefined;

  constructor(name: string) {
    this.name = name;
  }
}

/**
 * An acyclic graph of topics. A subscriber has the keys of its root topic and of all descendants. Nothing is stored
 * per subscriber and key, so memory does not grow with the product of nodes and peers.
 *
 * Each change reaches a subscriber in three steps: what the new state depends on, the changed key, and the deletion of
 * what only the old state depended on. Only the middle step affects the subscriber's calculation graph.
 *
 * Invariant: between changes, a subscriber has the current KV of exactly the paths of the topics that list it.
 */
export class Topics {
  readonly #kvAt: (path: string) => KV | undefined;
  readonly #byName = new Map<string, Topic>();
  readonly #byPath = new Map<string, Bag<Topic>>();
  /** The large topics that each subscriber no longer needs. Each holds one reference. */
  readonly #unneeded = new Map<Subscriber, Topic[]>();
  /** The keys of the current change, which are sent only at its end. */
  #changing: readonly string[] = [];
  readonly #removals: (() => void)[] = [];
  /** The deletions of the current change, so that subscribers get the same objects. */
  readonly #deletions = new Map<string, KV>();
  #comparisons = 0;

  constructor(kvAt: (path: string) => KV | undefined) {
    this.#kvAt = kvAt;
  }

  /** The number of open topics. */
  get size(): number {
    return this.#byName.size;
  }

  /** Whether {@link prune} has work to do. */
  get canPrune(): boolean {
    return this.#unneeded.size > 0;
  }

  /** Call before each stretch of synchronous work, to renew {@link COMPARISONS_PER_STEP}. */
  startStep(): void {
    this.#comparisons = 0;
  }

  /** Returns the topic with this name, if it is in use. */
  find(name: string): Topic | undefined {
    return this.#byName.get(name);
  }

  /** Creates an empty root topic for a new subscriber. */
  connect(subscriber: Subscriber): Topic {
    const root = new Topic("");
    root.subscribers.set(subscriber, 1);
    return root;
  }

  /** Forgets a subscriber without sending it anything. */
  disconnect(subscriber: Subscriber, root: Topic): void {
    for (const topic of [root, ...(this.#unneeded.get(subscriber) ?? [])]) this.#unsubscribe(subscriber, topic, true);
    this.#unneeded.delete(subscriber);
    this.settle();
  }

  /** Sends the new values of keys. `update` must store them and adjust the topics. Several keys take effect together. */
  change(paths: readonly string[], revision: string, update: () => void): void {
    const audiences = paths.map((path) => this.#touch(path));
    this.#changing = paths;
    update();
    this.#changing = [];
    const lists = new Map<Subscriber, KV[]>();
    const send = (subscriber: Subscriber, kv: KV): void =>
      paths.length === 1 ? subscriber(kv) : append(lists, subscriber, kv);
    for (const [i, path] of paths.entries()) {
      const audience = this.#touch(path);
      const kv = audience.size === 0 ? undefined : this.#kvAt(path);
      if (kv !== undefined) for (const subscriber of audience) send(subscriber, kv);
      for (const subscriber of audiences[i] ?? [])
        if (kv === undefined || !audience.has(subscriber)) send(subscriber, this.#deletionOf(path, revision));
    }
    for (const [subscriber, kvs] of lists)
      for (const kv of kvs.length > 1 ? [REGROUPING, ...kvs, REGROUPED] : kvs) subscriber(kv);
    this.settle();
  }

  /** Runs the removals that `include`, `exclude` and `unlink` have deferred. `change` ends with it. */
  settle(): void {
    for (const remove of this.#removals) remove();
    this.#removals.length = 0;
    if (this.#deletions.size > 0) this.#deletions.clear();
  }

  /** Adds a key to a topic after its dependencies, or replaces the dependencies. */
  include(topic: Topic, path: string, dependencies: Iterable<Dependency>): void {
    const old = topic.members.get(path);
    if (old === dependencies) return;
    const list: Dependency[] = [];
    for (const dependency of dependencies) {
      if (typeof dependency === "string") this.#addPath(topic, dependency);
      else this.link(topic, dependency);
      list.push(dependency);
    }
    topic.members.set(path, Array.isArray(dependencies) ? dependencies : list);
    if (old === undefined) this.#addPath(topic, path);
    else this.#release(topic, old);
  }

  /** Removes a key from a topic, and then its dependencies. */
  exclude(topic: Topic, path: string): void {
    const old = topic.members.get(path);
    if (old === undefined) return;
    topic.members.delete(path);
    // The topic lacks the dependencies of a changing key's new value, so its subscribers must not get that value.
    if (this.#changing.includes(path)) this.#removePath(topic, path);
    else this.#release(topic, [path]);
    this.#release(topic, old);
  }

  /** Gives the subscribers of `parent` another topic, until a matching call to `unlink`. */
  link(parent: Topic, spec: TopicSpec): void {
    let child = this.#byName.get(spec.name);
    if (child === undefined) {
      this.#byName.set(spec.name, (child = new Topic(spec.name)));
      child.onClose = spec.open(child);
    }
    if (addCount(parent.children, child, 1) > 1) return;
    child.parents++;
    for (const subscriber of parent.subscribers.keys()) this.#subscribe(subscriber, child);
  }

  unlink(parent: Topic, spec: TopicSpec): void {
    this.#removals.push(() => {
      const child = this.#byName.get(spec.name);
      // A parent that has closed in the meantime has no children.
      if (child === undefined || !parent.children.has(child) || addCount(parent.children, child, -1) > 0) return;
      for (const subscriber of parent.subscribers.keys()) this.#leave(subscriber, child);
      child.parents--;
      this.#closeIfUnused(child);
    });
  }

  /** Deletes about `maxKeys` keys of large topics from the subscribers that no longer need them. */
  prune(maxKeys: number): void {
    let keys = 0;
    this.startStep();
    for (const [subscriber, topics] of this.#unneeded) {
      if (keys >= maxKeys) break;
      this.#unneeded.delete(subscriber);
      for (const topic of topics) {
        keys += topic.paths.size;
        this.#unsubscribe(subscriber, topic, false);
      }
    }
    this.settle();
  }

  /** Returns the subscribers that have a key, and drops the cached lists that contain it. */
  #touch(path: string): Set<Subscriber> {
    const audience = new Set<Subscriber>();
    forEachIn(this.#byPath.get(path), (topic) => {
      topic.kvs = undefined;
      for (const subscriber of topic.subscribers.keys()) audience.add(subscriber);
    });
    return audience;
  }

  #has(subscriber: Subscriber, path: string): boolean {
    const topics = this.#byPath.get(path);
    if (!(topics instanceof Set)) return topics?.subscribers.has(subscriber) ?? false;
    for (const topic of topics) if (topic.subscribers.has(subscriber)) return true;
    return false;
  }

  #sendable(path: string): KV | undefined {
    return this.#changing.includes(path) ? undefined : this.#kvAt(path);
  }

  #deletionOf(path: string, revision = ""): KV {
    if (!this.#deletions.has(path)) this.#deletions.set(path, deletion(path, revision));
    return must(this.#deletions.get(path), "a deletion");
  }

  #addPath(topic: Topic, path: string): void {
    if (addCount(topic.paths, path, 1) > 1) return;
    topic.kvs = undefined;
    const kv = topic.subscribers.size === 0 ? undefined : this.#sendable(path);
    if (kv !== undefined)
      for (const subscriber of topic.subscribers.keys()) if (!this.#has(subscriber, path)) subscriber(kv);
    addToBag(this.#byPath, path, topic);
  }

  #removePath(topic: Topic, path: string): void {
    if (addCount(topic.paths, path, -1) > 0) return;
    topic.kvs = undefined;
    removeFromBag(this.#byPath, path, topic);
    if (this.#sendable(path) === undefined) return;
    for (const subscriber of topic.subscribers.keys())
      if (!this.#has(subscriber, path)) subscriber(this.#deletionOf(path));
  }

  #release(topic: Topic, dependencies: readonly Dependency[]): void {
    for (const dependency of dependencies)
      if (typeof dependency === "string") this.#removals.push(() => this.#removePath(topic, dependency));
      else this.unlink(topic, dependency);
  }

  /** Profiles go first, because a peer without its inherited labels could match a negated selector. */
  #kvsOf(topic: Topic): readonly KV[] {
    if (topic.kvs !== undefined) return topic.kvs;
    const kvs = [...topic.paths.keys()].sort(compareStrings).flatMap((path) => this.#sendable(path) ?? []);
    const isProfile = ({ path }: KV): boolean => path.startsWith(PROFILE_PREFIX);
    return (topic.kvs = [...kvs.filter(isProfile), ...kvs.filter((kv) => !isProfile(kv))]);
  }

  #subscribe(subscriber: Subscriber, topic: Topic): void {
    if (!topic.subscribers.has(subscriber)) {
      for (const child of topic.children.keys()) this.#subscribe(subscriber, child);
      const kvs = this.#kvsOf(topic);
      const missing = this.#mayCompare(topic) ? kvs.filter(({ path }) => !this.#has(subscriber, path)) : undefined;
      // Repeating some KVs is cheaper than encoding a long list for each subscriber.
      if (missing === undefined || missing.length > Math.max(LARGE_TOPIC, kvs.length / 2)) subscriber(kvs);
      else for (const kv of missing) subscriber(kv);
    }
    addCount(topic.subscribers, subscriber, 1);
  }

  /** Deleting a large topic from every node at once would delay other updates, and unneeded keys have no effect. */
  #leave(subscriber: Subscriber, topic: Topic): void {
    if (topic.subscribers.get(subscriber) !== 1 || (topic.paths.size <= LARGE_TOPIC && this.#mayCompare(topic)))
      this.#unsubscribe(subscriber, topic, false);
    else append(this.#unneeded, subscriber, topic);
  }

  #mayCompare({ paths }: Topic): boolean {
    if (this.#comparisons >= COMPARISONS_PER_STEP) return false;
    this.#comparisons += paths.size;
    return true;
  }

  #unsubscribe(subscriber: Subscriber, topic: Topic, isDisconnected: boolean): void {
    if (addCount(topic.subscribers, subscriber, -1) > 0) return;
    if (!isDisconnected)
      for (const { path } of this.#kvsOf(topic).toReversed())
        if (!this.#has(subscriber, path)) subscriber(this.#deletionOf(path));
    for (const child of topic.children.keys())
      if (isDisconnected) this.#unsubscribe(subscriber, child, true);
      else this.#leave(subscriber, child);
    this.#closeIfUnused(topic);
  }

  #closeIfUnused(topic: Topic): void {
    if (topic.parents > 0 || topic.subscribers.size > 0) return;
    this.#byName.delete(topic.name);
    for (const path of topic.paths.keys()) removeFromBag(this.#byPath, path, topic);
    for (const child of topic.children.keys()) {
      child.parents--;
      this.#closeIfUnused(child);
    }
    topic.children.clear();
    topic.onClose?.();
  }
}

function append<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}

function deletion(path: string, revision: string): KV {
  return { path, value: undefined, revision, updateType: "deleted" };
}
