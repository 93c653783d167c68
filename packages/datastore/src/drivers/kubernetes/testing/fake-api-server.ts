import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import type { JsonObject } from "@bulrush/model";
import { type Collection, COLLECTIONS, FakeObjects, rootOf, type StoredObject } from "./fake-objects.ts";
import { handleWrite } from "./fake-writes.ts";
import { serverCertificate } from "./server-certificate.ts";

/** A request received by the fake API server. */
export interface RecordedRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly authorization: string;
}

/** Intercepts a request. Returns true if it handled the request, or undefined to let the server respond normally. */
export type Fault = (request: RecordedRequest, response: ServerResponse) => true | undefined;

interface OpenWatch {
  readonly root: string;
  readonly response: ServerResponse;
  readonly matches: (object: StoredObject) => boolean;
}

/** The state of a paginated list, identified by its continue token. */
interface Continuation {
  readonly objects: readonly StoredObject[];
  readonly revision: number;
  readonly from: number;
}

/**
 * An in-process fake Kubernetes API server on HTTPS at 127.0.0.1. It supports paginated lists, watches with history and
 * bookmarks, discovery and fault injection. The suite in `driver-compliance.ts` also runs against a real API server,
 * which keeps the fake accurate.
 */
export class FakeApiServer {
  readonly objects: FakeObjects = new FakeObjects();
  /** All requests so far, oldest first. */
  readonly requests: RecordedRequest[] = [];
  /** Request interceptors, tried in order. */
  readonly faults: Fault[] = [];
  /** The served collections by path. Delete an entry to simulate a missing API. */
  readonly served: Map<string, Collection> = new Map(
    COLLECTIONS.map((collection) => [`${rootOf(collection.apiVersion)}/${collection.plural}`, collection] as const),
  );
  /** Collection paths that return 403. Prefix a path with "list " or "watch " to forbid only that verb. */
  readonly forbidden: Set<string> = new Set();
  readonly #server: Server;
  readonly #watches = new Set<OpenWatch>();
  readonly #continuations = new Map<string, Continuation>();
  readonly #sockets = new Set<Socket>();

