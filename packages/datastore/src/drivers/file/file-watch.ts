import { once } from "node:events";
import { type Item, LazyItemEvent, type WatchEvent, type WatchRequest, type WatchStream } from "../../api/driver.ts";
import { DatastoreError } from "../../api/errors.ts";
import type { FileStore } from "./file-store.ts";
import { type Packed, unpack } from "./packed-item.ts";

/** Events that a watch takes from the store at once. The rest follow in later reads. */
const MAX_EVENTS_PER_READ = 500;

/** A watch that tails the event log of a FileStore, starting after the requested revision. */
export class FileWatch implements WatchStream {
  readonly #store: FileStore;
  readonly #request: WatchRequest;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  #position: number;

  constructor(store: FileStore, request: WatchRequest) {
    this.#store = store;
    this.#request = request;
    this.#signal = AbortSignal.any([request.signal, this.#closed.signal]);
    this.#position = Number(request.revision);
  }

  async next(): Promise<readonly WatchEvent[] | undefined> {
    while (!this.#signal.aborted) {
      const events = this.#store.eventsAfter(this.#request.kind, this.#position, MAX_EVENTS_PER_READ);
      if (events === undefined) {
        const error = new DatastoreError(`Events after revision ${this.#position} have been compacted`, {
          code: "DATASTORE_EXPIRED",
        });
        return [{ type: "error", error }];
      }
      const last = events.at(-1);
      if (last !== undefined) {
        this.#position = positionOf(last);
        const matching = events.filter((event) => this.#matchesRequest(event));
        if (matching.length > 0) return matching.map(withUnpackedItem);
      } else await once(this.#store.changes, "change", { signal: this.#signal }).catch(() => {});
    }
    return undefined;
  }

  close(): void {
    this.#closed.abort();
  }

  #matchesRequest(event: WatchEvent): boolean {
    const { name } = this.#request;
    return name === undefined || !("item" in event) || event.item === undefined || event.item.name === name;
  }
}

/** Unpacks an item only when it is needed, so that a throttled event stays small. */
function withUnpackedItem(event: WatchEvent): WatchEvent {
  if (event.type !== "added" && event.type !== "modified") return event;
  const item: Packed<Item> = event.item;
  if (item.packed === undefined) return event;
  return new LazyItemEvent(event.type, item.revision, { key: item, bytes: Buffer.alloc(0), read: () => unpack(item) });
}

function positionOf(event: WatchEvent): number {
  if (event.type === "error") return 0;
  return Number(event.type === "added" || event.type === "modified" ? event.item.revision : event.revision);
}
