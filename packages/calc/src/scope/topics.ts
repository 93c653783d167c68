import { addCount, addMember, getOrInsert } from "@bulrush/base";
import { formatKey } from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import { addToBag, type Bag, forEachIn, removeFromBag } from "../labels/bag.ts";
import { Buckets, existingKvs } from "./buckets.ts";
import { countKeys } from "./count-keys.ts";

/** The number of keys from which the sizes of buckets, and of small and large topics, are derived. */
const BUCKET_SIZE = 80;
/** Time for which a subscriber keeps a large topic that it no longer needs, in case the next pod needs it again. */
const RETENTION_MS = 300_000;
/** Maximum number of large topics that one subscriber keeps for `RETENTION_MS` after it no longer needs them. */
const MAX_RETAINED_TOPICS = 8;
/** Subscribes to a large topic when its last subscriber disconnects, so that the topic is still open on a reconnect. */
const KEEPER: Subscriber = () => {};
const NOBODY: ReadonlySet<Subscriber> = new Set();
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
  /** True if other subscribers rarely need the topic. Its list of KVs is then neither divided nor kept. */
  readonly isPrivate?: boolean;
  /** Fills a new topic. Returns a function to call when the topic is no longer used. */
  open(topic: Topic): (() => void) | undefined;
}

/** A key path or a topic that a subscriber must have before the key that depends on it. */
export type Dependency = string | TopicSpec;

/** A set of keys that subscribers receive together. Only {@link Topics} modifies it. Numbers are reference counts. */
export class Topic {
  readonly name: string;
  readonly isPrivate: boolean;
  /** The included keys, with their dependencies. */
  readonly members: Map<string, readonly Dependency[]> = new Map();
  /** The members, and the key paths that they depend on. */
  readonly paths: Map<string, number> = new Map();
  readonly children: Map<Topic, number> = new Map();
  readonly subscribers: Map<Subscriber, number> = new Map();
  parents = 0;
  /** Has the keys of `paths`. Created when the topic is first sent, unless it is small. */
  buckets: Buckets | undefined;
  /** The KVs of a small topic, from when it is sent until one of its keys changes. */
  list: readonly KV[] | undefined;
  onClose: (() => void) | undefined;

  constructor(name: string, isPrivate = false) {
    this.name = name;
    this.isPrivate = isPrivate;
  }

  /** Drops the cached lists that have a key. Returns the paths of the key's bucket, if the topic has buckets. */
  invalidate(path: string): Set<string> | undefined {
    this.list = undefined;
    return this.buckets?.invalidate(path);
  }
}

/**
 * An acyclic graph of topics. A subscriber has the keys of its root topic and of all descendants. Nothing is stored
 * per subscriber and key, so memory does not grow with the product of nodes and peers.
 *
 * Each change reaches a subscriber in three steps: what the new state depends on, the changed key, and the deletion of
 * what only the old state depended on. Only the middle step affects the subscriber's calculation graph.
 *
 * A list of KVs that is long, in a snapshot or for many subscribers is sent as it is, although some may have a part of it.
 * Repeating a current value has no effect, and is cheaper than comparing and encoding the list for each subscriber.
 *
 * Invariant: between changes, a subscriber has the current KV of exactly the paths of the topics that list it.
 */
export class Topics {
  readonly #kvAt: (path: string) => KV | undefined;
  readonly #byName = new Map<string, Topic>();
  readonly #byPath = new Map<string, Bag<Topic>>();
  readonly #bucketSize: number;
  /** Up to this number of keys, a list is compared with what each subscriber has, and a topic is left at once. */
  readonly #smallSize: number;
  /** Above this number of keys, a topic is retained. */
  readonly #largeSize: number;
  /**
   * The topics that each subscriber no longer needs, oldest first, with the time at which `prune` first saw them. Each
   * holds one reference.
   */
  readonly #unneeded = new Map<Subscriber, Map<Topic, number | undefined>>();
  #pruneAtMs = Infinity;
  /** The keys that last joined or left one topic, to be sent as one list before any other KV. */
  #run: { readonly topic: Topic; readonly isJoining: boolean; readonly kvs: KV[] } | undefined;
  /** The keys of the current change, which are sent only at its end. */
  #changing: readonly string[] = [];
  readonly #removals: (() => void)[] = [];
  /** The deletions of the current change, so that subscribers get the same objects. */
  readonly #deletions = new Map<string, KV>();

