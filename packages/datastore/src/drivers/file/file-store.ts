import { hash } from "node:crypto";
import { EventEmitter } from "node:events";
import { getOrInsert } from "@bulrush/base";
import { type ConvertedItem, itemId, type ItemKey, type SourcedItem } from "@bulrush/convert";
import type { DatastoreKind } from "@bulrush/model";
import type { Item, WatchEvent } from "../../api/driver.ts";
import type { Packed } from "./packed-item.ts";

interface Digest {
  readonly hash: string;
  readonly bytes: number;
}

interface StoredItem {
  readonly item: Item;
  readonly digest: Digest;
}

interface LogEntry {
  readonly revision: number;
  readonly event: WatchEvent;
}

/** Events kept for slow watches when a kind's log is trimmed, which happens when it exceeds twice this number. */
const MAX_EVENTS_PER_KIND = 10_000;
/** Number of recent changes of the contents whose events are retained. A watch that is further behind lists again. */
const MAX_CHANGE_SETS = 4;
/**
 * Size of the replaced and deleted resources logged for one kind, beyond which the next scan clears that kind's event
 * log. A single scan can log more.
 */
const MAX_STALE_BYTES = 4 * 1024 * 1024;

/**
 * An in-memory item store with a bounded event log per kind. A single revision counter advances for each item whose
 * content hash changes, so rereading an unchanged item keeps its revision.
 *
 * Invariant: a kind's log contains, in order, every event after that kind's compacted revision.
 */
export class FileStore {
  /** Emits after each `replaceAll` that changed an item. Every watch listens, so there is no listener limit. */
  readonly changes: EventEmitter<{ change: [] }> = new EventEmitter<{ change: [] }>().setMaxListeners(0);
  #items = new Map<DatastoreKind, Map<string, StoredItem>>();
  readonly #logs = new Map<DatastoreKind, LogEntry[]>();
  readonly #compactedRevisions = new Map<DatastoreKind, number>();
  readonly #staleBytes = new Map<DatastoreKind, number>();
  readonly #digests = new WeakMap<ConvertedItem, Digest>();
  /** The revision before each retained change of the contents, oldest first. */
  readonly #changeSets: number[] = [];
  /** The revision starts at 1, because "0" means "any revision" in a list request. */
  #revision = 1;

  /** The current revision, as an opaque string. */
  get revision(): string {
    return String(this.#revision);
  }

  /** Replaces the store's contents with `items`, which must have unique keys. */
  replaceAll(items: Iterable<SourcedItem>): void {
    // Compact the event history before appending new events, so that an up-to-date watch does not expire.
    for (const [kind, bytes] of this.#staleBytes) {
      if (bytes <= MAX_STALE_BYTES) continue;
      this.#compact(kind, 0);
      this.#staleBytes.delete(kind);
    }
    const next = new Map<DatastoreKind, Map<string, StoredItem>>();
    const startRevision = this.#revision;
    for (const { item, source } of items) {
      const id = itemId(item);
      const itemsById = getOrInsert(next, item.kind, () => new Map());
      const existing = this.#items.get(item.kind)?.get(id);
      const digest = this.#digestOf(item);
      if (existing?.digest.hash === digest.hash) {
        itemsById.set(id, existing);
        continue;
      }
      const revision = String(++this.#revision);
      const stored: Item = { ...item, revision, ...(source !== undefined && { source }) };
      itemsById.set(id, { item: stored, digest });
      const type = existing === undefined ? "added" : "modified";
      this.#log(item.kind, { type, item: stored }, existing?.digest.bytes);
    }
    for (const [kind, itemsById] of this.#items) {
      for (const [id, { item, digest }] of itemsById) {
        if (next.get(kind)?.has(id) === true) continue;
        const key: ItemKey = { kind, namespace: item.namespace, name: item.name };
        this.#revision++;
        this.#log(kind, { type: "deleted", item: key, revision: this.revision }, digest.bytes);
      }
    }
    this.#items = next;
    if (this.#revision === startRevision) return;
    if (this.#changeSets.push(startRevision) > MAX_CHANGE_SETS) this.#changeSets.shift();
    const [oldest = 0] = this.#changeSets;
    for (const [kind, log] of this.#logs)
      this.#compact(kind, log.length - 1 - log.findLastIndex(({ revision }) => revision <= oldest));
    this.changes.emit("change");
  }

  list(kind: DatastoreKind): Packed<Item>[] {
    return [...(this.#items.get(kind)?.values() ?? [])].map((stored) => stored.item);
  }

  /** Returns up to `limit` events after `revision`, or undefined if that revision has been compacted. */
  eventsAfter(kind: DatastoreKind, revision: number, limit: number): readonly WatchEvent[] | undefined {
    if (revision < (this.#compactedRevisions.get(kind) ?? 0)) return undefined;
    const log = this.#logs.get(kind) ?? [];
    const start = log.findLastIndex((entry) => entry.revision <= revision) + 1;
    return log.slice(start, start + limit).map((entry) => entry.event);
  }

  #log(kind: DatastoreKind, event: WatchEvent, staleBytes = 0): void {
    this.#staleBytes.set(kind, (this.#staleBytes.get(kind) ?? 0) + staleBytes);
    const log = getOrInsert(this.#logs, kind, () => []);
    log.push({ revision: this.#revision, event });
    if (log.length > 2 * MAX_EVENTS_PER_KIND) this.#compact(kind, MAX_EVENTS_PER_KIND);
  }

  #compact(kind: DatastoreKind, keep: number): void {
    const log = this.#logs.get(kind) ?? [];
    const last = log.splice(0, log.length - keep).at(-1);
    if (last !== undefined) this.#compactedRevisions.set(kind, last.revision);
  }

  #digestOf(item: Packed<ConvertedItem>): Digest {
    return getOrInsert(this.#digests, item, () => {
      const text = JSON.stringify([item.packed ?? item.value ?? null, item.issues, item.isLastGood, item.facts]);
      return { hash: hash("sha256", text, "base64"), bytes: text.length };
    });
  }
}
