import { isObject } from "@bulrush/model";
import { KubeError } from "./errors.ts";
import { type Collection, collectionPath, operationName } from "./list-watch.ts";
import type { KubeRequest, KubeTransport } from "./transport.ts";

/** Names one object. `namespace` is empty for a cluster-scoped type. */
export type ObjectReference = Required<Pick<Collection, "apiVersion" | "plural" | "namespace" | "name">>;

interface ObjectRequest extends Pick<KubeRequest, "method" | "query" | "headers" | "signal"> {
  readonly body?: object;
  readonly subresource?: "status";
}

/** Discovers, reads and writes resources of any kind as plain JSON. Methods fail with the errors of KubeTransport. */
export class KubeClient {
  readonly transport: KubeTransport;
  readonly #defaults: Pick<KubeRequest, "skipRateLimit">;

  constructor(transport: KubeTransport, defaults: Pick<KubeRequest, "skipRateLimit"> = {}) {
    this.#defaults = defaults;
    this.transport = transport;
  }

  /** Returns the names of the API groups. */
  apiGroups(signal: AbortSignal): Promise<string[]> {
    return this.#discover({ op: "Discover API groups", path: "/apis", signal }, "groups");
  }

  /** Returns the plural names of the resource types in a group version. */
  apiResources(apiVersion: string, signal: AbortSignal): Promise<string[]> {
    const path = collectionPath({ apiVersion, plural: "" }).slice(0, -1);
    return this.#discover({ op: `Discover ${apiVersion}`, path, signal }, "resources");
  }

  get(object: ObjectReference, signal: AbortSignal): Promise<unknown> {
    return this.#send("Get", object, { method: "GET", signal });
  }

  create(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    return this.#send("Create", object, { method: "POST", body, signal });
  }

  replace(object: ObjectReference, body: object, signal: AbortSignal, isDryRun = false): Promise<unknown> {
    return this.#send("Update", object, { method: "PUT", query: isDryRun ? { dryRun: "All" } : {}, body, signal });
  }

  /** Creates or updates an object with server-side apply. It takes conflicting fields from their managers. */
  apply(
    object: ObjectReference,
    body: object,
    manager: string,
    signal: AbortSignal,
    isDryRun = false,
  ): Promise<unknown> {
    const headers = { "content-type": "application/apply-patch+yaml" };
    const query = { fieldManager: manager, force: "true", ...(isDryRun && { dryRun: "All" }) };
    return this.#send("Apply", object, { method: "PATCH", headers, query, body, signal });
  }

  replaceStatus(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    return this.#send("Update status of", object, { method: "PUT", subresource: "status", body, signal });
  }

  /** Applies a JSON merge patch (RFC 7396) through the status subresource. */
  patchStatus(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    const headers = { "content-type": "application/merge-patch+json" };
    return this.#send("Patch", object, { method: "PATCH", subresource: "status", headers, body, signal });
  }

  /** `body` is a JSON merge patch. */
  patch(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    const headers = { "content-type": "application/merge-patch+json" };
    return this.#send("Patch", object, { method: "PATCH", headers, body, signal });
  }

  /** `body` is a meta/v1 `DeleteOptions`. */
  delete(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    return this.#send("Delete", object, { method: "DELETE", body, signal });
  }

  #send(verb: string, object: ObjectReference, { body, subresource, ...request }: ObjectRequest): Promise<unknown> {
    const op = operationName(verb, object);
    // An empty name, "." or ".." would address the whole collection or its namespace.
    if (/^\.{0,2}$/.test(object.name)) return Promise.reject(new KubeError("KUBE_INVALID", op, "invalid object name"));
    const name = request.method === "POST" ? undefined : encodeURIComponent(object.name);
    const path = [collectionPath(object), name, subresource].filter(Boolean).join("/");
    return this.transport.fetch({ ...this.#defaults, ...request, op, path, body: JSON.stringify(body) });
  }

  async #discover(request: KubeRequest, field: string): Promise<string[]> {
    const body = await this.transport.fetch({ ...this.#defaults, ...request });
    const list = isObject(body) ? body[field] : undefined;
    if (!Array.isArray(list) || !list.every(isObject))
      throw new KubeError("KUBE_MALFORMED", request.op, `invalid response: expected a list of ${field}`);
    return list.map(({ name }) => String(name));
  }
}
