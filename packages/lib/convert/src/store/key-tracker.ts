import { compareStrings, copyString, messageOf, truncate } from "@bulrush/base";
import {
  autoCreateChoiceOf,
  errorAt,
  formatIssue,
  formatKey,
  hostEndpointSettingsOf,
  isBlocking,
  isPolicyKind,
  type Issue,
  type Key,
  type NodeResource,
  type Resource,
  type Update,
  warningAt,
} from "@bulrush/model";
import { unparsableFallback } from "../boundary/datastore.ts";
import { checkSendable } from "../boundary/sendable.ts";
import type { BudgetLedger, BudgetOwner } from "../budget/ledger.ts";
import { quarantineOf } from "../budget/placeholder.ts";
import { RECOVERY, type Validity, withoutRules } from "../fail-closed/recovery.ts";
import { type ConvertedItem, isOverBudget, itemId, type ItemKey } from "../item/item.ts";
import type { Converter, KeyValue } from "../v1/converter.ts";

/** The version of a datastore item that is in effect. */
interface Entry {
  revision: string;
  readonly validity: Validity;
  /** A single key is not wrapped, which saves an array for every pod. */
  readonly keys: Key | readonly Key[];
  /** The number of the most recent datastore resync in which the resource was seen. */
  generation: number;
}

/** A resource's candidate value for a v1 key that several resources can produce, such as an IP pool's CIDR. */
interface Claim {
  readonly id: string;
  readonly update: Update;
}

export interface TrackedChange {
  /** The item, or its placeholder if it exceeds the budget. */
  readonly sent: ConvertedItem;
  readonly updates: readonly Update[];
  /** The problems found while validating and converting the resource. */
  readonly issues: readonly Issue[];
  /** Describes what was done with a resource that has errors and cannot be used as written. */
  readonly effect?: string;
}

/** Connects a tracker to the budgets of namespaces, which it shares with the trackers of the other kinds. */
interface BudgetLink {
  readonly ledger: BudgetLedger;
  /** Called when an item starts or stops fitting because another object, possibly of another kind, changed. */
  readonly onChange: (item: ConvertedItem, change: TrackedChange) => void;
  /** Called when an item fits again but must first be read again. This happens only after deletions or updates. */
  readonly onMissing?: () => void;
}

interface Pair extends KeyValue {
  readonly path: string;
}

interface Conversion {
  readonly pairs: Pair[];
  /** Estimated encoded size, in bytes, of the v1 values converted from one resource. */
  readonly bytes: number;
  readonly validity: Validity;
  readonly issues: Issue[];
}

/** Key types that derive from a CIDR rather than a resource name, so that two resources can produce the same key. */
const SHARED_KEYS: ReadonlySet<Key["type"]> = new Set(["IPPool", "Block", "BlockAffinity"]);

const CLAIMING_KINDS: ReadonlySet<ItemKey["kind"]> = new Set(["WorkloadEndpoint", "Node", "IPAMBlock"]);

/**
 * Converts changes to the datastore items of one resource kind into v1 updates. It skips unchanged revisions and deletes
 * keys that an item no longer produces, so that the output depends only on the current items. It stores values only for
 * shared keys, which several items can produce.
 *
 * Invariant: the receiver of the updates holds exactly the keys in `#entries`. A shared key has the value of its first
 * entry in `#claims`. Claims are sorted by age and item name, so that every replica picks the same value.
 */
export class KeyTracker {
  readonly #convert: Converter;
  readonly #entries = new Map<string, Entry>();
  readonly #claims = new Map<string, readonly Claim[]>();
  readonly #budget: BudgetLink | undefined;
  /** The kind of the items, once one has been set. */
  #kind: ItemKey["kind"] | undefined;
  #generation = 0;
  #size = 0;
  #emittedBytes = 0;

  constructor(convert: Converter, budget?: BudgetLink) {
    this.#budget = budget;
    this.#convert = convert;
  }

  /** The number of v1 keys that have been emitted and not deleted. */
  get size(): number {
    return this.#size;
  }

  /** The number of items that have been set and not deleted. */
  get items(): number {
    return this.#entries.size;
  }

  /** Returns the estimated encoded size of the values that were emitted since the previous call. */
  takeEmittedBytes(): number {
    const bytes = this.#emittedBytes;
    this.#emittedBytes = 0;
    return bytes;
  }

