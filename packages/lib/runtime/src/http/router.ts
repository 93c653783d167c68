import type { IncomingMessage, RequestListener } from "node:http";
import { pipeline, type Readable } from "node:stream";
import { messageOf } from "@bulrush/base";
import type { Logger } from "../log/logger.ts";

export interface Reply {
  readonly status: number;
  readonly contentType: string;
  /** The response body. A stream is destroyed when the client disconnects. */
  readonly body: string | Readable;
}

/** Handlers by exact path for GET, or by "POST PATH". A handler that throws produces a 500 response. */
export type Routes = Readonly<Record<string, (query: URLSearchParams) => Reply | Promise<Reply>>>;

export function textReply(status: number, body: string): Reply {
  return { status, contentType: "text/plain; charset=utf-8", body };
}

/**
 * Routes health probes, metric scrapes and the agent's admin socket. The agent runs on every node and therefore avoids a
 * web framework to save memory.
 */
export function simpleRouter(routes: Routes, logger: Logger): RequestListener {
  async function dispatch(request: IncomingMessage): Promise<Reply> {
    const url = URL.parse(request.url ?? "/", "http://localhost");
    if (url === null) return textReply(400, "Invalid request path\n");
    const isRead = request.method === "GET" || request.method === "HEAD";
    const route = routes[isRead ? url.pathname : `${request.method} ${url.pathname}`];
    if (route === undefined && !isRead) return textReply(405, "Only GET and HEAD are allowed\n");
    if (route === undefined) return textReply(404, `Not found. Available paths: ${Object.keys(routes).join(", ")}\n`);
    try {
      return await route(url.searchParams);
    } catch (error) {
      logger.warn("Failed to handle HTTP request", { path: url.pathname, error });
      return textReply(500, `${messageOf(error)}\n`);
    }
  }

  return (request, response) => {
    void dispatch(request).then(({ status, contentType, body }) => {
      response.writeHead(status, { "content-type": contentType, "cache-control": "no-store", allow: "GET, HEAD" });
      if (typeof body === "string") response.end(body);
      else {
        response.flushHeaders();
        pipeline(body, response, () => {});
      }
    });
  };
}
