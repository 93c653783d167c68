import pLimit from "p-limit";
import { abortable, type Clock, getOrInsert, messageOf } from "@bulrush/base";
import type { ConversionOptions, Problem } from "@bulrush/convert";
import { CALICO_CRD_V1, type DatastoreKind, isObject } from "@bulrush/model";
import { collectionPath, type KubeTransport, openTransport, openWatch, operationName } from "@bulrush/kube";
import { KubeClient } from "@bulrush/kube/client";
import { isDecimalRevision } from "@bulrush/proto";
import type { DatastoreDriver, Item, ListPage, ListRequest, WatchRequest, WatchStream } from "../../../api/driver.ts";
import { datastoreCodeOf } from "../../../api/errors.ts";
import type { DatastoreContext } from "../../../api/context.ts";
import { GroupFollower } from "../api-group/group-follower.ts";
import { unusedGroup } from "../api-group/unused-group.ts";
import { ApiDiscovery } from "../discovery.ts";
import { throwAsDatastoreError, toDatastoreError } from "../errors.ts";
import type { CalicoGroupVersion, KubernetesDatastoreConfig } from "../kubernetes-config.ts";
import { ALLOW_PROFILE } from "../../common/allow-profile.ts";
import { KubernetesWatch, type SourceWatch } from "./kubernetes-watch.ts";
import { ListReader } from "./list-reader.ts";
import { Pacer } from "../../common/pacer.ts";
import { PROXY_IDLE_TIMEOUT_MS } from "../../common/proxy-idle-timeout.ts";
import { PodReader } from "./pod-reader.ts";
import { readObject } from "./read-object.ts";
import { SkippedObjects } from "../../common/skipped-objects.ts";
import { acquirePermit } from "../../common/permit.ts";
import {
  collectionOf,
  isStoredInCalicoCrd,
  joinRevisions,
  type Selection,
  sourcesOf,
  splitRevisions,
} from "./source.ts";

const DEFAULT_WATCH_IDLE_MS = 90_000;

/**
 * The kinds that allocate the addresses of pods. Each of their objects makes address ownership decide the addresses
 * inside it again, so the first list of pods lets their lists go first.
 */
const ALLOCATING_KINDS: ReadonlySet<DatastoreKind> = new Set(["IPPool", "IPAMBlock"]);

/** An Accept header that requests only object metadata, which keeps probe responses small. */
const METADATA_ONLY = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1, application/json";

/**
 * Lists and watches Calico CRDs and native resources on a Kubernetes API server, without caching.
 *
 * A kind may derive from several resource types (Profile from Namespaces and ServiceAccounts), in which case its
 * revision has one part per type. Full lists run one at a time to limit the load at startup. A watch that is idle for
 * too long is closed, because its connection may be half-open.
 */
export class KubernetesDriver implements DatastoreDriver {
  readonly type = "kubernetes";
  readonly usePodCIDR: boolean;
  readonly #transport: KubeTransport;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #conversion: ConversionOptions;
  readonly #watchIdleMs: number;
  readonly #discovery: ApiDiscovery;
  readonly #groups: GroupFollower;
  readonly #reader: ListReader;
  readonly #listLimit = pLimit(1);
  /** Idle kinds are probed at the same time. Taking turns lets them reuse connections instead of opening one each. */
  readonly #probeLimit = pLimit(2);
  /** The end of the latest list of each of the {@link ALLOCATING_KINDS}. Undefined once pods have been requested. */
  #allocationLists: Map<DatastoreKind, Promise<void>> | undefined = new Map();
  readonly #pacers = new Map<DatastoreKind, Pacer>();
  readonly #skipped: SkippedObjects;
  readonly #opaqueRevisions = new Map<DatastoreKind, Problem>();
  readonly #onProblems: () => void;
  /** The reader that the last list or watch of all pods left, for a watch that continues at its revision. */
  #pods: PodReader | undefined;

