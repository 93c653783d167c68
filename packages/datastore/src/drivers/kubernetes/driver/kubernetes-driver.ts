import { type Clock, messageOf } from "@bulrush/base";
import type { ConversionOptions, Problem } from "@bulrush/convert";
import { CALICO_CRD_V1, type DatastoreKind } from "@bulrush/model";
import {
  collectionPath,
  type KubeTransport,
  type ObjectPage,
  openTransport,
  openWatch,
  operationName,
  type WatchEnd,
} from "@bulrush/kube";
import { KubeClient } from "@bulrush/kube/client";
import type { DatastoreDriver, Item, ListPage, ListRequest, WatchRequest, WatchStream } from "../../../api/driver.ts";
import { datastoreCodeOf } from "../../../api/errors.ts";
import type { DatastoreLogger } from "../../../api/logger.ts";
import type { DatastoreContext } from "../../../api/context.ts";
import { Discovery } from "../discovery.ts";
import { throwAsDatastoreError, toDatastoreError } from "../errors.ts";
import type { KubernetesDatastoreConfig } from "../kubernetes-config.ts";
import { ALLOW_PROFILE } from "../../common/allow-profile.ts";
import { KubernetesWatch, type SourceWatch } from "./kubernetes-watch.ts";
import { ListReader } from "./list-reader.ts";
import { Pacer } from "../../common/pacer.ts";
import { readObject } from "./read-object.ts";
import { SkippedObjects } from "../../common/skipped-objects.ts";
import { Slots } from "../../common/slots.ts";
import { WatchLength } from "./watch-length.ts";
import {
  collectionOf,
  isCalicoKind,
  joinRevisions,
  splitRevision,
  type Selection,
  selectionsOf,
  type Source,
  sourcesOf,
} from "./source.ts";

const DEFAULT_WATCH_IDLE_MS = 90_000;

/** One object's metadata is the least that a list can be asked for. */
const METADATA_ONLY = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1, application/json";

/**
 * A Kubernetes API server as a datastore: Calico's CRDs and Kubernetes' own kinds, read with get, list and watch.
 *
 *     list:  wait for the pace ─> which group ─> is it there? ─> a slot ─> stream or pages ─> objects ─> items
 *     watch: wait for the pace ─> which group ─────────────────> one watch a source ─> objects ─> events
 *
 * A kind may be made from several lists (Profile: namespaces and service accounts); its revision then has a part of
 * each. Full lists run one at a time, so that a start does not ask for everything at once; a watch that is silent for
 * too long is ended, since its connection may be half open. Nothing is cached: an item is the reader's.
 */
export class KubernetesDriver implements DatastoreDriver {
  readonly type = "kubernetes";
  readonly usePodCIDR: boolean;
  readonly #transport: KubeTransport;
  readonly #clock: Clock;
  readonly #logger: DatastoreLogger | undefined;
  readonly #random: () => number;
  readonly #conversion: ConversionOptions;
  readonly #watchIdleMs: number;
  readonly #watchLength: WatchLength;
  readonly #discovery: Discovery;
  readonly #reader: ListReader;
  readonly #slots = new Slots(1);
  readonly #pacers = new Map<DatastoreKind, Pacer>();
  /** Kinds of which a list has begun to come: from then on "any recent state" may not be older. */
  readonly #listed = new Set<DatastoreKind>();
  readonly #skipped: SkippedObjects;

