import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { Agent, createServer, request, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { ExpiredEvents } from "./expired-events.ts";
import type { KubeFiles } from "./kube-files.ts";
import { WatchDelays } from "./watch-delays.ts";

export interface ApiProxyOptions {
  /** URL of the API server: `https://127.0.0.1:PORT`. */
  readonly url: string;
  /** The API server's key pair and CA. The proxy presents the same certificate as the server. */
  readonly files: Pick<KubeFiles, "server" | "caPem">;
  /** Caps the `limit` of list requests, so that even a short list is paginated. By default `limit` is unchanged. */
  readonly maxPage?: number;
}

/** Type of API request: first list page, later list page, watch, or other. */
type RequestType = "list" | "continuation" | "watch" | "other";

/** Counts of proxied requests. "Expired" means 410 Gone, either as the HTTP status or as a watch event. */
export interface RequestCounts {
  lists: number;
  continuations: number;
  expiredContinuations: number;
  watches: number;
  expiredWatches: number;
}

const HTTP_GONE = 410;
/** Hop-by-hop headers (RFC 9110, section 7.6.1) and Host, which the proxy does not forward. */
const UNFORWARDED_HEADERS: ReadonlySet<string> = new Set(["connection", "keep-alive", "transfer-encoding", "host"]);

/**
 * A TLS-terminating proxy in front of an API server that counts lists, watches and 410 Gone responses. It can also
 * reduce the page size, delay watches, and delay a continuation request so that a test can act in the middle of a list.
 */
export class ApiProxy {
  readonly traffic: RequestCounts = {
    lists: 0,
    continuations: 0,
    expiredContinuations: 0,
    watches: 0,
    expiredWatches: 0,
  };
  readonly delays: WatchDelays = new WatchDelays();
  /** Number of lists of Pods. */
  podLists = 0;
  readonly port: number;
  readonly #options: ApiProxyOptions;
  readonly #agent: Agent;
  readonly #server: Server;
  readonly #watches = new Set<ServerResponse>();
  #isThrottling = false;
  #beforeContinuation: ((path: string) => Promise<void>) | undefined;

  private constructor(options: ApiProxyOptions, server: Server) {
    this.#options = options;
    this.#agent = new Agent({ keepAlive: true, ca: options.files.caPem, allowPartialTrustChain: true });
    this.#server = server;
    this.port = (server.address() as AddressInfo).port;
    server.on(
      "request",
      (incoming: IncomingMessage, response: ServerResponse) => void this.#forward(incoming, response),
    );
  }

  static async start(options: ApiProxyOptions): Promise<ApiProxy> {
    const { cert, key } = options.files.server;
    const server = createServer({ cert, key });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return new ApiProxy(options, server);
  }

  /** Number of lists of any kind. */
  get lists(): number {
    return this.traffic.lists;
  }

  /**
   * Sets a hook that runs once, with the list's URL path, before the next continuation request is forwarded. Replaces
   * any pending hook.
   */
  beforeNextContinuation(hook: (path: string) => Promise<void>): void {
    this.#beforeContinuation = hook;
  }

  /**
   * Ends the open watches cleanly and answers new ones with 429 until `during` resolves, so that clients resume them.
   */
  async throttleWatches(during: () => Promise<void>): Promise<void> {
    this.#isThrottling = true;
    for (const response of this.#watches) response.end();
    await during();
    this.#isThrottling = false;
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
    this.#agent.destroy();
  }

  async #forward(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(incoming.url ?? "/", this.#options.url);
    const type = classifyRequest(incoming.method ?? "", url.searchParams);
    if (type === "watch" && this.#isThrottling) return void response.writeHead(429).end();
    if (type === "list" && url.pathname.endsWith("/pods")) this.podLists++;
    this.#capPageSize(url.searchParams);
    if (this.#beforeContinuation !== undefined && url.searchParams.get("resourceVersionMatch") === "NotOlderThan") {
      // Typha continues a list only if the API server's cache cannot serve it.
      response.writeHead(504).end("Too large resource version");
      return;
    }
    if (type === "continuation") {
      const hook = this.#beforeContinuation;
      this.#beforeContinuation = undefined;
      // Forward the request even if the hook fails. The test that set the hook handles the failure.
      await hook?.(url.pathname).catch(() => undefined);
    }
    const headers = Object.fromEntries(
      Object.entries(incoming.headers).filter(([name]) => !UNFORWARDED_HEADERS.has(name)),
    );
    const upstreamRequest = request(url, { method: incoming.method, headers, agent: this.#agent });
    response.on("close", () => {
      this.#watches.delete(response);
      upstreamRequest.destroy();
    });
    // Close the client's connection if the API server is unreachable.
    upstreamRequest.on("error", () => response.destroy());
    upstreamRequest.on("response", (upstreamResponse) => this.#relayResponse(type, url, upstreamResponse, response));
    incoming.pipe(upstreamRequest);
  }

  #relayResponse(type: RequestType, url: URL, upstreamResponse: IncomingMessage, response: ServerResponse): void {
    const status = upstreamResponse.statusCode ?? 0;
    this.#count(type, status);
    if (type === "watch" && status === 200) this.#watches.add(response);
    const headers = Object.entries(upstreamResponse.headers).filter(([name]) => !UNFORWARDED_HEADERS.has(name));
    response.writeHead(status, Object.fromEntries(headers));
    // Send the headers now, because a watch may have no events for a long time.
    response.flushHeaders();
    if (type === "watch" && status === 200) {
      const events = new ExpiredEvents(() => void this.traffic.expiredWatches++);
      upstreamResponse.on("data", (chunk: Buffer) => events.push(chunk));
    }
    // The close handler deals with errors.
    upstreamResponse.on("error", () => {});
    const onEnd = (): void => void (upstreamResponse.complete ? response.end() : response.destroy());
    if (type === "watch") this.delays.relay(url.pathname, upstreamResponse, response, onEnd);
    else upstreamResponse.on("close", onEnd).pipe(response, { end: false });
  }

  #capPageSize(query: URLSearchParams): void {
    const { maxPage } = this.#options;
    const limit = query.get("limit");
    if (maxPage !== undefined && limit !== null) query.set("limit", String(Math.min(maxPage, Number(limit))));
  }

  #count(type: RequestType, status: number): void {
    const { traffic } = this;
    const isExpired = status === HTTP_GONE;
    switch (type) {
      case "list":
        traffic.lists++;
        return;
      case "continuation":
        traffic.continuations++;
        if (isExpired) traffic.expiredContinuations++;
        return;
      case "watch":
        if (isExpired) traffic.expiredWatches++;
        else if (status === 200) traffic.watches++;
        return;
      case "other":
    }
  }
}

function classifyRequest(method: string, query: URLSearchParams): RequestType {
  if (method !== "GET") return "other";
  if (query.get("watch") === "true") return "watch";
  if (query.has("continue")) return "continuation";
  // Do not count single-object GETs or the driver's health probe (`limit=1`) as lists.
  return query.has("limit") && query.get("limit") !== "1" ? "list" : "other";
}