  /** Records an added or modified item. Equal revisions of an item must have equal contents. Never throws. */
  set(item: ConvertedItem, revision: string): TrackedChange {
    const id = itemId(item);
    const current = this.#entries.get(id);
    if (current !== undefined) current.generation = this.#generation;
    this.#kind = item.kind;
    // A superseded item may have started to fit without being emitted.
    const isSameRevision = current?.revision === revision && !this.#budget?.ledger.isSuperseded(item);
    const admitted = this.#budget?.ledger.set(item, this.#owner) ?? item;
    const next = this.#pairsOf(admitted);
    const isUnchanged = isSameRevision && current.validity === next.validity;
    const updates = isUnchanged ? [] : this.#write(admitted, id, next, revision);
    return this.#describe(admitted, id, next, updates);
  }

  #write(item: ConvertedItem, id: string, { pairs, bytes, validity, issues }: Conversion, revision: string): Update[] {
    this.#emittedBytes += bytes;
    const old = this.#entries.get(id);
    const updates = this.#replace(id, old, pairs, revision, detailsOf(item, issues));
    const generation = old?.generation ?? this.#generation;
    const onlyKey = pairs.length === 1 ? pairs[0]?.key : undefined;
    const keys = onlyKey ?? pairs.map(({ key }) => key);
    this.#entries.set(id, { revision, validity, keys, generation });
    return item.facts === undefined ? updates : updates.map((update) => ({ ...update, ...item.facts }));
  }

  readonly #owner: BudgetOwner = {
    onChange: (item) => {
      const id = itemId(item);
      const conversion = this.#pairsOf(item);
      const updates = this.#write(item, id, conversion, this.#entries.get(id)?.revision ?? "");
      this.#budget?.onChange(item, this.#describe(item, id, conversion, updates));
    },
    onMissing: () => this.#budget?.onMissing?.(),
  };

  #describe(
    item: ConvertedItem,
    id: string,
    { pairs, validity, issues }: Conversion,
    updates: Update[],
  ): TrackedChange {
    for (const { key, path } of pairs) {
      const owner = SHARED_KEYS.has(key.type) ? this.#claims.get(path)?.[0]?.id : id;
      if (owner !== id)
        issues.push(warningAt([], `This resource is ignored because "${owner}" has the same ${key.type} key`));
    }
    const change = { sent: item, updates, issues };
    if (validity === "valid") return change;
    if (item.isLastGood && !issues.some(isOverBudget)) return { ...change, effect: "keeping the last good version" };
    if (pairs.length === 0) return { ...change, effect: "resource ignored" };
    return { ...change, effect: failsClosed(item) || issues.some(isOverBudget) ? "failing closed" : "field ignored" };
  }

  delete(item: ItemKey, revision: string): Update[] {
    return this.#delete(itemId(item), revision);
  }

  /** Returns the v1 keys that an item has produced, or undefined if the item does not exist. */
  keysOf(item: ItemKey): readonly Key[] | undefined {
    return keysOf(this.#entries.get(itemId(item)));
  }

  /** Starts a resync. No key is deleted until `finishResync`, so a failed resync can be restarted. */
  startResync(): void {
    this.#generation++;
  }

  /**
   * Forgets each resource's revision, so that the next `set` emits the resource again. A datastore that was restored
   * from a backup can reuse a revision for different contents.
   */
  forgetRevisions(): void {
    for (const entry of this.#entries.values()) entry.revision = "";
  }

  /** Deletes the items that were not set since `startResync`. */
  finishResync(revision: string): Update[] {
    const stale = this.#entries.entries().filter(([, entry]) => entry.generation < this.#generation);
    return [...stale].flatMap(([id]) => this.#delete(id, revision));
  }

  #delete(id: string, revision: string): Update[] {
    const updates = this.#replace(id, this.#entries.get(id), [], revision);
    this.#entries.delete(id);
    const slash = id.indexOf("/");
    const namespace = id.slice(0, Math.max(slash, 0));
    if (this.#kind) this.#budget?.ledger.delete({ kind: this.#kind, namespace, name: id.slice(slash + 1) });
    return updates;
  }

  #pairsOf(item: ConvertedItem): Conversion {
    const issues = [...(item.issues ?? [])];
    let bytes = 0;
    const attempt = (resource: Resource | undefined): Pair[] | undefined => {
      try {
        const converted = resource && [...quarantineOf(item), ...this.#convert(resource, item)].map(withPath);
        bytes = converted?.reduce((sum, pair) => sum + checkSendable(pair, pair.path), 0) ?? 0;
        return converted;
      } catch (error) {
        if (resource === item.value) issues.push(errorAt([], `Conversion failed: ${messageOf(error)}`));
        return undefined;
      }
    };
    const pairs = attempt(item.value) ?? attempt(item.value && withoutRules(item.kind, item.value));
    if (pairs) return { pairs, bytes, validity: issues.some(isBlocking) ? "fallback" : "valid", issues };
    const lastResort = attempt(unparsableFallback(item)) ?? [];
    return { pairs: lastResort, bytes, validity: "unusable", issues };
  }

  /** Returns the updates that replace a resource's current v1 keys with `pairs`. */
  #replace(
    id: string,
    entry: Entry | undefined,
    pairs: readonly Pair[],
    revision: string,
    details?: Details,
  ): Update[] {
    const old = keysOf(entry);
    const obsolete = old && new Map(old.map((key) => [formatKey(key), key]));
    let updates = pairs.map(({ key, path, value }): Update => {
      const existed = obsolete?.delete(path);
      const update: Update = { key, path, value, revision, type: existed ? "updated" : "new" };
      return Object.assign(update, details);
    });
    if (obsolete?.size) {
      const deletions = [...obsolete].map(
        ([path, key]): Update => ({ key, path, value: undefined, revision, type: "deleted" }),
      );
      // Deletions normally come first. But an address that moves between the keys of a large network set must keep
      // matching deny rules, and a pod must have its labels again before its quarantine policy goes.
      const comeLast = deletions.some(({ key }) => key.type === "NetworkSet" || key.type === "Policy");
      updates = comeLast ? [...updates, ...deletions] : [...deletions, ...updates];
    }
    if (updates.some(isShared))
      updates = updates.flatMap((update) => (isShared(update) ? this.#arbitrate(id, update) : update));
    for (const { type } of updates) {
      if (type === "new") this.#size++;
      if (type === "deleted") this.#size--;
    }
    return updates;
  }

  /** Records an item's value for a v1 key that several items can produce. Returns the update to emit, if any. */
  #arbitrate(id: string, update: Update): Update[] {
    const { path, value } = update;
    const before = this.#claims.get(path) ?? [];
    const claims = before.filter((claim) => claim.id !== id);
    if (value !== undefined) claims.push({ id, update });
    claims.sort((a, b) => createdAtOf(a) - createdAtOf(b) || compareStrings(a.id, b.id));
    const [winner] = claims;
    if (winner === undefined) {
      this.#claims.delete(path);
      return [update];
    }
    this.#claims.set(path, claims);
    if (winner === before[0]) return [];
    return [{ ...winner.update, type: before.length > 0 ? "updated" : "new" }];
  }
}

type Details = Omit<Update, "key" | "path" | "value" | "revision" | "type">;

function withPath({ key, value }: KeyValue): Pair {
  // The copy is flat. The cache would otherwise keep a wrapper around every concatenated path.
  return { key, path: copyString(formatKey(key)), value };
}

function isShared({ key }: Update): boolean {
  return SHARED_KEYS.has(key.type);
}

function keysOf(entry: Entry | undefined): readonly Key[] | undefined {
  const keys = entry?.keys;
  return keys !== undefined && "type" in keys ? [keys] : keys;
}

function detailsOf(item: ConvertedItem, issues: readonly Issue[]): Details | undefined {
  if (item.kind === "Node") return { ...lifetimeOf(item), ...hostEndpointInputsOf(item) };
  if (CLAIMING_KINDS.has(item.kind)) return lifetimeOf(item);
  return rejectionOf(item, issues) ?? hostEndpointInputsOf(item);
}

function rejectionOf({ kind }: ItemKey, issues: readonly Issue[]): Details | undefined {
  const issue = isPolicyKind(kind) ? issues.find(isBlocking) : undefined;
  return issue && { rejection: truncate(formatIssue(issue), 1000) };
}

function lifetimeOf({ value }: ConvertedItem): Details | undefined {
  // oxlint-disable-next-line no-restricted-globals -- Parsing does not read the clock.
  const createdAtMs = Date.parse(String(value?.metadata.creationTimestamp));
  const lifetime = Number.isNaN(createdAtMs) ? undefined : { createdAtMs };
  return value?.metadata.deletionTimestamp ? { ...lifetime, isTerminating: true } : lifetime;
}

function hostEndpointInputsOf({ kind, value }: ConvertedItem): Details | undefined {
  if (kind === "ClusterInformation") return autoCreateChoiceOf(value) ? { isRecordedAsHonored: true } : undefined;
  if (kind === "Node") {
    const interfaces = (value as NodeResource | undefined)?.spec?.interfaces;
    return interfaces ? { interfaces } : undefined;
  }
  const hostEndpointSettings = hostEndpointSettingsOf(value);
  return hostEndpointSettings && { hostEndpointSettings };
}

function createdAtOf({ update }: Claim): number {
  return update.createdAtMs ?? Number.MAX_SAFE_INTEGER;
}

function failsClosed({ kind }: ItemKey): boolean {
  return kind === "Tier" || kind === "Profile" || RECOVERY[kind]?.policy !== undefined;
}
