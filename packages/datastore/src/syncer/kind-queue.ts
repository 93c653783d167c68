import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { itemId, type ItemKey, namespaceOf } from "@bulrush/convert";
import {
  type DatastoreKind,
  type NetworkSetSpec,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import type { EncodedItem, Item, ItemEvent } from "../api/driver.ts";
import { eventCost } from "./event-cost.ts";
import type { FairQueue, ThrottledEvent } from "./fair-queue.ts";

/** A larger object is kept compressed, because events that do not fit in the queue escape its rate limit. */
const MAX_PLAIN_BYTES = 64 * 1024;
/** The most compression that the queue counts, so that objects which compress very well still fill it. */
const MAX_COMPRESSION_RATIO = 8;
/** A larger NetworkSet is a feed. A smaller one may be an administrator's, who expects it to apply promptly. */
const MAX_HANDWRITTEN_SET = { nets: 2000, bytes: 32 * 1024 } as const;

/** The receiver of a kind's events. */
interface Target {
  /** Applies the item of the event at `revision`, and returns what the resulting updates cost an agent. */
  set(item: Item, revision: string): number;
  /** Deletes an item, and returns a cost as `set` does. */
  delete(key: ItemKey, revision: string): number;
  /** Announces that an event of the item is being throttled. */
  supersede(key: ItemKey): void;
  /** Passes on the updates of an event that was throttled. */
  flush(): void;
}

/**
 * Passes the watch events of one kind to their target, through the {@link FairQueue} that all kinds share. Events of
 * cluster-scoped objects bypass the queue. So do the events that add or delete a pod or change its addresses, so that
 * a new pod starts on time and address ownership never sees an outdated claim.
 */
export class KindQueue {
  readonly #kind: DatastoreKind;
  readonly #queue: FairQueue;
  readonly #target: Target;
  /** The address claims of each pod that has changed since the last list, by namespace and name. */
  readonly #claims = new Map<string, string>();

  constructor(kind: DatastoreKind, queue: FairQueue, target: Target) {
    this.#kind = kind;
    this.#queue = queue;
    this.#target = target;
  }

  set(event: ItemEvent, revision: string): void {
    const { encoded } = event;
    const key = encoded?.key ?? event.item;
    const namespace = namespaceOf(key);
    if (namespace === "" || (this.#kind === "WorkloadEndpoint" && this.#recordClaims(event.item))) {
      this.#queue.discard(namespace, key);
      this.#target.set(event.item, revision);
      return;
    }
    this.#queue.submit(
      namespace,
      () => this.#apply(event.item, revision, encoded?.bytes.length),
      () => {
        const throttled =
          encoded === undefined ? this.#throttledItem(event.item, revision) : this.#throttledEncoded(encoded, revision);
        return { ...throttled, isBulkData: isBulkData(this.#kind, event) };
      },
    );
  }

  delete(key: ItemKey, revision: string): void {
    const namespace = namespaceOf(key);
    const apply = (): number => eventCost(this.#target.delete(key, revision));
    if (namespace !== "" && this.#kind !== "WorkloadEndpoint") {
      this.#queue.submit(namespace, apply, () => ({
        ...this.#throttled(key, revision, 0, apply),
        isDeletion: true,
        isBulkData: isBulkData(this.#kind),
      }));
      return;
    }
    this.#claims.delete(itemId(key));
    this.#queue.discard(namespace, key);
    apply();
  }

  /** Removes and yields the throttled events. Call before a list, which may also change the addresses of any pod. */
  drain(): Iterable<ThrottledEvent> {
    this.#claims.clear();
    return this.#queue.drain(this.#kind);
  }

  /** Drops the throttled events. */
  clear(): void {
    for (const _ of this.drain());
  }

  /** Records the fields of a pod that decide which addresses it owns. Returns true unless they are known to be unchanged. */
  #recordClaims(item: Item): boolean {
    const { uid, creationTimestamp, deletionTimestamp, annotations } = item.value?.metadata ?? {};
    const { node, interfaceName, ipNetworks } = (item.value?.spec ?? {}) as Partial<WorkloadEndpointSpec>;
    const lifetime = [uid, creationTimestamp, deletionTimestamp, annotations?.[UNCONFIRMED_ADDRESSES_ANNOTATION]];
    const claims = JSON.stringify([lifetime, node, interfaceName, ipNetworks]);
    const id = itemId(item);
    if (this.#claims.get(id) === claims) return false;
    this.#claims.set(id, claims);
    return true;
  }

  /** Keeps an item that its driver retains anyway. */
  #throttledItem(item: Item, revision: string): ThrottledEvent {
    return this.#throttled(item, revision, 0, () => this.#apply(item, revision));
  }

  /** Keeps only a copy of the stored bytes. The decoded object and the driver's buffer can be many times larger. */
  #throttledEncoded({ key, bytes, read }: EncodedItem, revision: string): ThrottledEvent {
    const { length } = bytes;
    const isLarge = length > MAX_PLAIN_BYTES;
    const copy = Buffer.from(new Uint8Array(isLarge ? zstdCompressSync(bytes) : bytes).buffer);
    const countedBytes = Math.max(copy.length, Math.ceil(length / MAX_COMPRESSION_RATIO));
    const apply = (): number => this.#apply(read(isLarge ? zstdDecompressSync(copy) : copy), revision, length);
    return { ...this.#throttled(key, revision, countedBytes, apply), storedBytes: length };
  }

  #throttled(key: ItemKey, revision: string, bytes: number, apply: () => number): ThrottledEvent {
    this.#target.supersede(key);
    const deliver = (): number => {
      const cost = apply();
      this.#target.flush();
      return cost;
    };
    return { key, revision, isDeletion: false, bytes, deliver };
  }

  /** Passes an item to the target, and returns the cost. */
  #apply(item: Item, revision: string, storedBytes = 0): number {
    return eventCost(this.#target.set(item, revision), item, storedBytes);
  }
}

/** Computes {@link ThrottledEvent.isBulkData} without decoding the event. A deletion has no `event`. */
function isBulkData(kind: DatastoreKind, event?: ItemEvent): boolean {
  if (kind === "KubernetesService" || kind === "KubernetesEndpointSlice") return true;
  if (kind !== "NetworkSet" || event === undefined) return false;
  if (event.encoded !== undefined) return event.encoded.bytes.length > MAX_HANDWRITTEN_SET.bytes;
  const { nets } = (event.item.value?.spec ?? {}) as NetworkSetSpec;
  return (nets?.length ?? 0) > MAX_HANDWRITTEN_SET.nets;
}
