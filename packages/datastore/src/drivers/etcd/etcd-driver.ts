import pLimit from "p-limit";
import { type Clock, getOrInsert, must } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import type { DatastoreKind } from "@bulrush/model";
import {
  type DatastoreDriver,
  type EncodedItem,
  type Item,
  LazyItemEvent,
  type ListPage,
  type ListRequest,
  type WatchEvent,
  type WatchRequest,
  type WatchStream,
} from "../../api/driver.ts";
import { DatastoreError } from "../../api/errors.ts";
import { Pacer } from "../common/pacer.ts";
import { PROXY_IDLE_TIMEOUT_MS } from "../common/proxy-idle-timeout.ts";
import { SkippedObjects } from "../common/skipped-objects.ts";
import { acquirePermit } from "../common/permit.ts";
import { ALLOW_PROFILE } from "../common/allow-profile.ts";
import type { DatastoreContext } from "../../api/context.ts";
import { EtcdClient } from "./client/etcd-client.ts";
import { type Event, EVENT_DELETE, type EtcdKeyValue, type ResponseHeader } from "./client/messages.ts";
import { RANGE } from "./client/rpc.ts";
import { validateEtcdConfig, type EtcdDatastoreConfig } from "./etcd-config.ts";
import { EtcdWatch } from "./etcd-watch.ts";
import { type KeyRange, parseResourceKey, rangeOf } from "./key-layout.ts";
import { rangePages } from "./range-pages.ts";
import { readItem } from "./read-item.ts";
import { formatRevision, parseEtcdRevision, type ClusterRevision } from "./revision.ts";

/** The longest silence after which a watch sends a progress request. */
const MAX_WATCH_IDLE_MS = 0.8 * PROXY_IDLE_TIMEOUT_MS;
/** Time for a response that etcd owes a watch, after which the connection is closed as half-open. */
const DEFAULT_WATCH_RESPONSE_TIMEOUT_MS = 10_000;

/**
 * Lists and watches Calico's resources in etcd, without caching.
 *
 * A list reads all pages at one revision, the latest when the list starts. A watch uses one stream per kind, starts
 * after the list's revision and emits bookmarks while idle.
 */
export class EtcdDriver implements DatastoreDriver {
  readonly type = "etcdv3";
  readonly usePodCIDR: boolean;
  readonly #config: EtcdDatastoreConfig;
  readonly #client: EtcdClient;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #pacers = new Map<DatastoreKind, Pacer>();
  /** Serializes full lists to limit the load on etcd at startup. */
  readonly #listLimit = pLimit(1);
  readonly #skipped: SkippedObjects;

  /** Validates the configuration without connecting. Throws DATASTORE_BAD_CONFIG if it is invalid. */
  constructor(config: EtcdDatastoreConfig, context: DatastoreContext) {
    this.#config = validateEtcdConfig(config);
    this.usePodCIDR = config.usePodCIDR ?? false;
    this.#clock = context.clock;
    this.#random = context.random ?? Math.random;
    this.#client = new EtcdClient(config, context);
    this.#skipped = new SkippedObjects(() => context.onProblems?.(this.problems()));
  }

