import { messageOf } from "@bulrush/base";
import {
  ApisApi,
  type Configuration,
  createConfiguration,
  CustomObjectsApi,
  PatchStrategy,
  type RequestContext,
  ResponseContext,
  SelfDecodingBody,
  ServerConfiguration,
  setHeaderOptions,
  type V1DeleteOptions,
  wrapHttpLibrary,
} from "@kubernetes/client-node";
import { KubeError } from "./errors.ts";
import { type Collection, operationName } from "./list-watch.ts";
import { type KubeTransport, readBody } from "./transport.ts";

type ApiClass<Api> = new (configuration: Configuration) => Api;

/** Names one object. `namespace` is empty for a cluster-scoped type. */
export type ObjectReference = Required<Pick<Collection, "apiVersion" | "plural" | "namespace" | "name">>;

/** Placeholder name for the core API group, which `CustomObjectsApi` cannot otherwise address. */
const CORE_GROUP = "core";

/**
 * Discovers, reads and writes resources through @kubernetes/client-node. Requests go over a KubeTransport and fail with
 * its errors. The library's default transport opens a TLS connection per request and has no rate limit.
 *
 * Objects of every kind go through `CustomObjectsApi`, which leaves JSON unchanged. The typed clients expect their own
 * field names, and would silently drop `from` from a NetworkPolicy manifest.
 */
export class KubeClient {
  readonly transport: KubeTransport;

  constructor(transport: KubeTransport) {
    this.transport = transport;
  }

  /** Creates a @kubernetes/client-node API client. `op` is the operation name that its error messages use. */
  makeApiClient<Api>(Class: ApiClass<Api>, op = "API request", signal?: AbortSignal): Api {
    const send = async (context: RequestContext): Promise<ResponseContext> => {
      const { pathname, search } = new URL(context.getUrl());
      const response = await this.transport.open({
        op,
        signal,
        method: context.getHttpMethod(),
        path: pathname.replace(`/apis/${CORE_GROUP}/v1`, "/api/v1").replace(/\/$/, "") + search,
        headers: context.getHeaders(),
        body: context.getBody() as string | undefined,
      });
      const body = new SelfDecodingBody(Promise.resolve(await readBody(op, response)));
      return new ResponseContext(response.status, { "content-type": "application/json" }, body);
    };
    // This URL is a placeholder. KubeTransport supplies the API server's real address.
    const baseServer = new ServerConfiguration("https://kubernetes.invalid", {});
    return new Class(createConfiguration({ baseServer, httpApi: wrapHttpLibrary({ send }) }));
  }

  /** Returns the names of the API groups. */
  apiGroups(signal: AbortSignal): Promise<string[]> {
    return this.#call(ApisApi, "Discover API groups", signal, async (api) => {
      const { groups } = await api.getAPIVersions();
      return groups.map(({ name }) => name);
    });
  }

  /** Returns the plural names of the resource types in a group version. */
  apiResources(apiVersion: string, signal: AbortSignal): Promise<string[]> {
    return this.#call(CustomObjectsApi, `Discover ${apiVersion}`, signal, async (api) => {
      const { resources } = await api.getAPIResources(groupVersion(apiVersion));
      return resources.map(({ name }) => name);
    });
  }

  get(object: ObjectReference, signal: AbortSignal): Promise<unknown> {
    const method = object.namespace ? "getNamespacedCustomObject" : "getClusterCustomObject";
    return this.#callObject("Get", object, signal, (api, target) => api[method](target));
  }

  create(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    const method = object.namespace ? "createNamespacedCustomObject" : "createClusterCustomObject";
    return this.#callObject("Create", object, signal, (api, target) => api[method]({ ...target, body }));
  }

  replace(object: ObjectReference, body: object, signal: AbortSignal, isDryRun = false): Promise<unknown> {
    const method = object.namespace ? "replaceNamespacedCustomObject" : "replaceClusterCustomObject";
    const put = { body, ...(isDryRun && { dryRun: "All" }) };
    return this.#callObject("Update", object, signal, (api, target) => api[method]({ ...target, ...put }));
  }

  /** Creates or updates an object with server-side apply. It takes conflicting fields from their managers. */
  apply(
    object: ObjectReference,
    body: object,
    manager: string,
    signal: AbortSignal,
    isDryRun = false,
  ): Promise<unknown> {
    const method = object.namespace ? "patchNamespacedCustomObject" : "patchClusterCustomObject";
    const options = setHeaderOptions("Content-Type", PatchStrategy.ServerSideApply);
    const patch = { body, fieldManager: manager, force: true, ...(isDryRun && { dryRun: "All" }) };
    return this.#callObject("Apply", object, signal, (api, target) => api[method]({ ...target, ...patch }, options));
  }

  replaceStatus(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    const method = object.namespace ? "replaceNamespacedCustomObjectStatus" : "replaceClusterCustomObjectStatus";
    return this.#callObject("Update status of", object, signal, (api, target) => api[method]({ ...target, body }));
  }

  /** Applies a JSON merge patch (RFC 7396) through the status subresource. */
  patchStatus(object: ObjectReference, body: object, signal: AbortSignal): Promise<unknown> {
    const method = object.namespace ? "patchNamespacedCustomObjectStatus" : "patchClusterCustomObjectStatus";
    const options = setHeaderOptions("Content-Type", PatchStrategy.MergePatch);
    return this.#callObject("Patch", object, signal, (api, target) => api[method]({ ...target, body }, options));
  }

  delete(object: ObjectReference, body: V1DeleteOptions, signal: AbortSignal): Promise<unknown> {
    const method = object.namespace ? "deleteNamespacedCustomObject" : "deleteClusterCustomObject";
    return this.#callObject("Delete", object, signal, (api, target) => api[method]({ ...target, body }));
  }

  #callObject(
    verb: string,
    object: ObjectReference,
    signal: AbortSignal,
    call: (api: CustomObjectsApi, target: ObjectReference & ReturnType<typeof groupVersion>) => Promise<unknown>,
  ): Promise<unknown> {
    const op = operationName(verb, object);
    // An empty name, "." or ".." would address the whole collection or its namespace.
    if (/^\.{0,2}$/.test(object.name)) return Promise.reject(new KubeError("KUBE_INVALID", op, "invalid object name"));
    return this.#call(CustomObjectsApi, op, signal, (api) =>
      call(api, { ...object, ...groupVersion(object.apiVersion) }),
    );
  }

  async #call<Api, T>(
    Class: ApiClass<Api>,
    op: string,
    signal: AbortSignal,
    call: (api: Api) => Promise<T>,
  ): Promise<T> {
    try {
      return await call(this.makeApiClient(Class, op, signal));
    } catch (cause) {
      if (cause instanceof KubeError || signal.aborted) throw cause;
      throw new KubeError("KUBE_MALFORMED", op, `invalid response: ${messageOf(cause)}`, { cause });
    }
  }
}

function groupVersion(apiVersion: string): { readonly group: string; readonly version: string } {
  const [version = "", group = CORE_GROUP] = apiVersion.split("/").reverse();
  return { group, version };
}
