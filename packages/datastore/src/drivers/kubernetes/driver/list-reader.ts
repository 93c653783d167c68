import { hasCode } from "@bulrush/base";
import {
  type Collection,
  collectionPath,
  KubeError,
  type KubeTransport,
  listPages,
  type ObjectPage,
  openWatch,
  operationName,
} from "@bulrush/kube";
import { DatastoreError } from "../../../api/errors.ts";
import type { DatastoreLogger } from "../../../api/logger.ts";
import type { Discovery } from "../discovery.ts";
import { notServed, toDatastoreError } from "../errors.ts";
import { collectionOf, type Selection } from "./source.ts";

const STREAM_OPTIONS = { sendInitialEvents: true, idleMs: 30_000, timeoutSeconds: 600 };
/**
 * Minimum objects per page of a streamed list. Network chunks hold few objects, and each page has a fixed processing
 * cost.
 */
const MIN_STREAMED_PAGE_SIZE = 50;
/**
 * Size in bytes at which a page of a streamed list is returned, even if it has fewer than MIN_STREAMED_PAGE_SIZE
 * objects.
 */
const STREAMED_PAGE_BYTES = 1024 * 1024;
/** The page size used after a continue token expires, so that the retry finishes in fewer requests. */
const LARGE_PAGE_SIZE = 5000;

interface ListReaderOptions {
  readonly transport: KubeTransport;
  readonly discovery: Discovery;
  readonly logger: DatastoreLogger | undefined;
  readonly mayStream: boolean;
}

/**
 * Lists a collection as a stream (`sendInitialEvents`), which is cheapest for the server, or else in pages. A list that
 * fails after its first page fails as a whole, because the objects already returned may be stale.
 */
export class ListReader {
  readonly #options: ListReaderOptions;
  /**
   * Why the last list request for each API path failed. The reason determines how the request is retried. A successful
   * list removes the entry.
   */
  readonly #lastFailure = new Map<string, "not-served" | "stream-failed" | "expired">();
  #mayStream: boolean;

  constructor(options: ListReaderOptions) {
    this.#options = options;
    this.#mayStream = options.mayStream;
  }

  /**
   * Lists a collection in pages. Throws DATASTORE_NOT_FOUND only if discovery does not list the resource type either.
   */
  async *read(selection: Selection, revision: string, signal: AbortSignal): AsyncGenerator<ObjectPage> {
    const { discovery } = this.#options;
    const collection = collectionOf(selection);
    const path = collectionPath(collection);
    if (this.#lastFailure.get(path) === "not-served" && (await discovery.serves(collection, signal)) === false)
      throw notServed(collection);
    let hasPages = false;
    try {
      for await (const page of this.#pages(collection, revision, signal)) {
        hasPages = true;
        yield page;
      }
      this.#lastFailure.delete(path);
    } catch (cause) {
      if (hasPages && hasCode(cause, "KUBE_EXPIRED")) this.#lastFailure.set(path, "expired");
      if (!hasCode(cause, "KUBE_NOT_FOUND")) throw toDatastoreError(cause);
      // Confirm a 404 through API discovery, because treating a kind as absent deletes all of its objects downstream.
      if (hasPages || (await discovery.serves(collection, signal))) {
        const message = `${operationName("List", collection)}: 404 Not Found, although discovery lists the resource`;
        throw new DatastoreError(message, { code: "DATASTORE_FAILED", cause });
      }
      this.#lastFailure.set(path, "not-served");
      if (selection.source.isCalico) discovery.resetGroup();
      throw notServed(collection);
    }
  }

  async *#pages(collection: Collection, revision: string, signal: AbortSignal): AsyncGenerator<ObjectPage> {
    const { transport, discovery, logger } = this.#options;
    const path = collectionPath(collection);
    const lastFailure = this.#lastFailure.get(path);
    if (this.#mayStream && lastFailure !== "stream-failed" && (await discovery.supportsStreamingLists(signal))) {
      const failure = yield* streamPages(transport, collection, revision, signal);
      if (failure === undefined) return;
      logger?.info("Streaming list failed; falling back to a paginated list", { reason: failure.reason });
      if (failure.isUnsupported) this.#mayStream = false;
      this.#lastFailure.set(path, "stream-failed");
      if (failure.hasPages) throw new DatastoreError(failure.reason, { code: "DATASTORE_FAILED" });
    }
    const pageSize = lastFailure === "expired" ? LARGE_PAGE_SIZE : undefined;
    yield* listPages(transport, collection, { revision, signal, pageSize });
  }
}

/** A streaming list failure that a paginated list may avoid. */
interface StreamFailure {
  readonly reason: string;
  readonly isUnsupported: boolean;
  readonly hasPages: boolean;
}

async function* streamPages(
  transport: KubeTransport,
  collection: Collection,
  revision: string,
  signal: AbortSignal,
): AsyncGenerator<ObjectPage, StreamFailure | undefined> {
  const op = operationName("List", collection);
  let objects: unknown[] = [];
  let bytes = 0;
  let hasPages = false;
  try {
    for await (const events of await openWatch(transport, collection, { ...STREAM_OPTIONS, revision, signal })) {
      for (const event of events) {
        if (event.type === "error") {
          // An API server whose etcd is too old accepts a streaming list request and then reports an internal error.
          if (event.error.code !== "KUBE_FAILED") throw event.error;
          return { reason: event.error.message, isUnsupported: true, hasPages };
        }
        if (event.type === "deleted")
          return { reason: `${op}: an object was deleted during the list`, isUnsupported: false, hasPages };
        if (event.type !== "bookmark") {
          objects.push(event.object);
          bytes += event.bytes;
        } else if (event.endsInitialEvents) {
          yield { objects, revision: event.revision };
          return undefined;
        }
      }
      if (objects.length < MIN_STREAMED_PAGE_SIZE && bytes < STREAMED_PAGE_BYTES) continue;
      yield { objects, revision: "" };
      objects = [];
      bytes = 0;
      hasPages = true;
    }
  } catch (error) {
    if (!(error instanceof KubeError && error.code === "KUBE_INVALID")) throw error;
    return { reason: error.message, isUnsupported: true, hasPages };
  }
  signal.throwIfAborted();
  return { reason: `${op}: the stream ended before the end of the list`, isUnsupported: false, hasPages };
}
