import { addCount, assert, compareStrings, getOrInsert, messageOf, must, setOrDelete } from "@bulrush/base";
import {
  type ChainState,
  type KeyField,
  ruleKey,
  type SetState,
  type TableFamily,
  type TableState,
  type Verdict,
  type VerdictMapState,
} from "@bulrush/nftables";
import type { PolicyID } from "@bulrush/proto";
import type { MissingFeatures } from "../../config/kernel-features.ts";
import { isConstantSet } from "./constant-set.ts";
import { DesiredMap } from "./desired-map.ts";
import { DesiredSet, type SetFlags } from "./desired-set.ts";
import { chainKey, chainReferences, mapKey, type ObjectKey, setKey, verdictTarget } from "./references.ts";
import { supportedChain } from "./supported-rules.ts";

interface Rendered {
  readonly state: ChainState;
  readonly references: ReadonlySet<ObjectKey>;
}

/**
 * Fallback rules that let a single nftables chain fail closed. A failing chain without fallback rules blocks the
 * transaction that programs all chains.
 */
export interface ChainGuard {
  /** The policy, profile or endpoint that owns the chain, as shown in logs: for example "policy np/default/web". */
  readonly object: string;
  readonly policy?: PolicyID | undefined;
  /** The fallback rules to program if the chain's normal rules cannot be rendered or the kernel rejects them. */
  readonly fallback: ChainState["rules"];
}

/**
 * A chain that uses its fail-closed fallback rules, because its own rules could not be rendered or the kernel rejected
 * them.
 */
export interface ChainFailure extends ChainGuard {
  readonly reason: string;
}

/**
 * The desired state of one nftables table. Managers register chains, maps and sets. An object is rendered and
 * programmed only while it is live, meaning reachable from a base chain.
 *
 *     registered ──(reachable from a base chain)──> live ──renderPending()──> rendered ──markApplied()──> applied
 *
 * Invariants:
 * - An object is live exactly when it is a base chain, or a rendered chain or a live map references it. References have
 *   no cycles.
 * - `#stale` contains the live chains that need rendering.
 * - `#dirty` contains every object that may differ from the applied state.
 * - `#released` contains only chains that would render to the same rules again. Their constant sets are still defined.
 */
export class DesiredTable {
  readonly family: TableFamily;
  readonly name: string;
  /** If true, the table is created with its first base chain, and emptied with its last. */
  readonly #onDemand: boolean;
  /**
   * Returns the fallback rules (a `ChainGuard`) for a chain that is referenced but not registered. If it returns
   * undefined, {@link renderPending} throws.
   */
  guardMissingChain: (name: string) => ChainGuard | undefined = () => undefined;
  /** The features that rendered chains must do without. Set it before the first {@link renderPending}. */
  missingFeatures: MissingFeatures = new Set();
  readonly #guards = new Map<ObjectKey, ChainGuard>();
  readonly #failures = new Map<ObjectKey, ChainFailure>();
  readonly #constantSets = new Set<ObjectKey>();
  readonly #renderers = new Map<ObjectKey, () => Rendered>();
  readonly #sets = new Map<ObjectKey, DesiredSet>();
  readonly #maps = new Map<ObjectKey, DesiredMap>();
  readonly #roots = new Set<ObjectKey>();
  readonly #referenceCounts = new Map<ObjectKey, number>();
  readonly #rendered = new Map<ObjectKey, Rendered>();
  /**
   * The chains that stopped being live since the last {@link renderPending} ended. Many return at once: when a policy is
   * added or removed, the others of its group move to a new group chain.
   */
  readonly #released = new Map<ObjectKey, Rendered>();
  /** The constant sets that stopped being live since the last {@link renderPending} ended. Refilling one is slow. */
  readonly #releasedSets = new Set<ObjectKey>();
  /** Totals over `#rendered` and the live sets. */
  readonly #counts = { chains: 0, rules: 0, sets: 0 };
  readonly #stale = new Set<ObjectKey>();
  readonly #dirty = new Set<ObjectKey>();
  readonly #appliedChains = new Map<string, ChainState>();
  readonly #appliedSets = new Map<string, DesiredSet>();

