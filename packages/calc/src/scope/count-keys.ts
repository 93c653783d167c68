/**
 * Topics overlap, and nothing is stored per subscriber and key, so the size of a scope must be computed. Visiting each
 * subscriber's keys would take the product of nodes and peers. This module visits each key once instead, and adds up the
 * keys that are in the same topics before it visits their subscribers.
 */
import { addCount, compareStrings, getOrInsert } from "@bulrush/base";
import type { Bag } from "../labels/bag.ts";

/** What counting reads of a topic. */
interface Topic<Subscriber> {
  readonly name: string;
  readonly subscribers: ReadonlyMap<Subscriber, number>;
}

/** A node of a prefix tree over the lists of topics that keys are in. */
interface Prefix<Subscriber> {
  /** The number of keys whose list starts with this prefix. */
  keys: number;
  next: Map<Topic<Subscriber>, Prefix<Subscriber>> | undefined;
}

/** Returns the number of distinct, existing keys that each subscriber has. */
export function countKeys<Subscriber>(
  topicsByPath: ReadonlyMap<string, Bag<Topic<Subscriber>>>,
  exists: (path: string) => boolean,
): Map<Subscriber, number> {
  const root = emptyPrefix<Subscriber>();
  topicsByPath.forEach((topics, path) => {
    if (!exists(path)) return;
    if (!(topics instanceof Set)) return void countIn(root, topics);
    // The topics with the most subscribers come first, so that they occur in few prefixes.
    const sorted = [...topics].sort(
      (a, b) => b.subscribers.size - a.subscribers.size || compareStrings(a.name, b.name),
    );
    let prefix = root;
    for (const topic of sorted) prefix = countIn(prefix, topic);
  });

  const counts = new Map<Subscriber, number>();
  // A subscriber counts a key at the first of the key's topics that it has.
  const counted = new Set<Subscriber>();
  const stack: (() => void)[] = [];
  const visit = (topic: Topic<Subscriber>, { keys, next }: Prefix<Subscriber>): void => {
    const added = [...topic.subscribers.keys()].filter((subscriber) => !counted.has(subscriber));
    for (const subscriber of added) addCount(counts, subscriber, keys);
    if (next === undefined) return;
    for (const subscriber of added) counted.add(subscriber);
    stack.push(() => added.forEach((subscriber) => counted.delete(subscriber)));
    pushVisits(next);
  };
  // A profile can be in thousands of topics, which is too deep for recursion.
  const pushVisits = (prefixes: Prefix<Subscriber>["next"]): void =>
    prefixes?.forEach((prefix, topic) => stack.push(() => visit(topic, prefix)));
  pushVisits(root.next);
  while (stack.length > 0) stack.pop()?.();
  return counts;
}

function emptyPrefix<Subscriber>(): Prefix<Subscriber> {
  return { keys: 0, next: undefined };
}

/** Counts a key in the prefix that extends `parent` by a topic, and returns that prefix. */
function countIn<Subscriber>(parent: Prefix<Subscriber>, topic: Topic<Subscriber>): Prefix<Subscriber> {
  parent.next ??= new Map();
  const prefix = getOrInsert(parent.next, topic, () => emptyPrefix<Subscriber>());
  prefix.keys++;
  return prefix;
}
