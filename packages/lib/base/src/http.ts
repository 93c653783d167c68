/**
 * The JSON client of Typha, the manager, the agent and bulrushctl. It uses node:http, because undici would add memory
 * on every node, and time to every command. DESIGN.md has the figures.
 */
import { type ClientRequest, request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { urlToHttpOptions } from "node:url";
import { explainCertificateError } from "./tls.ts";

export interface HttpRequest<T> {
  /** Without a URL, `options` name the server and the path. */
  readonly url?: string;
  readonly options: RequestOptions;
  /** JSON text for a POST request. Without it, the request is a GET. */
  readonly body?: string | undefined;
  /** A bearer token. */
  readonly token?: string | undefined;
  /** Called before each attempt is sent, for example to set a timeout. */
  readonly onAttempt?: (request: ClientRequest) => void;
  /** Receives the response, whatever its status. */
  readonly read: (response: IncomingMessage) => Promise<T>;
  /**
   * Decides whether to repeat a request that failed on a reused connection, which the server may have just closed.
   * Each attempt uses up one pooled connection, so the retries end. By default, nothing is repeated.
   */
  readonly shouldRetry?: (error: unknown) => boolean;
}

/** Sends a request, and returns the result of `read`. A certificate error names the certificate and its fault. */
export async function sendRequest<T>(call: HttpRequest<T>): Promise<T> {
  const { url, body, token } = call;
  const target = url === undefined ? {} : urlToHttpOptions(new URL(url));
  const options: RequestOptions = { ...target, ...call.options, method: body === undefined ? "GET" : "POST" };
  const request = options.protocol === "https:" ? httpsRequest(options) : httpRequest(options);
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // An error after the response has begun also destroys the response, and reaches its reader.
      request.on("socket", explainCertificateError).on("response", resolve).on("error", reject);
      if (token !== undefined) request.setHeader("authorization", `Bearer ${token}`);
      if (body !== undefined) request.setHeader("content-type", "application/json");
      call.onAttempt?.(request);
      request.end(body);
    });
    return await call.read(response);
  } catch (error) {
    request.destroy();
    if (request.reusedSocket && call.shouldRetry?.(error)) return sendRequest(call);
    throw error;
  }
}
