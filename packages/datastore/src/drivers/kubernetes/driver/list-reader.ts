import { hasCode } from "@bulrush/base";
import { collectionPath, type KubeTransport, listPages, type ObjectPage, operationName } from "@bulrush/kube";
import { DatastoreError } from "../../../api/errors.ts";
import type { ApiDiscovery } from "../discovery.ts";
import { notServed, toDatastoreError } from "../errors.ts";
import { collectionOf, type Selection } from "./source.ts";

/**
 * Lists a collection in pages. A list that fails after its first page fails as a whole, because the objects already
 * returned may be stale.
 *
 * A large collection comes from the API server's cache in one response. The server cuts off a response that a slow
 * reader has not taken within its request timeout, so a list that failed is repeated with one request per page.
 *
 * Streaming lists (WatchList) are not used, because the API server does not compress them.
 */
export class ListReader {
  readonly #transport: KubeTransport;
  readonly #discovery: ApiDiscovery;
  /** The API paths whose last list found that the type is not served. Only discovery is polled for them. */
  readonly #notServed = new Set<string>();
  /** The API paths whose list has broken off, and not succeeded since. */
  readonly #interrupted = new Set<string>();

  constructor(transport: KubeTransport, discovery: ApiDiscovery) {
    this.#transport = transport;
    this.#discovery = discovery;
  }

  /**
   * Lists a collection in pages. Throws DATASTORE_NOT_FOUND only if discovery does not list the resource type either.
   */
  async *read(selection: Selection, signal: AbortSignal): AsyncGenerator<ObjectPage> {
    const collection = collectionOf(selection);
    const path = collectionPath(collection);
    if (this.#notServed.has(path) && (await this.#isServed(selection, signal)) === false) throw notServed(collection);
    const preferCache = !this.#interrupted.has(path);
    let hasPages = false;
    try {
      for await (const page of listPages(this.#transport, collection, { signal, preferCache })) {
        hasPages = true;
        yield page;
      }
      this.#notServed.delete(path);
      this.#interrupted.delete(path);
    } catch (cause) {
      if (hasPages) this.#interrupted.add(path);
      if (!hasCode(cause, "KUBE_NOT_FOUND")) throw toDatastoreError(cause);
      // Confirm a 404 through API discovery, because treating a kind as absent deletes all of its objects downstream.
      if (hasPages || (await this.#isServed(selection, signal))) {
        const message = `${operationName("List", collection)}: 404 Not Found, although discovery lists the resource`;
        throw new DatastoreError(message, { code: "DATASTORE_FAILED", cause });
      }
      this.#notServed.add(path);
      throw notServed(collection);
    }
  }

  /**
   * A type counts as served in any of its versions. A cached answer is not used for that, because a CRD upgrade that
   * replaces a version must not look like the deletion of all its objects.
   */
  async #isServed(selection: Selection, signal: AbortSignal): Promise<boolean | undefined> {
    const { apiVersions, plural } = selection.source;
    if (apiVersions === undefined) return this.#discovery.serves(collectionOf(selection), signal);
    this.#discovery.resetVersion(plural);
    return (await this.#discovery.servedVersion(apiVersions, plural, signal)) !== undefined;
  }
}
