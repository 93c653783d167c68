/**
 * A compact set that stores a single element directly and allocates a Set only when a second element is added. This
 * saves memory in indexes over mostly unique values, such as pod names.
 *
 * T must not be a Set itself.
 */
export type Bag<T extends object | string> = T | Set<T>;

/** Adds `element` to the compact set (`Bag`) stored under `key`, creating the set if necessary. */
export function addToBag<K, T extends object | string>(bags: Map<K, Bag<T>>, key: K, element: T): void {
  const bag = bags.get(key);
  const next = withElement(bag, element);
  if (next !== bag) bags.set(key, next);
}

/** Removes `element` from the bag for `key`, and deletes the bag if it becomes empty. */
export function removeFromBag<K, T extends object | string>(bags: Map<K, Bag<T>>, key: K, element: T): void {
  if (bags.has(key) && withoutElement(bags.get(key), element) === undefined) bags.delete(key);
}

export function bagSize(bag: Bag<object> | undefined): number {
  return bag === undefined ? 0 : bag instanceof Set ? bag.size : 1;
}

/** Adds `element` to a compact set (`Bag`) and returns the resulting set. May modify `bag` in place. */
export function withElement<T extends object | string>(bag: Bag<T> | undefined, element: T): Bag<T> {
  if (bag === undefined || bag === element) return element;
  return bag instanceof Set ? bag.add(element) : new Set([bag, element]);
}

/** Removes `element` from a compact set (`Bag`), possibly in place. Returns the set, or `undefined` if it is empty. */
export function withoutElement<T extends object | string>(bag: Bag<T> | undefined, element: T): Bag<T> | undefined {
  if (!(bag instanceof Set)) return bag === element ? undefined : bag;
  bag.delete(element);
  return bag.size === 0 ? undefined : bag;
}

export function forEachIn<T extends object | string>(bag: Bag<T> | undefined, visit: (element: T) => void): void {
  if (bag instanceof Set) for (const element of bag) visit(element);
  else if (bag !== undefined) visit(bag);
}
