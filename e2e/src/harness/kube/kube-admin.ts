import { readdirSync, readFileSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { systemClock } from "@bulrush/base";
import { KubeTransport } from "@bulrush/kube";
import { waitFor } from "@bulrush/testkit";

const TIMEOUT_MS = 120_000;
const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/** A Kubernetes object in its JSON wire format. */
export interface KubeObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name?: string;
    readonly namespace?: string;
    readonly [field: string]: unknown;
  };
  readonly [field: string]: unknown;
}

export interface KubeAdminResponse {
  readonly status: number;
  /** The parsed JSON body, or the raw text if the body is not one JSON value (for example, several watch events). */
  readonly body: unknown;
}

export interface KubeAdminOptions {
  readonly url: string;
  readonly caPem: string;
  readonly token: string;
  /** Added to every request. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** An error response from the API server. `status` is the HTTP status code. */
export class KubeResponseError extends Error {
  override readonly name = "KubeResponseError";
  readonly status: number;

  constructor(op: string, response: KubeAdminResponse) {
    const { message } = response.body as { readonly message?: string };
    super(`${op}: ${response.status} ${message ?? JSON.stringify(response.body)}`);
    this.status = response.status;
  }
}

function parseJsonOrText(body: string): unknown {
  try {
    return JSON.parse(body) as unknown;
  } catch {
    return body;
  }
}

/** Returns true for a 404 that names an object. A 404 without a name means that the kind is not served. */
function isObjectNotFound({ status, body }: KubeAdminResponse): boolean {
  const { details } = (typeof body === "object" && body !== null ? body : {}) as {
    readonly details?: { readonly name?: string };
  };
  return status === 404 && (details?.name ?? "") !== "";
}

interface ApiResource {
  readonly name: string;
  readonly kind: string;
  readonly namespaced: boolean;
}

/** Sets up and inspects a test cluster with raw requests, bypassing the datastore's conversions. */
export class KubeAdmin {
  readonly #transport: KubeTransport;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 32 });
  readonly #resources = new Map<string, ApiResource>();
  readonly #options: KubeAdminOptions;