  constructor(family: TableFamily, name: string, { onDemand = false }: { readonly onDemand?: boolean } = {}) {
    this.#onDemand = onDemand;
    this.family = family;
    this.name = name;
  }

  /** Whether the table must exist in the kernel. Otherwise it is missing or empty. */
  get shouldExist(): boolean {
    return !this.#onDemand || this.#roots.size > 0;
  }

  /** Whether the table had to exist after the last successful write. */
  get wasCreated(): boolean {
    return !this.#onDemand || this.#appliedChains.size > 0;
  }

  /** Adds or replaces a base chain. Base chains are always programmed. */
  registerBaseChain(state: ChainState): void {
    const key = chainKey(state.name);
    if (!this.#roots.has(key)) {
      this.#roots.add(key);
      this.#retain(key);
    }
    this.registerChain(state.name, () => state);
  }

  /** Removes a base chain's rules. The kernel keeps the empty chain, so that no queued packet is lost. */
  unregisterBaseChain(name: string): void {
    const key = chainKey(name);
    this.unregisterChain(name);
    if (this.#roots.delete(key)) this.#release(key);
  }

  /**
   * Adds or replaces a regular chain. {@link renderPending} calls `render`, but only if the chain is reachable. Register
   * the chain again whenever `render` would return other rules, even while it is unreachable.
   */
  registerChain(name: string, render: () => ChainState, guard?: ChainGuard): void {
    const key = chainKey(name);
    setOrDelete(this.#guards, key, guard);
    if (this.#isLive(key)) this.#stale.add(key);
    this.#released.delete(key);
    this.#renderers.set(key, () => {
      const state = supportedChain(render(), this.family, this.missingFeatures);
      // Compile each rule now, so that an error can be attributed to the chain.
      if (guard !== undefined) for (const rule of state.rules) ruleKey(rule, this.family);
      this.#defineConstantSets(state);
      return renderedChain(state);
    });
  }

  unregisterChain(name: string): void {
    const key = chainKey(name);
    this.#renderers.delete(key);
    this.#guards.delete(key);
    if (this.#isLive(key) && this.guardMissingChain(name) !== undefined) this.#stale.add(key);
  }

  /** Returns true if the chain is reachable from a base chain. */
  isLiveChain(name: string): boolean {
    return this.#isLive(chainKey(name));
  }

  /** Returns the chain as it is rendered, if it is reachable from a base chain. */
  liveChain(name: string): ChainState | undefined {
    return this.#rendered.get(chainKey(name))?.state;
  }

  /** Returns true if the last successful write left the chain in the kernel. */
  isAppliedChain(name: string): boolean {
    return this.#appliedChains.has(name);
  }

  get failures(): Iterable<ChainFailure> {
    return this.#failures.values();
  }

  /** Returns true if the chain with this full name uses its fallback rules. */
  hasFailed(name: string): boolean {
    return this.#failures.has(chainKey(name));
  }

  /**
   * Handles chains and sets that the kernel rejected. A chain that was rejected, or that uses a rejected set, switches
   * to its fail-closed fallback rules if it has any. It keeps them until it is registered again or {@link retryFailed}
   * is called.
   */
  failClosed(reasons: ReadonlyMap<ObjectKey, string>): void {
    for (const [key, guard] of this.#guards) {
      const rendered = this.#rendered.get(key);
      if (rendered === undefined) continue;
      const rejectedSet = [...rendered.references].find((target) => target.startsWith("set ") && reasons.has(target));
      const reason = reasons.get(rejectedSet ?? key);
      if (reason !== undefined) this.#setRendered(key, this.#fallBack(key, guard, reason));
    }
    this.renderPending();
  }

  /** Makes the next {@link renderPending} try the failed chains again. */
  retryFailed(): void {
    for (const key of this.#failures.keys()) this.#stale.add(key);
  }

  /** Adds a verdict map, or replaces its elements. */
  registerMap({ elements, key, name }: VerdictMapState): void {
    const map = getOrInsert(this.#maps, mapKey(name), () => new DesiredMap(name, key));
    for (const [element, verdict] of elements) this.setMapElement(name, element, verdict);
    if (map.elements.size === elements.size) return;
    for (const element of map.elements.keys()) if (!elements.has(element)) this.setMapElement(name, element, undefined);
  }

  /** Sets one element of a registered verdict map, or deletes the element if `verdict` is undefined. */
  setMapElement(name: string, element: string, verdict: Verdict | undefined): void {
    const key = mapKey(name);
    const map = must(this.#maps.get(key), key);
    const previous = map.elements.get(element);
    const target = verdictTarget(verdict);
    const previousTarget = verdictTarget(previous);
    if (verdict?.kind === previous?.kind && target === previousTarget) return;
    map.set(element, verdict);
    if (!this.#isLive(key)) return;
    this.#dirty.add(key);
    if (target !== undefined) this.#retain(target);
    if (previousTarget !== undefined) this.#release(previousTarget);
  }

  /** Returns the named set, creating it if necessary. Call {@link markSetDirty} after changing its elements. */
  set(name: string, key: readonly KeyField[], interval: boolean, flags?: SetFlags): DesiredSet {
    let set = this.#sets.get(setKey(name));
    if (set === undefined) {
      // Reuse a removed set that is still in the kernel, so that only its element changes are written.
      set = this.#appliedSets.get(name) ?? new DesiredSet(name, key, interval, flags);
      assert(set.interval === interval, () => `Cannot change the interval flag of set ${name}`);
      // Most removed sets are never reused, so they keep their elements until now.
      set.replace([]);
      this.#sets.set(setKey(name), set);
      this.#dirty.add(setKey(name));
    }
    return set;
  }

  /** Replaces the elements of a set that has a single key field, creating the set if necessary. */
  replaceSet(name: string, key: KeyField, interval: boolean, elements: Iterable<string>): void {
    this.set(name, [key], interval);
    this.replaceElements(name, elements);
  }

  /** Replaces the elements of a set that {@link set} has created. */
  replaceElements(name: string, elements: Iterable<string>): void {
    this.definedSet(name).replace(elements);
    if (this.#isLive(setKey(name))) this.markSetDirty(name);
  }

  /** Returns a set that {@link set} has created. */
  definedSet(name: string): DesiredSet {
    return must(this.#sets.get(setKey(name)), `set ${name}`);
  }

  /** Returns the named set if it is reachable from a base chain. */
  liveSet(name: string): DesiredSet | undefined {
    return this.#isLive(setKey(name)) ? this.#sets.get(setKey(name)) : undefined;
  }

  *liveSets(): Generator<DesiredSet> {
    for (const [key, set] of this.#sets) if (this.#isLive(key)) yield set;
  }

  /** Marks a set as changed, so that `difference()` includes it. Call it after each change to the set's elements. */
  markSetDirty(name: string): void {
    this.#dirty.add(setKey(name));
  }

  removeSet(name: string): void {
    this.#sets.delete(setKey(name));
    this.#dirty.add(setKey(name));
  }

  /** Renders changed, reachable objects and updates reference counts. Call it before `state()` or `difference()`. */
  renderPending(): void {
    for (const key of this.#stale) {
      this.#stale.delete(key);
      if (this.#isLive(key)) this.#setRendered(key, this.#render(key));
    }
    this.#forgetReleased();
  }

  #forgetReleased(): void {
    this.#released.clear();
    for (const key of this.#releasedSets) {
      if (this.#isLive(key)) continue;
      this.#constantSets.delete(key);
      this.#sets.delete(key);
    }
    this.#releasedSets.clear();
  }

  #render(key: ObjectKey): Rendered {
    this.#failures.delete(key);
    const render = this.#renderers.get(key);
    if (render === undefined) {
      const guard = must(this.guardMissingChain(nameOf(key)), `${key}, which a live chain refers to,`);
      return this.#fallBack(key, guard, "An endpoint refers to it, but its rules were not received");
    }
    const released = this.#released.get(key);
    if (released !== undefined) return released;
    try {
      return render();
    } catch (error) {
      const guard = this.#guards.get(key);
      if (guard === undefined) throw error;
      return this.#fallBack(key, guard, messageOf(error));
    }
  }

  #fallBack(key: ObjectKey, guard: ChainGuard, reason: string): Rendered {
    this.#failures.set(key, { ...guard, reason });
    return renderedChain({ name: nameOf(key), rules: guard.fallback });
  }

  #setRendered(key: ObjectKey, rendered: Rendered): void {
    const before = this.#rendered.get(key);
    this.#rendered.set(key, rendered);
    this.#count(before, -1);
    this.#count(rendered, 1);
    this.#dirty.add(key);
    for (const target of rendered.references) if (!before?.references.has(target)) this.#retain(target);
    for (const target of before?.references ?? []) if (!rendered.references.has(target)) this.#release(target);
  }

  #defineConstantSets({ rules }: ChainState): void {
    for (const { statements } of rules)
      for (const statement of statements) {
        if (statement.kind !== "match" || !isConstantSet(statement.right)) continue;
        const { elements, interval, key, name } = statement.right.contents;
        if (!this.#constantSets.has(setKey(name))) this.set(name, key, interval).replace(elements);
        this.#constantSets.add(setKey(name));
      }
  }

  /**
   * Returns the full desired table in a deterministic order: base chains first, then by name. Sets and maps are live views, so
   * use the result before the next change.
   */
  state(): TableState {
    const chains = new Map<string, ChainState>();
    const maps = new Map<string, VerdictMapState>();
    const sets = new Map<string, SetState>();
    for (const { state } of this.#rendered.values()) chains.set(state.name, state);
    for (const [key, map] of this.#maps) if (this.#isLive(key)) maps.set(map.name, map.state());
    for (const set of this.liveSets()) sets.set(set.name, set.state());
    return {
      family: this.family,
      name: this.name,
      chains: sorted(chains, (chain) => (chain.base === undefined ? "b" : "a")),
      sets: sorted(sets),
      maps: sorted(maps),
    };
  }

  /**
   * Returns the desired and the last applied state of only the dirty objects, so that planning cost depends on the size
   * of the change and not of the ruleset. Returns `undefined` if nothing is dirty.
   */
  difference(): { readonly desired: TableState; readonly current: TableState } | undefined {
    if (this.#dirty.size === 0) return undefined;
    const desired = emptyTable(this.family, this.name);
    const current = emptyTable(this.family, this.name);
    for (const key of this.#dirty) {
      const name = nameOf(key);
      const map = this.#maps.get(key);
      if (map !== undefined) this.#mapDifference(key, map, desired.maps, current.maps);
      else if (key.startsWith("set ")) this.#setDifference(key, name, desired.sets, current.sets);
      else {
        setOrDelete(desired.chains, name, this.#rendered.get(key)?.state);
        setOrDelete(current.chains, name, this.#appliedChains.get(name));
      }
    }
    return { desired, current };
  }

  #mapDifference(key: ObjectKey, map: DesiredMap, desired: MutableTable["maps"], current: MutableTable["maps"]): void {
    const difference = map.difference();
    if (map.isApplied) current.set(map.name, difference.current);
    if (this.#isLive(key)) desired.set(map.name, map.isApplied ? difference.desired : map.state());
  }

  #setDifference(key: ObjectKey, name: string, desired: Map<string, SetState>, current: Map<string, SetState>): void {
    const applied = this.#appliedSets.get(name);
    const set = this.#isLive(key) ? this.#sets.get(key) : undefined;
    if (set !== undefined && applied !== undefined) {
      const difference = set.difference();
      desired.set(name, difference.desired);
      current.set(name, difference.current);
    } else if (set !== undefined) desired.set(name, set.state());
    else if (applied !== undefined) current.set(name, { ...applied.state(), elements: new Set() });
  }

  /** Records that the kernel now matches {@link state}. */
  markApplied(): void {
    for (const key of this.#dirty) {
      const name = nameOf(key);
      if (key.startsWith("chain ")) setOrDelete(this.#appliedChains, name, this.#rendered.get(key)?.state);
      else if (key.startsWith("map ")) this.#maps.get(key)?.markApplied(this.#isLive(key));
      else {
        const set = this.#isLive(key) ? this.#sets.get(key) : undefined;
        if (set === undefined) this.#appliedSets.get(name)?.markApplied(false);
        set?.markApplied(true);
        setOrDelete(this.#appliedSets, name, set);
      }
    }
    this.#dirty.clear();
  }

  /** Counts the chains, rules and sets that are reachable from a base chain. */
  counts(): { readonly chains: number; readonly rules: number; readonly sets: number } {
    return { ...this.#counts };
  }

  #count(rendered: Rendered | undefined, sign: 1 | -1): void {
    if (rendered === undefined) return;
    this.#counts.chains += sign;
    this.#counts.rules += sign * rendered.state.rules.length;
  }

  #isLive(key: ObjectKey): boolean {
    return (this.#referenceCounts.get(key) ?? 0) > 0;
  }

  #retain(key: ObjectKey): void {
    if (addCount(this.#referenceCounts, key, 1) > 1) return;
    if (key.startsWith("set ")) this.#counts.sets++;
    if (key.startsWith("chain ")) this.#stale.add(key);
    else this.#dirty.add(key);
    for (const target of this.#mapTargets(key)) this.#retain(target);
  }

  /** Returns the chain of each element of a map, and nothing for another kind of object. */
  #mapTargets(key: ObjectKey): ObjectKey[] {
    if (!key.startsWith("map ")) return [];
    const { elements } = must(this.#maps.get(key), `${key}, which a live chain refers to,`);
    return [...elements.values()].flatMap((verdict) => verdictTarget(verdict) ?? []);
  }

  #release(key: ObjectKey): void {
    if (addCount(this.#referenceCounts, key, -1) > 0) return;
    if (key.startsWith("set ")) this.#counts.sets--;
    const isReusable = !this.#failures.has(key) && !this.#stale.has(key);
    this.#failures.delete(key);
    if (this.#constantSets.has(key)) this.#releasedSets.add(key);
    this.#dirty.add(key);
    const rendered = this.#rendered.get(key);
    if (rendered !== undefined && isReusable) this.#released.set(key, rendered);
    this.#rendered.delete(key);
    this.#count(rendered, -1);
    for (const target of rendered?.references ?? this.#mapTargets(key)) this.#release(target);
  }
}

function renderedChain(state: ChainState): Rendered {
  return { state, references: chainReferences(state) };
}

function nameOf(key: ObjectKey): string {
  return key.slice(key.indexOf(" ") + 1);
}

interface MutableTable extends TableState {
  readonly chains: Map<string, ChainState>;
  readonly sets: Map<string, SetState>;
  readonly maps: Map<string, VerdictMapState>;
}

function emptyTable(family: TableFamily, name: string): MutableTable {
  return { family, name, chains: new Map(), sets: new Map(), maps: new Map() };
}

/** Returns a copy of the map, sorted by the `prefix` of each value and then by key. */
function sorted<V>(map: ReadonlyMap<string, V>, prefix: (value: V) => string = () => ""): Map<string, V> {
  return new Map([...map].sort(([a, x], [b, y]) => compareStrings(prefix(x), prefix(y)) || compareStrings(a, b)));
}
