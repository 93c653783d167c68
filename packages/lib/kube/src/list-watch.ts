import { setImmediate } from "node:timers/promises";
import { type Clock, hasCode, messageOf } from "@bulrush/base";
import { fieldsOf, isObject } from "@bulrush/model";
import { type ResponseCodec, PROTOBUF_MEDIA_TYPE } from "./encoding/codec.ts";
import { EncodedPod } from "./encoding/encoded-pod.ts";
import { decodeResponse, KubeError, statusError } from "./errors.ts";
import { readAhead } from "./read-ahead.ts";
import { type KubeRequest, type KubeTransport, MAX_RETRIES } from "./transport.ts";

/** The objects of one resource type, or a subset of them. */
export interface Collection {
  readonly apiVersion: string;
  readonly plural: string;
  /** Namespace to list or watch. Absent or empty for all namespaces or a cluster-scoped type. */
  readonly namespace?: string;
  readonly name?: string;
  readonly labelSelector?: string;
  /** Allows objects to lack the fields that network policy does not need. A Pod may then be an {@link EncodedPod}. */
  readonly allowPartial?: boolean;
  /** Requests only the `metadata` of each object. */
  readonly isMetadataOnly?: boolean;
}

export interface ObjectPage {
  readonly objects: readonly unknown[];
  /** The list's resourceVersion if this is the last page, otherwise "". */
  readonly revision: string;
}

/** A watch event as it was received. */
export interface Frame {
  /** A view of the watch's buffer. Copy it to retain it. */
  readonly bytes: Buffer;
  /** Decodes the event's object again, from `bytes` or a copy. */
  readonly decode: (bytes: Buffer) => unknown;
}

/** A watch event about an object. */
export interface ObjectEvent {
  readonly type: "added" | "modified" | "deleted";
  readonly object: unknown;
  readonly frame: Frame;
}

/** A meta/v1 `WatchEvent`. The caller must restart the watch after an error event. */
export type KubeEvent =
  | ObjectEvent
  | { readonly type: "bookmark"; readonly revision: string }
  | { readonly type: "error"; readonly error: KubeError };

/** The reason a watch ended: the server closed it, it failed or was aborted, or it reached the idle timeout. */
export type WatchEnd = "completed" | "interrupted" | "idle";

/** Yields non-empty batches of events in order. Never throws. Abort the request's signal to close it. */
export type Watch = AsyncGenerator<readonly KubeEvent[], WatchEnd>;

interface ListOptions {
  /** Maximum number of objects per request. Defaults to 10,000. */
  readonly pageSize?: number;
  /**
   * Reads a collection of more than one page from the API server's cache, in a single response. The list fails if that
   * response outlasts the server's request timeout, so the caller must be able to retry without this option.
   */
  readonly preferCache?: boolean;
  readonly signal: AbortSignal;
}

interface WatchOptions {
  readonly revision: string;
  /** Time in seconds after which the API server ends the watch. Defaults to 300. */
  readonly timeoutSeconds?: number;
  /**
   * Idle timeout. A watch that receives no data for this long is treated as a half-open connection. Defaults to 330 s,
   * because the server has ended the watch by then.
   */
  readonly idleMs?: number;
  readonly signal: AbortSignal;
}

/** Maximum size of a watch event or an object in a streamed list, well above the API server's 3 MiB request limit. */
const MAX_EVENT_BYTES = 32 * 1024 * 1024;
/** Maximum size of a response in a paginated list. A larger one is requested again with fewer objects, down to one. */
const MAX_PAGE_BYTES = 8 * 1024 * 1024;
/** The same for pods in protobuf, which are decoded a page at a time, whereas JSON is parsed at once. */
const MAX_PROTOBUF_PAGE_BYTES = 20 * 1024 * 1024;
/** The share of the maximum that a request aims for. The rest is room for objects that are larger than those before them. */
const TARGET_SHARE = 5 / 8;
/** The number of objects in the first request, when their size is unknown. */
const FIRST_LIMIT = 500;
/** The number of objects that a caller gets between two turns of the event loop. */
const PAGE_OBJECTS = 100;
/** The encoded size at which a page of a streamed list ends early. */
const STREAMED_PAGE_BYTES = 1024 * 1024;
/** A watch that ends sooner is not resumed, so that a server that closes every watch causes no busy loop. */
const MIN_RESUMED_WATCH_MS = 1000;

