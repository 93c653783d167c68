import type { ClientRequest, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { hasCode, messageOf, readAtMost } from "@bulrush/base";
import { sendRequest } from "@bulrush/base/http";
import { inputError } from "../errors.ts";
import { parseReviewError } from "./review-failure.ts";

/** A request to the admin API fails after this long without data. */
const TIMEOUT_MS = 20_000;
/** Size of a response body that is read whole. A larger response fails the request. */
const MAX_RESPONSE_BYTES = 256 * 1024 * 1024;

/** A client for the API of one Typha or manager. Failed requests throw CTL_INPUT with the URL in the message. */
export interface AdminClient {
  /** The --admin URL, or `pod/NAME` for a pod that is reached through the API server. */
  readonly url: string;
  get<T>(path: string): Promise<T>;
  post<T>(path: string, body: unknown): Promise<T>;
  /** Sends a GET, or a POST of `body`, and returns the response, whatever its status. The caller must read or destroy it. */
  open(path: string, body?: unknown): Promise<IncomingMessage>;
}

export interface AdminEndpoint {
  /** Names the server in messages. */
  readonly url: string;
  /** The URL to which request paths are appended. */
  readonly baseUrl: string;
  readonly options: RequestOptions;
  /** Returns a bearer token. Called after each 401 response, so an expired token is replaced. */
  readonly getToken: (challenge: string) => Promise<string>;
}

export function adminClient({ url, baseUrl, options, getToken }: AdminEndpoint): AdminClient {
  let token: string | undefined;
  const open = async (path: string, body: unknown): Promise<IncomingMessage> => {
    const response = await send(baseUrl + path, options, body, token);
    if (response.statusCode !== 401) return response;
    await readBody(response);
    token = await getToken(response.headers["www-authenticate"] ?? "");
    return send(baseUrl + path, options, body, token);
  };
  const call = async <T>(path: string, body: unknown, read: (response: IncomingMessage) => Promise<T>): Promise<T> => {
    try {
      return await read(await open(path, body));
    } catch (error) {
      const hint = hasCode(error, "ECONNREFUSED") ? ". Nothing is listening at this address" : "";
      const method = body === undefined ? "GET" : "POST";
      throw inputError(`Admin API request failed: ${method} ${url}${path}: ${messageOf(error)}${hint}`, error);
    }
  };
  return {
    url,
    get: <T>(path: string) => call(path, undefined, readJson<T>),
    post: <T>(path: string, body: unknown) => call(path, body, readJson<T>),
    open: (path, body) => call(path, body, async (response) => response),
  };
}

/** Sends a GET request, or a POST request if there is a body. */
function send(
  url: string,
  options: RequestOptions,
  body: unknown,
  token: string | undefined,
): Promise<IncomingMessage> {
  const timeout = new Error(`no response within ${TIMEOUT_MS / 1000} s`);
  return sendRequest({
    url,
    options,
    body: body === undefined ? undefined : JSON.stringify(body),
    token,
    onAttempt: (request) => failWhenIdle(request, timeout),
    read: async (response) => response,
    // No request changes anything, so each is safe to repeat.
    shouldRetry: (error) => error !== timeout,
  });
}

/** Replaces the socket's idle timeout, which a forwarded connection does not have. */
function failWhenIdle(request: ClientRequest, error: Error): void {
  const timer = setTimeout(() => request.destroy(error), TIMEOUT_MS).unref();
  const refresh = (): void => void timer.refresh();
  request.on("response", (response) => response.socket.on("data", refresh));
  request.on("close", () => {
    clearTimeout(timer);
    request.socket?.off("data", refresh);
  });
}

/** Parses a response body. Throws unless the status is 200. */
export async function readJson<T>(response: IncomingMessage): Promise<T> {
  const text = await readBody(response);
  const reviewError = response.statusCode === 503 ? parseReviewError(text) : undefined;
  if (reviewError !== undefined) throw reviewError;
  if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}: ${text.slice(0, 500)}`);
  return JSON.parse(text) as T;
}

/** Reads a response body. Throws if it exceeds 256 MiB. */
export async function readBody(response: IncomingMessage): Promise<string> {
  const body = await readAtMost(response, MAX_RESPONSE_BYTES);
  if (body === undefined) throw new Error("the response exceeds the size limit");
  return body.toString("utf8");
}