  private constructor(transport: KubeTransport, config: KubernetesDatastoreConfig, context: DatastoreContext) {
    const { interfacePrefix, listMode = "auto" } = config;
    this.usePodCIDR = config.usePodCIDR ?? false;
    this.#transport = transport;
    this.#clock = context.clock;
    this.#logger = context.logger;
    this.#random = context.random ?? Math.random;
    this.#conversion = { usePodCIDR: this.usePodCIDR, ...(interfacePrefix !== undefined && { interfacePrefix }) };
    this.#watchIdleMs = config.watchIdleTimeoutMs ?? DEFAULT_WATCH_IDLE_MS;
    this.#watchLength = new WatchLength(this.#watchIdleMs, this.#random);
    this.#discovery = new Discovery(new KubeClient(transport), context.clock, config.apiGroup);
    this.#reader = new ListReader({
      transport,
      discovery: this.#discovery,
      logger: context.logger,
      mayStream: listMode === "auto",
    });
    this.#skipped = new SkippedObjects(() => context.onProblems?.(this.problems()));
  }

  /** @throws DatastoreError DATASTORE_BAD_CONFIG. The server is asked for nothing yet. */
  static async open(config: KubernetesDatastoreConfig, context: DatastoreContext): Promise<KubernetesDriver> {
    const transport = await openTransport(config, context.clock).catch(throwAsDatastoreError);
    return new KubernetesDriver(transport, config, context);
  }

  async *list(request: ListRequest): AsyncIterable<ListPage> {
    const { kind, name, signal } = request;
    const pacer = this.#pacerOf(kind);
    await pacer.wait(signal);
    let release: (() => void) | undefined;
    try {
      const selections = selectionsOf(kind, await this.#sourcesOf(kind, signal), request);
      if (name === undefined) release = await this.#slots.acquire(signal);
      yield* this.#pages(request, selections);
      pacer.succeeded();
    } catch (error) {
      if (signal.aborted) throw error;
      pacer.failed(error);
      // Calico's CRDs may be installed at any time; other APIs come with the server.
      if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND" || !isCalicoKind(kind)) throw error;
      yield { items: [], revision: "", missing: messageOf(error) };
    } finally {
      release?.();
    }
  }

  async watch({ kind, revision, signal, name, namespace }: WatchRequest): Promise<WatchStream> {
    const pacer = this.#pacerOf(kind);
    await pacer.wait(signal);
    const watches: SourceWatch[] = [];
    const controller = new AbortController();
    try {
      const selections = selectionsOf(kind, await this.#sourcesOf(kind, signal), { name, namespace });
      const parts = splitRevision(revision, selections.length);
      for (const [i, selection] of selections.entries()) {
        const part = parts[i] ?? "";
        const events = await openWatch(this.#transport, collectionOf(selection), {
          revision: part,
          timeoutSeconds: this.#watchLength.secondsOf(collectionPath(selection.source)),
          idleMs: this.#watchIdleMs,
          signal: AbortSignal.any([signal, controller.signal]),
        });
        watches.push({ selection, events, revision: part, sawBookmark: false });
      }
      pacer.succeeded();
    } catch (cause) {
      controller.abort();
      const error = toDatastoreError(cause);
      if (!signal.aborted) pacer.failed(error);
      throw error;
    }
    return new KubernetesWatch({
      watches,
      controller,
      conversion: this.#conversion,
      skipped: this.#skipped,
      name,
      onEnd: (watch, end) => this.#watchEnded(watch, end),
    });
  }

  async probe(kind: DatastoreKind, signal: AbortSignal): Promise<void> {
    for (const source of await this.#sourcesOf(kind, signal)) {
      const request = {
        op: operationName("Probe", source),
        path: collectionPath(source),
        query: { limit: "1" },
        headers: { accept: METADATA_ONLY },
        skipRateLimit: true,
        signal,
      };
      await this.#transport.fetch(request).catch(throwAsDatastoreError);
    }
  }

  problems(): readonly Problem[] {
    return this.#skipped.list();
  }

  close(): Promise<void> {
    this.#discovery.close();
    this.#transport.close();
    return Promise.resolve();
  }

  async #sourcesOf(kind: DatastoreKind, signal: AbortSignal): Promise<readonly Source[]> {
    const group = isCalicoKind(kind) ? await this.#discovery.calicoGroup(signal) : CALICO_CRD_V1;
    return sourcesOf(kind, group);
  }

  async *#pages(request: ListRequest, selections: readonly Selection[]): AsyncGenerator<ListPage, void, undefined> {
    const { kind, name, signal } = request;
    const isFromStart = request.revision === "" || request.revision === "0";
    // Any recent state does for a first list. After that an older one would take back what was read already.
    const revision = !isFromStart ? request.revision : this.#listed.has(kind) ? "" : "0";
    const parts = splitRevision(revision, selections.length);
    const reached: string[] = [];
    for (const [i, selection] of selections.entries()) {
      this.#skipped.startList(selection.source.plural);
      let last = "";
      for await (const page of this.#reader.read(selection, parts[i] ?? "", signal)) {
        last = page.revision;
        const items = this.#itemsOf(page, selection);
        this.#listed.add(kind);
        yield { items: name === undefined ? items : items.filter((item) => item.name === name), revision: "" };
      }
      reached.push(last);
    }
    yield { items: kind === "Profile" && name === undefined ? [ALLOW_PROFILE] : [], revision: joinRevisions(reached) };
  }

  #itemsOf({ objects }: ObjectPage, { source }: Selection): Item[] {
    const items: Item[] = [];
    for (const object of objects) {
      const read = readObject(object, source, this.#conversion);
      if (read.type === "item") items.push(read.item);
      else if (read.type === "unreadable") this.#skipped.add(source.plural, source.kind, read.message);
    }
    return items;
  }

  #watchEnded({ selection, sawBookmark }: SourceWatch, end: WatchEnd): void {
    this.#watchLength.ended(collectionPath(selection.source), sawBookmark, end === "completed");
    if (end !== "idle") return;
    const watch = operationName("Watch", collectionOf(selection));
    this.#logger?.warn("A watch was silent and is replaced", { watch, idleMs: this.#watchIdleMs });
  }

  #pacerOf(kind: DatastoreKind): Pacer {
    let pacer = this.#pacers.get(kind);
    if (pacer === undefined) this.#pacers.set(kind, (pacer = new Pacer(this.#clock, this.#random)));
    return pacer;
  }
}