  constructor() {
    const { key, cert } = serverCertificate();
    this.#server = createServer({ key, cert }, (request, response) => {
      this.#serve(request, response);
    });
    this.#server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
    });
    this.objects.onEvent((root, event) => {
      for (const watch of this.#watches)
        if (watch.root === root && watch.matches(event.object)) send(watch.response, event.type, event.object);
    });
  }

  /** Starts listening on `port`, or on a free port by default. */
  async start(port = 0): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(port, "127.0.0.1", resolve));
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get url(): string {
    return `https://127.0.0.1:${this.port}`;
  }

  /** Returns a kubeconfig for this server, as JSON. */
  kubeconfig(token = "a-token"): string {
    const ca = serverCertificate().ca.toString("base64");
    return JSON.stringify({
      clusters: [{ name: "c", cluster: { server: this.url, "certificate-authority-data": ca } }],
      users: [{ name: "u", user: { token } }],
      contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
      "current-context": "x",
    });
  }

  /** Creates or replaces an object. */
  put(object: StoredObject): StoredObject {
    return this.objects.put(this.rootOf(object), object);
  }

  remove(object: Pick<StoredObject, "apiVersion" | "kind" | "metadata">): void {
    this.objects.remove(this.rootOf(object), object.metadata.namespace, object.metadata.name);
  }

  /** Returns the API path of an object's collection. */
  rootOf({ apiVersion, kind }: Pick<StoredObject, "apiVersion" | "kind">): string {
    for (const [root, collection] of this.served)
      if (collection.apiVersion === apiVersion && collection.kind === kind) return root;
    throw new Error(`Not served: ${apiVersion} ${kind}`);
  }

  /** Returns the number of open watches on a collection. */
  watchCount(root: string): number {
    return [...this.#watches].filter((watch) => watch.root === root).length;
  }

  /** Sends a bookmark with the current revision to the watches on a collection. */
  bookmark(root: string): void {
    for (const watch of this.#watches) if (watch.root === root) sendBookmark(watch.response, this.objects.revision);
  }

  /** Ends the watches on a collection cleanly, as a server-side timeout does. */
  endWatches(root: string): void {
    for (const watch of this.#watches) if (watch.root === root) watch.response.end();
  }

  /** Writes raw bytes to the watches on a collection. */
  sendToWatches(root: string, bytes: string | Buffer): void {
    for (const watch of this.#watches) if (watch.root === root) watch.response.write(bytes);
  }

  /** Returns the number of bytes buffered for the watches on a collection. */
  unsentBytes(root: string): number {
    let bytes = 0;
    for (const watch of this.#watches) if (watch.root === root) bytes += watch.response.writableLength;
    return bytes;
  }

  /** Stops sending events to the current watches on a collection without closing their connections. */
  blackHole(root: string): void {
    for (const watch of this.#watches) if (watch.root === root) this.#watches.delete(watch);
  }

  /** Closes every client connection with a TCP reset. */
  resetConnections(): void {
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const url = new URL(request.url ?? "", this.url);
    const recorded: RecordedRequest = {
      method: request.method ?? "",
      path: url.pathname,
      query: url.searchParams,
      authorization: request.headers.authorization ?? "",
    };
    this.requests.push(recorded);
    for (const fault of this.faults) if (fault(recorded, response) === true) return;
    if (recorded.method !== "GET") void this.#write(recorded, request, response);
    else if (recorded.path === "/apis") sendJson(response, { kind: "APIGroupList", groups: this.#groups() });
    else if (!this.#discover(recorded.path, response) && !this.#get(recorded.path, response))
      this.#list(recorded, response);
  }

  /** Resolves an object path to its collection, namespace and name. */
  #objectAt(path: string): { collection: Collection; root: string; namespace?: string; name: string } | undefined {
    const [, parent = "", name = ""] = /^(.*)\/([^/]+)$/.exec(path) ?? [];
    const [root, namespace] = parseCollectionPath(parent);
    const collection = this.served.get(root);
    return collection && { collection, root, name, ...(namespace !== undefined && { namespace }) };
  }

  #get(path: string, response: ServerResponse): boolean {
    const target = this.#objectAt(path);
    if (target === undefined || this.served.has(parseCollectionPath(path)[0])) return false;
    const found = this.objects
      .list(target.root)
      .find(({ metadata }) => metadata.name === target.name && metadata.namespace === target.namespace);
    if (found === undefined)
      status(response, 404, "NotFound", `${target.collection.plural} "${target.name}" not found`);
    else sendJson(response, found);
    return true;
  }

  async #write({ method, path }: RecordedRequest, request: IncomingMessage, response: ServerResponse): Promise<void> {
    let text = "";
    for await (const chunk of request.setEncoding("utf8")) text += chunk as string;
    const isStatus = path.endsWith("/status");
    const objectPath = isStatus ? path.slice(0, -"/status".length) : path;
    const target = method === "POST" ? this.#objectAt(`${path}/-`) : this.#objectAt(objectPath);
    if (target === undefined) {
      response.writeHead(404, { "content-type": "text/plain" }).end("404 page not found\n");
      return;
    }
    const { code, reason, body } = handleWrite(this.objects, {
      ...target,
      namespace: target.namespace,
      method,
      name: method === "POST" ? undefined : target.name,
      isStatus,
      body: JSON.parse(text) as JsonObject,
    });
    if (reason === undefined) sendJson(response, body, code);
    else status(response, code, reason, String(body));
  }

  #groups(): readonly unknown[] {
    const names = new Set([...this.served.values()].map(({ apiVersion }) => apiVersion.split("/")[0]));
    return [...names].filter((name) => name !== "v1").map((name) => ({ name }));
  }

  #discover(path: string, response: ServerResponse): boolean {
    const group = [...this.served.values()].filter(({ apiVersion }) => rootOf(apiVersion) === path);
    if (group.length === 0) return false;
    const resources = group.map(({ plural, kind, namespaced }) => ({ name: plural, kind, namespaced }));
    sendJson(response, { kind: "APIResourceList", resources });
    return true;
  }

  #list(request: RecordedRequest, response: ServerResponse): void {
    const [root, namespace] = parseCollectionPath(request.path);
    const collection = this.served.get(root);
    if (collection === undefined) {
      // A real API server returns a plain-text 404 for a path that no API group serves.
      response.writeHead(404, { "content-type": "text/plain" }).end("404 page not found\n");
      return;
    }
    const { query } = request;
    const verb = query.get("watch") === "true" ? "watch" : "list";
    if (this.forbidden.has(root) || this.forbidden.has(`${verb} ${root}`)) {
      const message = `${collection.plural} is forbidden: User "u" cannot ${verb} resource "${collection.plural}"`;
      status(response, 403, "Forbidden", message);
      return;
    }
    const name = /^metadata\.name=(.*)$/.exec(query.get("fieldSelector") ?? "")?.[1];
    const matches = ({ metadata }: StoredObject): boolean =>
      (name === undefined || metadata.name === name) && (namespace === undefined || metadata.namespace === namespace);
    const revision = Number(query.get("resourceVersion") ?? "0");
    if (revision > this.objects.revision) {
      const details = { causes: [{ reason: "ResourceVersionTooLarge", message: "Too large resource version" }] };
      const message = `Timeout: Too large resource version: ${revision}, current: ${this.objects.revision}`;
      status(response, 504, "Timeout", message, details);
    } else if (verb === "watch") this.#watch(root, revision, matches, response);
    else this.#page(collection, root, query, matches, response);
  }

  #page(
    { apiVersion, kind }: Collection,
    root: string,
    query: URLSearchParams,
    matches: (object: StoredObject) => boolean,
    response: ServerResponse,
  ): void {
    const token = query.get("continue") ?? "";
    let list: Continuation = {
      objects: this.objects.list(root).filter(matches),
      revision: this.objects.revision,
      from: 0,
    };
    if (token !== "") {
      const continuation = this.#continuations.get(token);
      if (continuation === undefined || this.objects.eventsAfter(root, continuation.revision) === undefined) {
        const message = "The provided continue parameter is too old to display a consistent list result.";
        status(response, 410, "Expired", message);
        return;
      }
      list = continuation;
    }
    // A list at resourceVersion 0 is served from the watch cache, which ignores the limit.
    const isUnpaginated = query.get("resourceVersion") === "0" || !query.has("limit");
    const end = isUnpaginated ? list.objects.length : list.from + Number(query.get("limit"));
    const items = list.objects.slice(list.from, end);
    const metadata: Record<string, string> = { resourceVersion: String(list.revision) };
    if (end < list.objects.length) {
      metadata["continue"] = `${root}@${list.revision}+${end}`;
      this.#continuations.set(metadata["continue"], { ...list, from: end });
    }
    // As on a real server, native list items omit their kind, and CRD lists have alphabetically ordered fields.
    const isNative = !apiVersion.includes("calico");
    sendJson(
      response,
      isNative
        ? {
            kind: `${kind}List`,
            apiVersion,
            metadata,
            items: items.map(withoutKind),
          }
        : { apiVersion, items, kind: `${kind}List`, metadata },
    );
  }

  #watch(root: string, revision: number, matches: (object: StoredObject) => boolean, response: ServerResponse): void {
    const missed = this.objects.eventsAfter(root, revision);
    response.writeHead(200, { "content-type": "application/json" });
    response.flushHeaders();
    if (missed === undefined) {
      const object = {
        kind: "Status",
        status: "Failure",
        code: 410,
        reason: "Expired",
        message: "too old resource version",
      };
      response.end(`${JSON.stringify({ type: "ERROR", object })}\n`);
      return;
    }
    for (const event of missed) if (matches(event.object)) send(response, event.type, event.object);
    const watch: OpenWatch = { root, response, matches };
    this.#watches.add(watch);
    response.on("close", () => this.#watches.delete(watch));
  }
}

function withoutKind(object: StoredObject): unknown {
  const { apiVersion: _, kind: __, ...rest } = object;
  return rest;
}

/** Splits a request path into the cluster-wide collection path and the namespace, if any. */
function parseCollectionPath(path: string): readonly [root: string, namespace: string | undefined] {
  const match = /^(.*)\/namespaces\/([^/]+)\/([^/]+)$/.exec(path);
  return match === null ? [path, undefined] : [`${match[1] ?? ""}/${match[3] ?? ""}`, match[2]];
}

function sendJson(response: ServerResponse, body: unknown, code = 200): void {
  response.writeHead(code, { "content-type": "application/json" }).end(JSON.stringify(body));
}

/** Responds with a meta/v1 `Status` failure. */
export function status(
  response: ServerResponse,
  code: number,
  reason: string,
  message: string,
  details: unknown = {},
  headers: Readonly<Record<string, string>> = {},
): void {
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  sendJson(response, { kind: "Status", apiVersion: "v1", status: "Failure", message, reason, details, code }, code);
}

function send(response: ServerResponse, type: string, object: unknown): void {
  response.write(`${JSON.stringify({ type, object })}\n`);
}

function sendBookmark(response: ServerResponse, revision: number): void {
  const metadata = { resourceVersion: String(revision), creationTimestamp: null };
  send(response, "BOOKMARK", { kind: "Anything", apiVersion: "v1", metadata });
}