  constructor(options: KubeAdminOptions) {
    this.#options = options;
    const headers = { authorization: `Bearer ${options.token}`, ...options.headers };
    const credentials = { server: options.url, ca: options.caPem, headers, agent: this.#agent };
    this.#transport = new KubeTransport({ current: () => Promise.resolve(credentials) }, systemClock());
  }

  /** Returns a client that also sends these headers, such as `Impersonate-User`. The caller must close it. */
  withHeaders(headers: Readonly<Record<string, string>>): KubeAdmin {
    return new KubeAdmin({ ...this.#options, headers });
  }

  /** Sends an HTTP request to the API server. Rejects only if there is no response, not on an error status. */
  async request(
    method: string,
    path: string,
    body?: unknown,
    contentType = "application/json",
  ): Promise<KubeAdminResponse> {
    const response = await this.#transport.send({
      op: `${method} ${path}`,
      method,
      path,
      headers: { "content-type": contentType, "user-agent": "e2e" },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
    return { status: response.status, body: parseJsonOrText(await text(response.body)) };
  }

  /** Creates an object. Throws `KubeResponseError` on failure, with status 409 if the object already exists. */
  async create(object: KubeObject, { dryRun = false }: { dryRun?: boolean } = {}): Promise<KubeObject> {
    return this.#requestOrThrow("POST", `${await this.#collection(object)}${dryRun ? "?dryRun=All" : ""}`, object);
  }

  async get(object: KubeObject): Promise<KubeObject> {
    return this.#requestOrThrow("GET", await this.#path(object));
  }

  /** Replaces an object. If `metadata.resourceVersion` is set, it must match the stored version. */
  async replace(object: KubeObject): Promise<KubeObject> {
    return this.#requestOrThrow("PUT", await this.#path(object), object);
  }

  /** Applies a JSON merge patch (RFC 7396) to an object or to a subresource such as "status". */
  async patch(object: KubeObject, patch: unknown, subresource = ""): Promise<KubeObject> {
    const path = `${await this.#path(object)}${subresource === "" ? "" : `/${subresource}`}`;
    return this.#requestOrThrow("PATCH", path, patch, "application/merge-patch+json");
  }

  /** Creates or updates an object with server-side apply. */
  async apply(object: KubeObject): Promise<KubeObject> {
    const path = `${await this.#path(object)}?fieldManager=lab&force=true`;
    return this.#requestOrThrow("PATCH", path, object, "application/apply-patch+yaml");
  }

  /** Returns the result of a dry-run server-side apply. Unknown fields are rejected. */
  async dryRun(object: KubeObject): Promise<KubeObject> {
    const path = `${await this.#path(object)}?fieldManager=lab&force=true&dryRun=All&fieldValidation=Strict`;
    return this.#requestOrThrow("PATCH", path, object, "application/apply-patch+yaml");
  }

  /**
   * Deletes an object and returns whether it existed. The grace period is zero, because no kubelet runs to terminate
   * pods.
   *
   * @throws KubeResponseError on failure, including a 404 for a kind that the server does not serve.
   */
  async delete(object: KubeObject): Promise<boolean> {
    const path = `${await this.#path(object)}?gracePeriodSeconds=0`;
    const response = await this.request("DELETE", path);
    if (isObjectNotFound(response)) return false;
    if (response.status >= 300) throw new KubeResponseError(`DELETE ${path}`, response);
    return true;
  }

  /** Lists all objects of a kind, in all namespaces. */
  async list(apiVersion: string, kind: string): Promise<KubeObject[]> {
    const path = await this.#collection({ apiVersion, kind, metadata: {} });
    const list = (await this.#requestOrThrow("GET", path)) as unknown as { readonly items: KubeObject[] };
    return list.items;
  }

  createNamespace(name: string): Promise<KubeObject> {
    return this.create({ apiVersion: "v1", kind: "Namespace", metadata: { name } });
  }

  /** Creates a ServiceAccount token that is valid for one hour. */
  async createToken(namespace: string, serviceAccount: string, audiences?: readonly string[]): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${serviceAccount}/token`;
    const request = {
      apiVersion: "authentication.k8s.io/v1",
      kind: "TokenRequest",
      spec: { expirationSeconds: 3600, audiences },
    };
    const response = (await this.#requestOrThrow("POST", path, request)) as unknown as {
      readonly status: { token: string };
    };
    return response.status.token;
  }

  /**
   * Installs all CustomResourceDefinitions of the `.yaml`, `.yml` and `.json` files in a directory, and waits until
   * every one is served. Returns their names.
   */
  async installCrds(directory: string): Promise<string[]> {
    const files = readdirSync(directory).filter((file) => /\.(?:ya?ml|json)$/.test(file));
    const documents = files.sort().flatMap((file) => readFileSync(join(directory, file), "utf8").split(/^---.*$/m));
    const created: KubeObject[] = [];
    for (const document of documents) {
      if (document.split("\n").every((line) => /^\s*(?:#.*)?$/.test(line))) continue;
      created.push(await this.#requestOrThrow("POST", CRDS, document, "application/yaml"));
    }
    for (const crd of created) await this.#waitUntilServed(crd);
    return created.map((crd) => crd.metadata.name ?? "");
  }

  close(): void {
    this.#agent.destroy();
  }

  async #waitUntilServed(crd: KubeObject): Promise<void> {
    const { group, names, versions } = crd["spec"] as {
      readonly group: string;
      readonly names: { readonly kind: string; readonly plural: string };
      readonly versions: readonly { readonly name: string; readonly served: boolean }[];
    };
    for (const { name } of versions.filter(({ served }) => served)) {
      const path = `/apis/${group}/${name}/${names.plural}?limit=1`;
      await waitFor(`${path} is served`, async () => (await this.request("GET", path)).status === 200, {
        timeoutMs: TIMEOUT_MS,
      });
      // Discovery is updated by a separate controller, so it can lag behind.
      const example = { apiVersion: `${group}/${name}`, kind: names.kind, metadata: {} };
      await waitFor(`${path} is in discovery`, () => this.#collection(example), { timeoutMs: TIMEOUT_MS });
    }
  }

  async #requestOrThrow(method: string, path: string, body?: unknown, contentType?: string): Promise<KubeObject> {
    const response = await this.request(method, path, body, contentType);
    if (response.status >= 300) throw new KubeResponseError(`${method} ${path}`, response);
    return response.body as KubeObject;
  }

  async #path(object: KubeObject): Promise<string> {
    return `${await this.#collection(object)}/${object.metadata.name ?? ""}`;
  }

  /** Returns the collection's URL path for the object's kind and namespace, using API discovery. */
  async #collection({ apiVersion, kind, metadata }: KubeObject): Promise<string> {
    const root = apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
    const id = `${apiVersion} ${kind}`;
    let resource = this.#resources.get(id);
    if (resource === undefined) {
      const { resources } = (await this.#requestOrThrow("GET", root)) as unknown as {
        readonly resources: ApiResource[];
      };
      resource = resources.find((candidate) => candidate.kind === kind && !candidate.name.includes("/"));
      if (resource === undefined) throw new Error(`The API server does not serve ${id}`);
      this.#resources.set(id, resource);
    }
    const namespace = metadata.namespace;
    if (!resource.namespaced || namespace === undefined) return `${root}/${resource.name}`;
    return `${root}/namespaces/${namespace}/${resource.name}`;
  }
}