/** Returns `/apis/GROUP/VERSION[/namespaces/NAMESPACE]/PLURAL`. */
export function collectionPath({ apiVersion, plural, namespace }: Collection): string {
  const root = apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
  return `${root}${namespace ? `/namespaces/${encodeURIComponent(namespace)}` : ""}/${plural}`;
}

/** Describes an operation for messages: "List pods", "Get pods shop/web". */
export function operationName(verb: string, { plural, namespace, name }: Collection): string {
  return `${verb} ${plural} ${[namespace, name].filter(Boolean).join("/")}`.trimEnd();
}

/**
 * Lists the latest state of a collection. Requests are sized by bytes, because the API server visits all remaining
 * objects for each one. The next response is fetched while the caller reads the current one, so two are in memory.
 *
 * @throws KubeError; KUBE_EXPIRED if the list's revision is compacted between two requests.
 */
export async function* listPages(
  transport: KubeTransport,
  collection: Collection,
  options: ListOptions,
): AsyncGenerator<ObjectPage> {
  const { pageSize = 10_000 } = options;
  const abandoned = new AbortController();
  const signal = AbortSignal.any([options.signal, abandoned.signal]);
  let next: Promise<ListResponse> | undefined;
  next = fetchList(transport, collection, "", Math.min(FIRST_LIMIT, pageSize), signal);
  try {
    const first = await next;
    if (options.preferCache && first.token !== "") {
      const cached = await openCachedList(transport, collection, first.revision, signal);
      if (cached !== undefined) return yield* cached;
    }
    while (next !== undefined) {
      const { items, decode, token, revision, nextLimit }: ListResponse = await next;
      next = token ? fetchList(transport, collection, token, Math.min(nextLimit, pageSize), signal) : undefined;
      // A failure is thrown when the response is needed.
      next?.catch(() => {});
      do {
        const objects = decode(items.splice(0, PAGE_OBJECTS));
        yield { objects, revision: token || items.length > 0 ? "" : revision };
        if (items.length > 0) await setImmediate();
      } while (items.length > 0);
    }
  } finally {
    if (next !== undefined) abandoned.abort();
  }
}

/**
 * Requests a whole collection from the API server's cache. Before Kubernetes 1.34, etcd serves every page after the
 * first, so the request has no limit. `revision` must come from a consistent read, which makes this list one too
 * (https://kubernetes.io/docs/reference/using-api/api-concepts/#semantics-for-get-and-list).
 *
 * @returns Undefined if the server refuses. Its cache may be starting or, in Kubernetes 1.30, may not have learned that
 * a quiet type has reached the revision.
 */
