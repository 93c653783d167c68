import { abortable, type Clock, hasCode } from "@bulrush/base";
import { type Collection, collectionPath, operationName } from "@bulrush/kube";
import type { KubeClient } from "@bulrush/kube/client";
import { toDatastoreError } from "./errors.ts";

const CACHE_TTL_MS = 5000;

/** Caches API discovery, so that all kinds share one request. Methods throw a DatastoreError if the server fails. */
export class ApiDiscovery {
  readonly #client: KubeClient;
  readonly #clock: Clock;
  readonly #closed = new AbortController();
  readonly #cache = new Map<string, { readonly value: Promise<unknown>; readonly expiresAtMs: number }>();

  constructor(client: KubeClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Returns whether the API server serves the resource type, or undefined if discovery is forbidden. */
  async serves({ apiVersion, plural }: Collection, signal: AbortSignal): Promise<boolean | undefined> {
    const plurals = await this.#cached(apiVersion, [], signal, (closed) =>
      this.#client.apiResources(apiVersion, closed),
    );
    return plurals?.includes(plural);
  }

  /**
   * Returns the first of `apiVersions` in which the API server serves a resource, or undefined if there is none. The
   * versions are cached together, so that answers from before and after a CRD upgrade are not mixed.
   */
  servedVersion(apiVersions: readonly string[], plural: string, signal: AbortSignal): Promise<string | undefined> {
    return this.#cached<string | undefined>(plural, undefined, signal, async (closed) => {
      for (const apiVersion of apiVersions) if (await this.#isServed({ apiVersion, plural }, closed)) return apiVersion;
      return undefined;
    });
  }

  /** Makes the next {@link servedVersion} call for a resource ask the API server again. */
  resetVersion(plural: string): void {
    this.#cache.delete(plural);
  }

  /** Cancels the requests in flight. */
  close(): void {
    this.#closed.abort(new Error("Closed"));
  }

  /** If discovery is forbidden, asks for the collection itself. Only a 404 means that it is not served. */
  async #isServed(collection: Collection, signal: AbortSignal): Promise<boolean> {
    try {
      return (await this.#client.apiResources(collection.apiVersion, signal)).includes(collection.plural);
    } catch (error) {
      if (hasCode(error, "KUBE_NOT_FOUND")) return false;
      if (!hasCode(error, "KUBE_UNAUTHORIZED")) throw error;
    }
    const request = { op: operationName("Probe", collection), path: collectionPath(collection), query: { limit: "1" } };
    try {
      await this.#client.transport.fetch({ ...request, signal });
    } catch (error) {
      if (hasCode(error, "KUBE_NOT_FOUND")) return false;
      if (!hasCode(error, "KUBE_UNAUTHORIZED")) throw error;
    }
    return true;
  }

  #cached<T>(
    key: string,
    ifNotFound: NoInfer<T>,
    signal: AbortSignal,
    load: (closed: AbortSignal) => Promise<T>,
  ): Promise<T | undefined> {
    const nowMs = this.#clock.monotonicMs();
    let entry = this.#cache.get(key);
    if (entry === undefined || nowMs >= entry.expiresAtMs) {
      const value = load(this.#closed.signal).catch((error: unknown) => {
        if (hasCode(error, "KUBE_NOT_FOUND")) return ifNotFound;
        if (hasCode(error, "KUBE_UNAUTHORIZED")) return undefined;
        this.#cache.delete(key);
        throw toDatastoreError(error);
      });
      entry = { value, expiresAtMs: nowMs + CACHE_TTL_MS };
      this.#cache.set(key, entry);
    }
    return abortable(entry.value as Promise<T | undefined>, signal);
  }
}
