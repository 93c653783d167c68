import { must } from "@bulrush/base";
import { toItem } from "@bulrush/convert";
import { type DatastoreDriver, DatastoreError, type WatchEvent, type WatchStream } from "@bulrush/datastore";
import type { Item } from "@bulrush/datastore/testing";
import type { DatastoreKind, Resource } from "@bulrush/model";

/** Two kinds with the same spec. The fair queue can hold only the namespaced one. */
export type SetKind = "GlobalNetworkSet" | "NetworkSet";

export interface Change {
  readonly revision: number;
  readonly kind: DatastoreKind;
  readonly namespace: string;
  readonly name: string;
  /** Absent for a deletion. */
  readonly item?: Item;
}

/** A datastore with one revision counter for all kinds, like etcd, that keeps its whole history. */
export class HistoryStore {
  revision = 1;
  changes: Change[] = [];
  readonly listeners: Set<() => void> = new Set();

  /** Writes a set whose label `version` is its revision. `id` is `NAME` or `NAMESPACE/NAME`. */
  write(id: string, addresses = 1): void {
    const { kind, namespace, name } = keyOf(id);
    const revision = String(++this.revision);
    const nets = Array.from({ length: addresses }, (_, i) => `10.${i >> 15}.${(i >> 7) & 255}.${(i & 127) * 2}/32`);
    const metadata = { name, ...(namespace && { namespace }), labels: { version: revision } };
    const item = toItem({ apiVersion: "projectcalico.org/v3", kind, metadata, spec: { nets } });
    this.#add({ revision: this.revision, kind, namespace, name, item: { ...(item as Item), revision } });
  }

  /** Writes a resource of any kind, and sets its resourceVersion. */
  put(resource: Resource): void {
    const revision = String(++this.revision);
    const metadata = { ...resource.metadata, resourceVersion: revision };
    const item = { ...must(toItem({ ...resource, metadata }), "an item"), revision };
    this.#add({ revision: this.revision, kind: item.kind, namespace: item.namespace, name: item.name, item });
  }

  delete(id: string): void {
    const key = keyOf(id);
    if (this.items(key.kind).some(({ namespace, name }) => namespace === key.namespace && name === key.name))
      this.#add({ revision: ++this.revision, ...key });
  }

  /** Goes back to a revision, as a restore without a revision bump does. */
  restore(revision: number): void {
    this.revision = revision;
    this.changes = this.changes.filter((change) => change.revision <= revision);
  }

  items(kind: DatastoreKind): Item[] {
    const last = new Map(this.changes.map((change) => [`${change.namespace}/${change.name}`, change]));
    return [...last.values()].flatMap((change) => (change.kind === kind && change.item) || []);
  }

  #add(change: Change): void {
    this.changes.push(change);
    for (const listener of this.listeners) listener();
  }
}

function keyOf(id: string): Pick<Change, "kind" | "namespace" | "name"> {
  const [name = "", namespace = ""] = id.split("/").toReversed();
  return { kind: namespace === "" ? "GlobalNetworkSet" : "NetworkSet", namespace, name };
}

/** One replica's view of a {@link HistoryStore}. Lists and probes are consistent reads. Watches send no bookmarks. */
export class LaggingDriver implements DatastoreDriver {
  readonly type = "kubernetes";
  /** The kinds of the lists so far. */
  readonly lists: DatastoreKind[] = [];
  readonly forbidden: Set<DatastoreKind> = new Set();
  /** Whether a watch can never be established. */
  refusesWatches = false;
  probes = 0;
  readonly #store: HistoryStore;
  /** The revision after which each lagging kind's watch delivers nothing. */
  readonly #limits = new Map<DatastoreKind, number>();
  readonly #watches = new Map<DatastoreKind, { wake(): void; fail(error: DatastoreError): void }>();

  constructor(store: HistoryStore) {
    this.#store = store;
  }

  /** Makes the watches of a kind stop at a revision. Infinity ends the lag. */
  lag(kind: SetKind, revision: number = this.#store.revision): void {
    this.#limits.set(kind, revision);
    this.#watches.get(kind)?.wake();
  }

  /** Ends a kind's watch as a lost connection. */
  disconnect(kind: SetKind, code: "DATASTORE_TIMEOUT" | "DATASTORE_CONNECTION_REFUSED"): void {
    this.#watches.get(kind)?.fail(new DatastoreError("The connection was lost", { code }));
  }

  async *list({ kind }: { readonly kind: DatastoreKind }): ReturnType<DatastoreDriver["list"]> {
    await this.#authorize(kind);
    this.lists.push(kind);
    yield { items: this.#store.items(kind), revision: String(this.#store.revision) };
  }

  async watch({ kind, revision, signal }: Parameters<DatastoreDriver["watch"]>[0]): Promise<WatchStream> {
    await this.#authorize(kind);
    if (this.refusesWatches)
      await new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason as Error)));
    let [sent, isClosed] = [Number(revision), false];
    let error: DatastoreError | undefined;
    let waiting = Promise.withResolvers<void>();
    const wake = (): void => waiting.resolve();
    const close = (): void => {
      isClosed = true;
      this.#store.listeners.delete(wake);
      wake();
    };
    this.#store.listeners.add(wake);
    this.#watches.set(kind, {
      wake,
      fail: (cause) => {
        error = cause;
        wake();
      },
    });
    signal.addEventListener("abort", close);
    const next = async (): Promise<WatchEvent[] | undefined> => {
      for (; !isClosed; await waiting.promise) {
        waiting = Promise.withResolvers();
        if (error !== undefined) return [{ type: "error", error }];
        const change = this.#store.changes.find((each) => each.kind === kind && each.revision > sent);
        if (change === undefined || change.revision > (this.#limits.get(kind) ?? Infinity)) continue;
        sent = change.revision;
        const { item } = change;
        return [item ? { type: "modified", item } : { type: "deleted", item: change, revision: String(sent) }];
      }
      return undefined;
    };
    return { next, close, wasDisconnected: () => error !== undefined };
  }

  async probe(kind: DatastoreKind): Promise<string> {
    await this.#authorize(kind);
    this.probes++;
    return String(this.#store.revision);
  }

  problems(): [] {
    return [];
  }

  async close(): Promise<void> {}

  async #authorize(kind: DatastoreKind): Promise<void> {
    await Promise.resolve();
    if (this.forbidden.has(kind)) throw new DatastoreError("Forbidden", { code: "DATASTORE_UNAUTHORIZED" });
  }
}
