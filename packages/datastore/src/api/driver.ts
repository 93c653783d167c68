import type { ConvertedItem, ItemKey, Problem, SourcePosition } from "@bulrush/convert";
import type { DatastoreKind } from "@bulrush/model";

/** A stored resource as a driver lists it. Drivers must create it with `toItem`, because nothing validates it later. */
export interface Item extends ConvertedItem {
  /** An opaque revision that changes whenever the item's contents change. */
  readonly revision: string;
  /** The resource's position in its manifest file (file datastore only). */
  readonly source?: SourcePosition;
}

/** A request for a consistent read of the items of one kind. Aborting `signal` cancels the list. */
export interface ListRequest {
  readonly kind: DatastoreKind;
  readonly signal: AbortSignal;
  /** Restricts the list to the item with this name. Only for kinds whose items have the names of their objects. */
  readonly name?: string;
}

/**
 * A page of list results. A watch starts from the last page's `revision`, which is "" or "0" if the kind cannot be
 * watched.
 */
export interface ListPage {
  readonly items: readonly Item[];
  readonly revision: string;
  /** If the kind's revision has one number per resource type, the index of the items' type. Defaults to 0. */
  readonly part?: number;
  /** A status message, set when the list is empty because the kind's CRD is not installed yet. */
  readonly missing?: string;
}

/** A request to watch one kind for changes after a revision. `signal` also cancels a watch that is being established. */
export interface WatchRequest extends ListRequest {
  /** The watch delivers changes after this revision, which comes from a list or an event. Must not be "" or "0". */
  readonly revision: string;
}

/** An item as its datastore encodes it, so that the syncer can hold it without validating it. */
export interface EncodedItem {
  readonly key: ItemKey;
  /** May be a view of a much larger buffer. Empty if the driver retains the item anyway. */
  readonly bytes: Buffer;
  /** Returns the item, given `bytes` or a copy. Retains no other part of the event, and never throws. */
  readonly read: (bytes: Buffer) => Item;
}

/** The watch event of an added or modified item. */
export interface ItemEvent {
  readonly type: "added" | "modified";
  /** If the event has `encoded`, the item may be validated only when this property is first read. */
  readonly item: Item;
  /** The point to resume the watch from. Defaults to the item's revision. */
  readonly revision?: string;
  /** Absent if the driver keeps the item in memory. */
  readonly encoded?: EncodedItem;
}

/**
 * An event that calls `readItem` at most once, when its item is needed. It is a class because V8 allocates the getter of
 * an object literal in the old generation, where it would retain every decoded object until a major collection.
 */
export class LazyItemEvent implements ItemEvent {
  readonly type: ItemEvent["type"];
  readonly revision: string;
  readonly encoded: EncodedItem;
  readonly #readItem: () => Item;
  #item: Item | undefined;

  constructor(
    type: ItemEvent["type"],
    revision: string,
    encoded: EncodedItem,
    readItem = (): Item => encoded.read(encoded.bytes),
  ) {
    this.type = type;
    this.revision = revision;
    this.encoded = encoded;
    this.#readItem = readItem;
  }

  get item(): Item {
    return (this.#item ??= this.#readItem());
  }
}

/** A watch event. Events for one kind arrive in datastore order. */
export type WatchEvent =
  | ItemEvent
  /** `item` is undefined if the server did not identify the deleted object. The caller must then relist. */
  | { readonly type: "deleted"; readonly item: ItemKey | undefined; readonly revision: string }
  /** All changes up to `revision` have been delivered. It also shows that an idle watch is alive. */
  | { readonly type: "bookmark"; readonly revision: string }
  /** The watch failed and has ended. After DATASTORE_EXPIRED, the caller must relist. */
  | { readonly type: "error"; readonly error: Error };

/** An open watch with a single consumer. Calls to `next` must not overlap. */
export interface WatchStream {
  /** Returns the next non-empty batch of events, or undefined once the stream has ended. Rejects only on abort. */
  next(): Promise<readonly WatchEvent[] | undefined>;
  /**
   * Returns true if the stream ended because its connection was lost. The next connection may reach a restored or
   * rebuilt datastore, in which the stream's revisions mean something else.
   */
  wasDisconnected?(): boolean;
  /** Releases the stream's resources, after which `next` returns undefined. Idempotent. */
  close(): void;
}

/**
 * Lists and watches the resources in a datastore.
 *
 * Errors are DatastoreErrors. Callers should handle DATASTORE_NOT_FOUND (from a list, the kind is not served),
 * DATASTORE_EXPIRED, DATASTORE_REVISION_TOO_LARGE, DATASTORE_CONNECTION_REFUSED, DATASTORE_TOO_MANY_REQUESTS and
 * DATASTORE_NOT_SUPPORTED, and retry on any other code.
 *
 * A driver must return complete items, preserve the event order within a kind and honor abort signals. The caller must
 * consume one page at a time, which provides backpressure, and close every watch.
 */
export interface DatastoreDriver {
  readonly type: "file" | "kubernetes" | "etcdv3";
  /** Whether IPAM blocks and tunnel addresses derive from node pod CIDRs instead of Calico IPAM. Defaults to false. */
  readonly usePodCIDR?: boolean;
  /** Lists the matching items in one or more pages. May throw after yielding some pages. */
  list(request: ListRequest): AsyncIterable<ListPage>;
  /** Opens a watch that delivers every change after `revision`. Resolves once the watch is established. */
  watch(request: WatchRequest): Promise<WatchStream>;
  /**
   * Sends a cheap, consistent read, and resolves with the server's current revision if revisions are numbers that only a
   * restore decreases. A probe that resolves without a revision counts as a response of the kind's watch.
   */
  probe(kind: DatastoreKind, signal: AbortSignal): Promise<string | void>;
  /** Returns the current problems with the stored data, oldest first. */
  problems(): readonly Problem[];
  /** On Kubernetes, returns whether the objects of one of Calico's API groups are stored but will never be read. */
  ignoresApiGroup?(apiVersion: string, signal: AbortSignal): Promise<boolean>;
  /** Closes the driver. End all lists and watches first, and do not use the driver afterward. */
  close(): Promise<void>;
}