  constructor(kvAt: (path: string) => KV | undefined, bucketSize: number = BUCKET_SIZE) {
    this.#kvAt = kvAt;
    this.#bucketSize = bucketSize;
    this.#smallSize = bucketSize / 5;
    this.#largeSize = bucketSize * 3;
  }

  /** The number of open topics. */
  get size(): number {
    return this.#byName.size;
  }

  /** The time from which {@link prune} may have work to do, or Infinity. */
  get pruneAtMs(): number {
    return this.#pruneAtMs;
  }

  /** Returns the topic with this name, if it is in use. */
  find(name: string): Topic | undefined {
    return this.#byName.get(name);
  }

  /** Returns the number of keys that each subscriber has. Takes time in proportion to the keys of all topics. */
  countKeys(): ReadonlyMap<Subscriber, number> {
    return countKeys(this.#byPath, (path) => this.exists(path));
  }

  /** Returns whether a key has a value. A topic can list a key before it has one. */
  exists(path: string): boolean {
    return this.#kvAt(path) !== undefined;
  }

  /** Returns the topics that a subscriber keeps although it no longer needs them. */
  retainedBy(subscriber: Subscriber): Topic[] {
    return [...(this.#unneeded.get(subscriber)?.keys() ?? [])];
  }

  /**
   * Starts a stream with the snapshot of a root topic: the list of each topic below it, whole, so that Typha can encode
   * a list once for all subscribers.
   */
  connect(subscriber: Subscriber, root: Topic): void {
    this.#subscribe(subscriber, root, true);
  }

  /** Forgets a subscriber without sending it anything. */
  disconnect(subscriber: Subscriber, root: Topic): void {
    for (const topic of [root, ...(this.#unneeded.get(subscriber)?.keys() ?? [])])
      this.#unsubscribe(subscriber, topic, true);
    this.#unneeded.delete(subscriber);
    this.settle();
  }

  /** Sends the new values of keys. `update` must store them and adjust the topics. Several keys take effect together. */
  change(paths: readonly string[], revision: string, update: () => void): void {
    this.endRun();
    const previousAudiences = paths.map((path) => this.#touch(path));
    this.#changing = paths;
    update();
    this.endRun();
    this.#changing = [];
    const lists = new Map<Subscriber, KV[]>();
    const send = (subscriber: Subscriber, kv: KV): void => {
      if (paths.length === 1) subscriber(kv);
      else getOrInsert(lists, subscriber, () => []).push(kv);
    };
    for (const [i, path] of paths.entries()) {
      const audience = this.#touch(path);
      const kv = audience.size === 0 ? undefined : this.#kvAt(path);
      if (kv !== undefined) for (const subscriber of audience) send(subscriber, kv);
      for (const subscriber of previousAudiences[i] ?? [])
        if (kv === undefined || !audience.has(subscriber)) send(subscriber, this.#deletionOf(path, revision));
    }
    for (const [subscriber, kvs] of lists) {
      // The markers make the subscriber apply the KVs between them together.
      const marked = kvs.length > 1 ? [REGROUPING, ...kvs, REGROUPED] : kvs;
      for (const kv of marked) subscriber(kv);
    }
    this.settle();
  }

  /** Sends the KVs that have been held to form a list. Call it before sending a subscriber anything directly. */
  endRun(): void {
    if (this.#run === undefined) return;
    const { topic, isJoining, kvs } = this.#run;
    this.#run = undefined;
    if (!isJoining) return this.#sendDeletions(topic, kvs);
    // With many subscribers, send all of them the same KVs. Omitting those that each has would need an encoding each.
    const sendsUnfiltered = kvs.length <= this.#smallSize && topic.subscribers.size > this.#smallSize;
    for (const subscriber of topic.subscribers.keys())
      if (sendsUnfiltered) for (const kv of kvs) subscriber(kv);
      else this.#send(subscriber, topic, kvs);
  }

  /** Runs the removals that `include`, `exclude` and `unlink` have deferred. `change` ends with it. */
  settle(): void {
    for (const remove of this.#removals) remove();
    this.#removals.length = 0;
    this.endRun();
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
      child = new Topic(spec.name, spec.isPrivate);
      this.#byName.set(spec.name, child);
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
      if (child === undefined || !parent.children.has(child)) return;
      const remainingLinks = addCount(parent.children, child, -1);
      if (remainingLinks > 0) return;
      for (const subscriber of parent.subscribers.keys()) this.#leave(subscriber, child);
      child.parents--;
      this.#closeIfUnused(child);
    });
  }

  /** Deletes about `maxKeys` keys of the topics that subscribers no longer need or retain. `nowMs` is monotonic. */
  prune(nowMs: number, maxKeys: number): void {
    let keys = 0;
    this.#pruneAtMs = Infinity;
    for (const [subscriber, topics] of this.#unneeded) {
      let largeTopics = 0;
      for (const [topic, sinceMs = nowMs] of [...topics].reverse()) {
        const isLarge = topic.paths.size > this.#largeSize;
        if (isLarge) largeTopics++;
        const isRetained = isLarge && largeTopics <= MAX_RETAINED_TOPICS;
        const dueMs = isRetained ? sinceMs + RETENTION_MS : nowMs;
        if (dueMs > nowMs || keys >= maxKeys) {
          topics.set(topic, sinceMs);
          this.#pruneAtMs = Math.min(this.#pruneAtMs, dueMs);
          continue;
        }
        keys += topic.paths.size;
        topics.delete(topic);
        this.#unsubscribe(subscriber, topic, false);
      }
      if (topics.size === 0) this.#unneeded.delete(subscriber);
    }
    this.settle();
  }

  /** Returns the subscribers that have a key, and drops the cached lists that contain it. */
  #touch(path: string): ReadonlySet<Subscriber> {
    const topics = this.#byPath.get(path);
    if (topics === undefined) return NOBODY;
    const audience = new Set<Subscriber>();
    forEachIn(topics, (topic) => {
      topic.invalidate(path);
      for (const subscriber of topic.subscribers.keys()) audience.add(subscriber);
    });
    return audience;
  }

  /** Returns whether a subscriber has a key through a topic other than `except`. */
  #has(subscriber: Subscriber, path: string, except: Topic): boolean {
    const topics = this.#byPath.get(path);
    if (!(topics instanceof Set)) return topics !== except && (topics?.subscribers.has(subscriber) ?? false);
    for (const topic of topics) if (topic !== except && topic.subscribers.has(subscriber)) return true;
    return false;
  }

  #send(subscriber: Subscriber, topic: Topic, kvs: readonly KV[]): void {
    if (kvs.length > this.#smallSize) subscriber(kvs);
    else for (const kv of kvs) if (!this.#has(subscriber, kv.path, topic)) subscriber(kv);
  }

  /** A subscriber keeps the keys that it has through another topic. Those that keep the same keys share a list. */
  #sendDeletions(topic: Topic, kvs: readonly KV[]): void {
    const keptBy = new Map<Subscriber, Set<number>>();
    for (const [i, { path }] of kvs.entries())
      forEachIn(this.#byPath.get(path), (other) => {
        if (other === topic) return;
        for (const subscriber of commonSubscribers(topic, other)) addMember(keptBy, subscriber, i);
      });
    const lists = new Map<string, readonly KV[]>();
    for (const subscriber of topic.subscribers.keys()) {
      const kept = keptBy.get(subscriber);
      let list = kvs;
      if (kept !== undefined) {
        const keptIndexes = [...kept].join();
        list = getOrInsert(lists, keptIndexes, () => kvs.filter((_, i) => !kept.has(i)));
      }
      if (list.length > this.#smallSize) subscriber(list);
      else for (const kv of list) subscriber(kv);
    }
  }

  /** Call it before `#byPath` changes, so that the previous run is compared with the keys that subscribers had then. */
  #extendRun(topic: Topic, isJoining: boolean, kv: KV): void {
    if (this.#run?.topic !== topic || this.#run.isJoining !== isJoining) this.endRun();
    this.#run ??= { topic, isJoining, kvs: [] };
    this.#run.kvs.push(kv);
  }

  #sendable(path: string): KV | undefined {
    return this.#changing.includes(path) ? undefined : this.#kvAt(path);
  }

  #deletionOf(path: string, revision = ""): KV {
    return getOrInsert(this.#deletions, path, () => deletion(path, revision));
  }

  #addPath(topic: Topic, path: string): void {
    if (addCount(topic.paths, path, 1) > 1) return;
    topic.invalidate(path)?.add(path);
    const kv = topic.subscribers.size === 0 ? undefined : this.#sendable(path);
    if (kv !== undefined) this.#extendRun(topic, true, kv);
    addToBag(this.#byPath, path, topic);
  }

  #removePath(topic: Topic, path: string): void {
    if (addCount(topic.paths, path, -1) > 0) return;
    topic.invalidate(path)?.delete(path);
    if (topic.subscribers.size > 0 && this.#sendable(path) !== undefined)
      this.#extendRun(topic, false, this.#deletionOf(path));
    removeFromBag(this.#byPath, path, topic);
  }

  #release(topic: Topic, dependencies: readonly Dependency[]): void {
    for (const dependency of dependencies)
      if (typeof dependency === "string") this.#removals.push(() => this.#removePath(topic, dependency));
      else this.unlink(topic, dependency);
  }

  #listsOf(topic: Topic): (readonly KV[])[] {
    const { buckets, paths } = topic;
    const kvAt = (path: string): KV | undefined => this.#sendable(path);
    if (topic.isPrivate) return [existingKvs(paths.keys(), kvAt)];
    // Most topics are small, so their buckets would only use memory.
    if (paths.size <= this.#smallSize) return [(topic.list ??= existingKvs(paths.keys(), kvAt))];
    const fits = buckets !== undefined && paths.size <= 2 * buckets.capacity;
    topic.buckets = fits ? buckets : new Buckets([...paths.keys()], this.#bucketSize);
    return topic.buckets.lists(kvAt);
  }

  #subscribe(subscriber: Subscriber, topic: Topic, isSnapshot = false): void {
    // A retained topic already has its reference.
    if (this.#unneeded.get(subscriber)?.delete(topic)) return;
    if (!topic.subscribers.has(subscriber)) {
      this.endRun();
      for (const child of topic.children.keys()) this.#subscribe(subscriber, child, isSnapshot);
      for (const kvs of this.#listsOf(topic))
        if (isSnapshot) subscriber(kvs);
        else this.#send(subscriber, topic, kvs);
    }
    addCount(topic.subscribers, subscriber, 1);
  }

  /**
   * Drops a subscriber's reference to a topic. Unless the topic is small, the last reference is left to `prune`, because
   * deleting many keys from every node at once would delay other updates, and unneeded keys have no effect.
   */
  #leave(subscriber: Subscriber, topic: Topic): void {
    if (topic.subscribers.get(subscriber) !== 1 || topic.paths.size <= this.#smallSize)
      return this.#unsubscribe(subscriber, topic, false);
    getOrInsert(this.#unneeded, subscriber, () => new Map()).set(topic, undefined);
    this.#pruneAtMs = -Infinity;
  }

  #unsubscribe(subscriber: Subscriber, topic: Topic, isDisconnected: boolean): void {
    this.endRun();
    if (addCount(topic.subscribers, subscriber, -1) > 0) return;
    if (!isDisconnected) {
      for (const kvs of this.#listsOf(topic).reverse())
        for (const { path } of kvs.toReversed())
          if (!this.#has(subscriber, path, topic)) subscriber(this.#deletionOf(path));
    } else if (topic.subscribers.size === 0 && topic.paths.size > this.#largeSize) {
      this.#subscribe(KEEPER, topic);
      this.#leave(KEEPER, topic);
    }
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

/** Takes time in proportion to the smaller topic's subscribers. */
function commonSubscribers(a: Topic, b: Topic): Subscriber[] {
  if (a.subscribers.size > b.subscribers.size) return commonSubscribers(b, a);
  return [...a.subscribers.keys()].filter((subscriber) => b.subscribers.has(subscriber));
}

function deletion(path: string, revision: string): KV {
  return { path, value: undefined, revision, updateType: "deleted" };
}
