import type { Resource } from "@bulrush/model";
import {
  type DatastoreDriver,
  DatastoreError,
  type ListPage,
  type WatchEvent,
  type WatchStream,
} from "@bulrush/datastore";
import type { Item, ListRequest, WatchRequest } from "@bulrush/datastore/testing";
import type { Problem } from "@bulrush/convert";
import type { FleetStore, StoreLink } from "./fleet-store.ts";

/** A watch on the in-memory datastore. It receives no events while its Typha is partitioned from the datastore. */
class MemoryStream implements WatchStream {
  readonly #queue: (readonly WatchEvent[] | undefined)[] = [];
  #wake: () => void = () => {};

  push(events: readonly WatchEvent[] | undefined): void {
    this.#queue.push(events);
    this.#wake();
  }

  async next(): Promise<readonly WatchEvent[] | undefined> {
    while (this.#queue.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    return this.#queue.shift();
  }

  close(): void {
    this.push(undefined);
  }
}

interface OpenStream {
  readonly stream: MemoryStream;
  readonly kind: string;
  readonly isPartitioned: () => boolean;
}

/** An in-memory datastore of network sets, shared by several Typhas. All other resource kinds are empty. */
export class MemoryStore implements FleetStore {
  readonly #items = new Map<string, Item>();
  readonly #streams = new Set<OpenStream>();
  #revision = 1;

  has(name: string): boolean {
    return this.#items.has(name);
  }

  /** Creates or updates a network set with contents derived from `version`. */
  set(name: string, version: number): void {
    const isNew = !this.#items.has(name);
    const revision = String(++this.#revision);
    const value = {
      apiVersion: "projectcalico.org/v3",
      kind: "GlobalNetworkSet",
      metadata: { name, labels: { set: name, version: `v${version}`, team: `team-${name.length}` } },
      spec: { nets: [`10.${version & 255}.0.0/16`, `10.${(version + 1) & 255}.7.0/24`] },
    } as unknown as Resource;
    const item: Item = { kind: "GlobalNetworkSet", namespace: "", name, revision, value };
    this.#items.set(name, item);
    this.#broadcast({ type: isNew ? "added" : "modified", item });
  }

  /** Sends a bookmark to every watch that is not partitioned, as an API server does periodically. */
  sendBookmarks(): void {
    const bookmark = { type: "bookmark", revision: String(this.#revision) } as const;
    for (const { stream, isPartitioned } of this.#streams) if (!isPartitioned()) stream.push([bookmark]);
  }

  delete(name: string): void {
    const item = this.#items.get(name);
    if (item === undefined) return;
    this.#items.delete(name);
    this.#broadcast({ type: "deleted", item, revision: String(++this.#revision) });
  }

  link(): Promise<StoreLink> {
    let isPartitioned = false;
    const open = new Set<MemoryStream>();
    const unreachable = (): DatastoreError =>
      new DatastoreError("The datastore is unreachable", { code: "DATASTORE_FAILED" });
    const list = (request: ListRequest): ListPage => {
      if (isPartitioned) throw unreachable();
      const items = request.kind === "GlobalNetworkSet" ? [...this.#items.values()] : [];
      return { items, revision: String(this.#revision) };
    };
    const driver: DatastoreDriver = {
      type: "etcdv3",
      usePodCIDR: true,
      async *list(request) {
        await Promise.resolve();
        yield list(request);
      },
      watch: (request: WatchRequest) => {
        if (isPartitioned) return Promise.reject(unreachable());
        const stream = new MemoryStream();
        open.add(stream);
        const entry = { stream, kind: request.kind, isPartitioned: () => isPartitioned };
        this.#streams.add(entry);
        request.signal.addEventListener("abort", () => {
          this.#streams.delete(entry);
          open.delete(stream);
          stream.close();
        });
        return Promise.resolve(stream);
      },
      probe: () => (isPartitioned ? Promise.reject(unreachable()) : Promise.resolve()),
      problems: (): readonly Problem[] => [],
      close: () => Promise.resolve(),
    };
    return Promise.resolve({
      open: () => Promise.resolve(driver),
      close: () => {},
      partition: () => (isPartitioned = true),
      restore: () => {
        isPartitioned = false;
        const error = new DatastoreError("The watch was lost", { code: "DATASTORE_EXPIRED" });
        for (const stream of open) stream.push([{ type: "error", error }]);
        open.clear();
      },
    });
  }

  #broadcast(event: WatchEvent): void {
    for (const { stream, kind, isPartitioned } of this.#streams)
      if (kind === "GlobalNetworkSet" && !isPartitioned()) stream.push([event]);
  }
}