async function openCachedList(
  transport: KubeTransport,
  collection: Collection,
  revision: string,
  signal: AbortSignal,
): Promise<AsyncGenerator<ObjectPage> | undefined> {
  const query = { resourceVersion: revision, resourceVersionMatch: "NotOlderThan" };
  const request = collectionRequest("List", collection, query);
  const headers = { ...request.headers, "accept-encoding": "gzip" };
  try {
    const { body, isCompressed, codec } = await transport.open({ ...request, headers, signal, skipRateLimit: true });
    return readStreamedList(request.op, readAhead(body, isCompressed), codec, signal);
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

async function* readStreamedList(
  op: string,
  chunks: AsyncIterable<Buffer>,
  codec: ResponseCodec,
  signal: AbortSignal,
): AsyncGenerator<ObjectPage> {
  // The caller can then tell a response that broke off from a server that is down.
  yield { objects: [], revision: "" };
  const items = codec.splitList(chunks, MAX_EVENT_BYTES);
  let objects: unknown[] = [];
  let bytes = 0;
  try {
    let item = await items.next();
    for (; !item.done; item = await items.next()) {
      objects.push(codec.decodeSplitItem(item.value));
      bytes += item.value.length;
      if (objects.length < PAGE_OBJECTS && bytes < STREAMED_PAGE_BYTES) continue;
      yield { objects, revision: "" };
      objects = [];
      bytes = 0;
      await setImmediate();
      signal.throwIfAborted();
    }
    const metadata = fieldsOf(item.value);
    const revision = textOf(metadata["resourceVersion"]);
    if (revision === "" || metadata["continue"]) throw new Error("the list is incomplete");
    yield { objects, revision };
  } catch (cause) {
    signal.throwIfAborted();
    if (cause instanceof KubeError) throw cause;
    throw new KubeError("KUBE_MALFORMED", op, `invalid response: ${messageOf(cause)}`, { cause });
  }
}

interface ListResponse {
  readonly items: unknown[];
  /** Turns some of `items` into objects. Throws KUBE_MALFORMED. */
  readonly decode: (items: readonly unknown[]) => unknown[];
  /** The continue token, or "" in the last response. */
  readonly token: string;
  readonly revision: string;
  /** The number of objects to request next. */
  readonly nextLimit: number;
}

/** Requests up to `limit` objects, and fewer if that response is too large. */
async function fetchList(
  transport: KubeTransport,
  collection: Collection,
  token: string,
  limit: number,
  signal: AbortSignal,
): Promise<ListResponse> {
  const request = collectionRequest("List", collection, { limit: String(limit), continue: token || undefined });
  try {
    const pageBytes = usesProtobuf(collection) ? MAX_PROTOBUF_PAGE_BYTES : MAX_PAGE_BYTES;
    const maxBytes = limit === 1 ? undefined : pageBytes;
    // Starting again at the first page would add to the load of a server that is shedding it.
    const continuation = token === "" ? {} : { skipRateLimit: true, maxRetries: MAX_RETRIES };
    const response = await transport.fetchBounded({ ...request, signal, ...continuation }, maxBytes);
    const { bytes, codec, value } = response;
    const { metadata, items } = fieldsOf(value);
    if (!isObject(metadata) || !(items === null || Array.isArray(items)))
      throw new KubeError("KUBE_MALFORMED", request.op, "the response is not a list");
    return {
      items: items ?? [],
      decode: (some) => decodeResponse(request.op, () => some.map(codec.decodeItem)),
      token: textOf(metadata["continue"]),
      revision: textOf(metadata["resourceVersion"]),
      // Growing gradually keeps a run of large objects from making every other response too large.
      nextLimit: Math.ceil(limit * Math.min(2, (TARGET_SHARE * pageBytes) / bytes)),
    };
  } catch (error) {
    if (!hasCode(error, "KUBE_RESPONSE_TOO_LARGE") || limit === 1) throw error;
    return fetchList(transport, collection, token, Math.ceil(limit / 4), signal);
  }
}

/** Lists a whole collection, keeping only what `read` returns for each object. Throws like {@link listPages}. */
export async function listAll<T>(
  transport: KubeTransport,
  collection: Collection,
  signal: AbortSignal,
  read: (object: unknown) => T,
): Promise<{ readonly items: T[]; readonly revision: string }> {
  const list = { items: [] as T[], revision: "" };
  for await (const { objects, revision } of listPages(transport, collection, { signal })) {
    for (const object of objects) list.items.push(read(object));
    list.revision = revision;
  }
  return list;
}

/** Resolves once the server has accepted the watch. @throws KubeError. */
export async function openWatch(
  transport: KubeTransport,
  collection: Collection,
  options: WatchOptions,
): Promise<Watch> {
  const { revision, timeoutSeconds = 300, idleMs = 330_000, signal } = options;
  const request = collectionRequest("Watch", collection, {
    watch: "true",
    allowWatchBookmarks: "true",
    timeoutSeconds: String(timeoutSeconds),
    resourceVersion: revision,
  });
  const { body, codec } = await transport.open({ ...request, signal, timeoutMs: idleMs });
  return readEvents(request.op, body, codec);
}

/**
 * Yields the changes after `options.revision`, and resumes a watch that ends or breaks, as behind a proxy with an idle
 * timeout. It ends when the caller must list again: the revision has expired, or a watch hung or was closed at once. It does
 * not notice a restore of the datastore during which the API server seemed to stay up.
 *
 * @throws KubeError if a watch cannot be opened or reports an error.
 */
export async function* followChanges(
  transport: KubeTransport,
  collection: Collection,
  options: Pick<WatchOptions, "revision" | "signal"> & { readonly clock: Clock; readonly onOpen?: () => void },
): AsyncGenerator<readonly ObjectEvent[], void> {
  const { clock, signal } = options;
  let { revision } = options;
  try {
    for (let canResume = true; canResume && !signal.aborted; ) {
      const watch = await openWatch(transport, collection, { revision, signal });
      const openedAtMs = clock.monotonicMs();
      options.onOpen?.();
      let batch = await watch.next();
      try {
        for (; !batch.done; batch = await watch.next()) {
          const changes: ObjectEvent[] = [];
          for (const event of batch.value) {
            if (event.type === "error") throw event.error;
            if (event.type !== "bookmark") changes.push(event);
            revision = event.type === "bookmark" ? event.revision : resourceVersionOf(event.object) || revision;
          }
          yield changes;
        }
      } finally {
        await watch.return("interrupted");
      }
      canResume = batch.value !== "idle" && clock.monotonicMs() - openedAtMs >= MIN_RESUMED_WATCH_MS;
    }
  } catch (error) {
    if (!hasCode(error, "KUBE_EXPIRED")) throw error;
  }
}

function resourceVersionOf(object: unknown): string {
  if (object instanceof EncodedPod) return object.revision;
  return textOf(fieldsOf(fieldsOf(object)["metadata"])["resourceVersion"]);
}

function usesProtobuf({ apiVersion, plural, allowPartial }: Collection): boolean {
  return allowPartial === true && apiVersion === "v1" && plural === "pods";
}

function collectionRequest(verb: string, collection: Collection, query: KubeRequest["query"]): KubeRequest {
  const { name, labelSelector, isMetadataOnly } = collection;
  const useProtobuf = usesProtobuf(collection);
  const metadata = `application/json;as=PartialObjectMetadata${verb === "List" ? "List" : ""};g=meta.k8s.io;v=v1`;
  const preferred = useProtobuf ? PROTOBUF_MEDIA_TYPE : metadata;
  return {
    op: operationName(verb, collection),
    path: collectionPath(collection),
    query: { fieldSelector: name === undefined ? undefined : `metadata.name=${name}`, labelSelector, ...query },
    headers: useProtobuf || isMetadataOnly ? { accept: `${preferred}, application/json` } : {},
  };
}

async function* readEvents(op: string, body: AsyncIterable<Buffer>, codec: ResponseCodec): Watch {
  const decode = (bytes: Buffer): unknown => fieldsOf(codec.decodeFrame(bytes))["object"];
  let pending: Buffer = Buffer.alloc(0);
  // Free capacity in the buffer behind `pending`. The buffer doubles when full, so that a large watch event is not
  // copied again for every received chunk.
  let spare = 0;
  try {
    for await (const chunk of body) {
      const total = pending.length + chunk.length;
      if (pending.length === 0) {
        pending = chunk;
        spare = 0;
      } else if (chunk.length > spare) {
        spare = pending.length;
        pending = Buffer.concat([pending, chunk], total + spare).subarray(0, total);
      } else {
        pending = Buffer.from(pending.buffer, pending.byteOffset, total);
        spare -= chunk.copy(pending, total - chunk.length);
      }
      const events: KubeEvent[] = [];
      try {
        for (let length = codec.frameLength(pending); length > 0; length = codec.frameLength(pending)) {
          const bytes = pending.subarray(0, length);
          events.push(toEvent(op, codec.decodeFrame(bytes), { bytes, decode }));
          pending = pending.subarray(length);
        }
        if (pending.length > MAX_EVENT_BYTES) throw new Error(`larger than ${MAX_EVENT_BYTES} bytes`);
      } catch (cause) {
        const error = new KubeError("KUBE_MALFORMED", op, `invalid event: ${messageOf(cause)}`, { cause });
        yield [...events, { type: "error", error }];
        return "interrupted";
      }
      if (events.length > 0) yield events;
    }
    return "completed";
  } catch (error) {
    return hasCode(error, "KUBE_TIMEOUT") ? "idle" : "interrupted";
  }
}

function toEvent(op: string, event: unknown, frame: Frame): KubeEvent {
  const { type, object } = fieldsOf(event);
  switch (type) {
    case "ADDED":
      return { type: "added", object, frame };
    case "MODIFIED":
      return { type: "modified", object, frame };
    case "DELETED":
      return { type: "deleted", object, frame };
    case "BOOKMARK": {
      const revision = resourceVersionOf(object);
      if (revision === "") throw new Error("bookmark without a resourceVersion");
      return { type: "bookmark", revision };
    }
    case "ERROR":
      return { type: "error", error: statusError(op, Number(fieldsOf(object)["code"] ?? 0), object) };
    default:
      throw new Error(`unknown type "${textOf(type).slice(0, 60)}"`);
  }
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}