  private constructor(transport: KubeTransport, config: KubernetesDatastoreConfig, context: DatastoreContext) {
    this.usePodCIDR = config.usePodCIDR ?? false;
    this.#transport = transport;
    this.#clock = context.clock;
    this.#random = context.random ?? Math.random;
    this.#conversion = config;
    this.#watchIdleMs = config.watchIdleTimeoutMs ?? DEFAULT_WATCH_IDLE_MS;
    this.#discovery = new ApiDiscovery(new KubeClient(transport), context.clock);
    this.#onProblems = () => context.onProblems?.(this.problems());
    this.#groups = new GroupFollower({
      ...context,
      transport,
      configured: config.apiGroup,
      onProblems: context.onProblems && this.#onProblems,
    });
    this.#reader = new ListReader(transport, this.#discovery);
    this.#skipped = new SkippedObjects(this.#onProblems);
  }

  /** Loads credentials without contacting the server. Throws DATASTORE_BAD_CONFIG if the configuration is invalid. */
  static async open(config: KubernetesDatastoreConfig, context: DatastoreContext): Promise<KubernetesDriver> {
    const transport = await openTransport(config, context.clock).catch(throwAsDatastoreError);
    return new KubernetesDriver(transport, config, context);
  }

  async *list(request: ListRequest): AsyncIterable<ListPage> {
    const { kind, name, signal } = request;
    const pacer = this.#pacerOf(kind);
    await pacer.wait(signal);
    const ended = Promise.withResolvers<void>();
    if (ALLOCATING_KINDS.has(kind)) this.#allocationLists?.set(kind, ended.promise);
    let group: CalicoGroupVersion | undefined;
    try {
      group = await this.#groupOf(kind, signal);
      if (group !== undefined) this.#groups.onListStarted(request, group);
      const selections = await this.#selectionsOf(request, group);
      if (kind === "WorkloadEndpoint") await this.#awaitAllocations(signal);
      using _permit = name === undefined ? await acquirePermit(this.#listLimit, signal) : undefined;
      yield* this.#pages(request, selections);
      pacer.succeeded();
    } catch (error) {
      if (signal.aborted) throw error;
      pacer.failed(error);
      // A missing Calico CRD is reported as an empty list so that it is polled, because it may be installed at any
      // time.
      if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND" || !isStoredInCalicoCrd(kind)) throw error;
      yield { items: [], revision: "", missing: messageOf(error) };
    } finally {
      ended.resolve();
    }
    if (group !== undefined) this.#groups.onListed(request, group);
  }

  async watch(request: WatchRequest): Promise<WatchStream> {
    const { kind, revision, signal, name } = request;
    const pacer = this.#pacerOf(kind);
    await pacer.wait(signal);
    const watches: SourceWatch[] = [];
    const controller = new AbortController();
    // The server sends no bookmark until a kind's revision advances, so it must end a quiet watch before that looks like
    // a half-open connection, to this driver or to a proxy. The jitter keeps the watches of different kinds from ending together.
    const limitMs = Math.min(this.#watchIdleMs, PROXY_IDLE_TIMEOUT_MS);
    const timeoutSeconds = Math.max(1, Math.floor((limitMs / 1000) * (0.8 + 0.1 * this.#random())));
    const dueMs = this.#clock.monotonicMs() + timeoutSeconds * 1000;
    try {
      const group = await this.#groupOf(kind, signal);
      if (group !== undefined) this.#groups.checkWatch(request, group);
      const selections = await this.#selectionsOf(request, group);
      const parts = splitRevisions(revision);
      for (const [i, selection] of selections.entries()) {
        const part = parts[i] ?? "";
        const events = await openWatch(this.#transport, collectionOf(selection), {
          revision: part,
          timeoutSeconds,
          idleMs: this.#watchIdleMs,
          signal: AbortSignal.any([signal, controller.signal]),
        });
        watches.push({ selection, events, revision: part });
      }
      pacer.succeeded();
    } catch (cause) {
      controller.abort();
      const error = toDatastoreError(cause);
      if (!signal.aborted) pacer.failed(error);
      throw error;
    }
    let pods: PodReader | undefined;
    if (kind === "WorkloadEndpoint" && name === undefined) {
      pods = this.#pods?.revision === revision ? this.#pods : new PodReader(this.#conversion);
      this.#pods = undefined;
    }
    const stream = new KubernetesWatch({
      pods,
      onClosed: () => (this.#pods = pods ?? this.#pods),
      watches,
      controller,
      conversion: this.#conversion,
      skipped: this.#skipped,
      name,
      isDue: () => this.#clock.monotonicMs() >= dueMs,
    });
    this.#groups.onWatching(request, stream);
    return stream;
  }

  async probe(kind: DatastoreKind, signal: AbortSignal): Promise<string> {
    const revisions: string[] = [];
    const group = await this.#groupOf(kind, signal);
    for (const { source } of await this.#selectionsOf({ kind, signal }, group)) {
      const request = {
        op: operationName("Probe", source),
        path: collectionPath(source),
        query: { limit: "1" },
        headers: { accept: METADATA_ONLY },
        skipRateLimit: true,
        signal,
      };
      using _permit = await acquirePermit(this.#probeLimit, signal);
      const list = await this.#transport.fetch(request).catch(throwAsDatastoreError);
      const revision = isObject(list) && isObject(list["metadata"]) ? list["metadata"]["resourceVersion"] : "";
      revisions.push(typeof revision === "string" ? revision : "");
    }
    return joinRevisions(revisions);
  }

  problems(): readonly Problem[] {
    return [...this.#skipped.list(), ...this.#groups.problems, ...this.#opaqueRevisions.values()];
  }

  async ignoresApiGroup(apiVersion: string, signal: AbortSignal): Promise<boolean> {
    if (apiVersion === this.#groups.group) return false;
    return unusedGroup(await this.#groups.refresh(signal)) === apiVersion;
  }

  close(): Promise<void> {
    this.#discovery.close();
    this.#groups.close();
    this.#transport.close();
    return Promise.resolve();
  }

  async #awaitAllocations(signal: AbortSignal): Promise<void> {
    const lists = [...(this.#allocationLists?.values() ?? [])];
    this.#allocationLists = undefined;
    await abortable(Promise.all(lists), signal);
  }

  /** Returns undefined for a kind that is not stored in a Calico CRD. */
  async #groupOf(kind: DatastoreKind, signal: AbortSignal): Promise<CalicoGroupVersion | undefined> {
    return isStoredInCalicoCrd(kind) ? this.#groups.groupOf(kind, signal) : undefined;
  }

  #selectionsOf({ kind, name, signal }: ListRequest, group: CalicoGroupVersion = CALICO_CRD_V1): Promise<Selection[]> {
    return Promise.all(
      sourcesOf(kind, group).map(async (source) => {
        const { apiVersions, plural } = source;
        const apiVersion = apiVersions && (await this.#discovery.servedVersion(apiVersions, plural, signal));
        return { source: { ...source, apiVersion: apiVersion ?? source.apiVersion }, ...(name && { name }) };
      }),
    );
  }

  async *#pages(request: ListRequest, selections: readonly Selection[]): AsyncGenerator<ListPage, void, undefined> {
    const { kind, name, signal } = request;
    const revisions: string[] = [];
    const pods = kind === "WorkloadEndpoint" && name === undefined ? new PodReader(this.#conversion) : undefined;
    for (const [i, selection] of selections.entries()) {
      const { source } = selection;
      this.#skipped.startList(source.plural);
      for await (const { objects, revision } of this.#reader.read(selection, signal)) {
        revisions[i] = revision;
        const items: Item[] = [];
        for (const object of objects) {
          const result = pods?.read(object, source) ?? readObject(object, source, this.#conversion);
          if (result.type === "malformed") this.#skipped.add(source.plural, source.kind, result.message);
          else if (result.type === "item" && (name === undefined || result.item.name === name)) items.push(result.item);
        }
        yield { items, revision: "", part: i };
      }
    }
    this.#checkRevisions(kind, revisions);
    const revision = joinRevisions(revisions);
    if (pods !== undefined) this.#pods = Object.assign(pods, { revision });
    yield { items: kind === "Profile" && name === undefined ? [ALLOW_PROFILE] : [], revision };
  }

  /** Reports a kind whose list has a resourceVersion that cannot be compared, until it has one that can. */
  #checkRevisions(kind: DatastoreKind, revisions: readonly string[]): void {
    const opaque = revisions.find((revision) => revision !== "" && !isDecimalRevision(revision));
    if (opaque === undefined) {
      if (this.#opaqueRevisions.delete(kind)) this.#onProblems();
    } else if (!this.#opaqueRevisions.has(kind)) {
      const message =
        `The API server's resourceVersion ${JSON.stringify(opaque.slice(0, 60))} is not a decimal number. Updates are ` +
        "delivered, but an agent that changes replicas can briefly receive older ones";
      this.#opaqueRevisions.set(kind, { severity: "warning", kind, message });
      this.#onProblems();
    }
  }

  #pacerOf(kind: DatastoreKind): Pacer {
    return getOrInsert(this.#pacers, kind, () => new Pacer(this.#clock, this.#random));
  }
}