  async *list(request: ListRequest): AsyncIterable<ListPage> {
    const { kind, signal, name } = request;
    const { pageItems } = this.#config;
    const range = this.#rangeOf(request);
    const pacer = this.#pacerOf(kind);
    await pacer.wait(signal);
    using _permit = name === undefined ? await acquirePermit(this.#listLimit, signal) : undefined;
    this.#skipped.startList(kind);
    try {
      let revision = "";
      for await (const { entries, header } of rangePages(this.#client, range, { signal, pageItems })) {
        revision = formatRevision(header.revision, header);
        const items: Item[] = [];
        for (const entry of entries) {
          const item = this.#itemOf(kind, entry);
          if (item !== undefined && matchesRequest(item, request)) items.push(item);
        }
        yield { items, revision };
      }
      if (kind === "Profile" && name === undefined) yield { items: [ALLOW_PROFILE], revision };
      pacer.succeeded();
    } catch (error) {
      if (!signal.aborted) pacer.failed(error);
      throw error;
    }
  }

  async watch(request: WatchRequest): Promise<WatchStream> {
    const { kind, signal } = request;
    const range = this.#rangeOf(request);
    const pacer = this.#pacerOf(kind);
    await pacer.wait(signal);
    const idleMs = Math.min(this.#config.watchIdleMs ?? Infinity, MAX_WATCH_IDLE_MS);
    const { watchResponseTimeoutMs: responseTimeoutMs = DEFAULT_WATCH_RESPONSE_TIMEOUT_MS } = this.#config;
    const from = parseEtcdRevision(request.revision);
    try {
      const watch = await EtcdWatch.open({
        client: this.#client,
        clock: this.#clock,
        range,
        request,
        idleMs,
        responseTimeoutMs,
        from,
        read: (event, eventRevision) => this.#eventOf(event, eventRevision, request),
      });
      await this.#checkWatch(watch, from, range, signal);
      pacer.succeeded();
      return watch;
    } catch (error) {
      if (!signal.aborted) pacer.failed(error);
      throw error;
    }
  }

  /** Checks that the cluster is available with a linearizable read of at most one key. */
  async probe(kind: DatastoreKind, signal: AbortSignal): Promise<string | undefined> {
    const range = rangeOf(kind);
    const header = range && (await this.#fetchHeader(range, signal));
    return header && formatRevision(header.revision, header);
  }

  problems(): readonly Problem[] {
    return this.#skipped.list();
  }

  close(): Promise<void> {
    this.#client.close();
    return Promise.resolve();
  }

  /**
   * Rejects a watch from a future revision, which etcd would accept but leave idle. One member may lag, but if the
   * whole cluster is behind the revision, it was restored from an older backup.
   */
  async #checkWatch(watch: EtcdWatch, from: ClusterRevision, range: KeyRange, signal: AbortSignal): Promise<void> {
    if (watch.serverRevision >= from.revision) return;
    try {
      const current = (await this.#fetchHeader(range, signal))?.revision ?? 0n;
      if (current < from.revision)
        throw new DatastoreError(`etcd is at revision ${current} and has not reached ${from.revision}`, {
          code: "DATASTORE_REVISION_TOO_LARGE",
        });
    } catch (error) {
      watch.close();
      throw error;
    }
  }

  async #fetchHeader({ key, end }: KeyRange, signal: AbortSignal): Promise<ResponseHeader | undefined> {
    const range_end = end === undefined ? undefined : Buffer.from(end);
    const request = { key: Buffer.from(key), range_end, limit: 1, keys_only: true };
    return (await this.#client.call(RANGE, request, signal)).header;
  }

  #rangeOf({ kind, name }: ListRequest): KeyRange {
    const range = rangeOf(kind, name === undefined ? {} : { name });
    if (range !== undefined) return range;
    throw new DatastoreError(`The etcd datastore does not support ${kind}`, {
      code: "DATASTORE_NOT_FOUND",
      data: { kind },
    });
  }

  #itemOf(kind: DatastoreKind, entry: EtcdKeyValue): Item | undefined {
    const item = readItem(kind, entry);
    if (item === undefined) this.#skip(kind, entry);
    return item;
  }

  #skip(kind: DatastoreKind, { key }: EtcdKeyValue): void {
    this.#skipped.add(kind, kind, `Invalid etcd key for this kind: ${key.toString("utf8").slice(0, 300)}`);
  }

  #eventOf({ type, kv }: Event, revision: string, request: WatchRequest): WatchEvent | undefined {
    if (kv === undefined) return undefined;
    const { kind } = request;
    const path = kv.key.toString("utf8");
    const id = parseResourceKey(kind, path);
    if (id === undefined && type !== EVENT_DELETE) this.#skip(kind, kv);
    if (id === undefined || !matchesRequest(id, request)) return undefined;
    const key = { kind, ...id };
    if (type === EVENT_DELETE) return { type: "deleted", item: key, revision };
    const { key: _, value: bytes, ...revisions } = kv;
    const encoded = { key, bytes, read: this.#valueReader(kind, path, revisions) };
    return new LazyItemEvent(kv.create_revision === kv.mod_revision ? "added" : "modified", revision, encoded);
  }

  /** A separate method, because a closure in `#eventOf` would retain etcd's response. */
  #valueReader(kind: DatastoreKind, path: string, revisions: Omit<EtcdKeyValue, "key" | "value">): EncodedItem["read"] {
    return (value) =>
      must(this.#itemOf(kind, { ...revisions, key: Buffer.from(path), value }), "the item of a valid key");
  }

  #pacerOf(kind: DatastoreKind): Pacer {
    return getOrInsert(this.#pacers, kind, () => new Pacer(this.#clock, this.#random));
  }
}

function matchesRequest(id: Pick<Item, "name">, { name }: ListRequest): boolean {
  return name === undefined || id.name === name;
}
