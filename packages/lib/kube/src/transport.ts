import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import type { SecureContext } from "node:tls";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { abortable, type Clock, hasCode, messageOf, readAtMost, sleep, type Throttle } from "@bulrush/base";
import { createTlsContext, explainCertificateError } from "@bulrush/base/tls";
import type { Credentials, CredentialSource } from "./credentials.ts";
import { Dialer, dialingAgents, type DialOptions } from "./dial.ts";
import { type ResponseCodec, jsonCodec, PROTOBUF_MEDIA_TYPE } from "./encoding/codec.ts";
import { decodeResponse, KubeError, networkError, statusError } from "./errors.ts";

export interface KubeRequest {
  /** Names the operation in errors: "List pods". */
  readonly op: string;
  /** HTTP method. Defaults to GET. */
  readonly method?: string;
  readonly path: string;
  /** Query parameters. Undefined and empty values are omitted. */
  readonly query?: Readonly<Record<string, string | undefined>>;
  /** Accept and Content-Type default to JSON. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** Cancels the request and the reading of its response. */
  readonly signal?: AbortSignal | undefined;
  /** Longest wait for the response to start (at most 60 s) and for each chunk of its body. Default: 60 s. */
  readonly timeoutMs?: number;
  readonly skipRateLimit?: boolean;
  /** Overrides the transport's `maxRetries`. */
  readonly maxRetries?: number | undefined;
}

/** Sends a request to the Kubernetes API server and returns the decoded response. See {@link KubeTransport.fetch}. */
export type KubeFetch = (request: KubeRequest) => Promise<unknown>;

/** A streaming API response. The caller must iterate over `body` or abort the request. */
interface KubeResponse {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  readonly retryAfter: string | undefined;
  readonly codec: ResponseCodec;
  /** True if `body` is compressed with gzip, which the request must have accepted. */
  readonly isCompressed: boolean;
  /** The response body. It is read on demand, so a slow consumer applies backpressure without causing a timeout. */
  readonly body: AsyncIterable<Buffer>;
}

interface TransportOptions {
  /** The rate limit of requests. By default there is none. */
  readonly throttle?: Throttle;
  /** How often `open` repeats a request that gets HTTP 429 or 5xx with Retry-After. Default: 0. */
  readonly maxRetries?: number;
}

/** How often client-go repeats a request after Retry-After. */
export const MAX_RETRIES = 10;
/** The longest Retry-After delay that `open` waits for. */
const MAX_RETRY_AFTER_MS = 60_000;
/** Longest wait for a response to start, and the default wait for each chunk of its body. The request then fails. */
const TIMEOUT_MS = 60_000;
/**
 * Idle time before TCP keepalive starts. libuv sends 10 probes, 1 s apart, so a dead peer is detected in about 25 s.
 */
const TCP_KEEPALIVE_MS = 15_000;
/**
 * The pool covers an agent's concurrent writes to its pods, so that a burst does not repeat TLS handshakes. Further
 * idle connections are closed.
 */
const POOL = { keepAlive: true, maxFreeSockets: 16 };
/** Default size limit of a response that is read whole. A larger response fails the request. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;
const MIN_CHUNK_BYTES = 1024;

/**
 * Sends every request to one API server, over pooled HTTP/1.1 connections. Methods reject with a KubeError, or with the
 * reason of the request's signal.
 */
export class KubeTransport {
  readonly #credentials: CredentialSource;
  readonly #clock: Clock;
  readonly #throttle: Throttle | undefined;
  /**
   * Node.js keeps a separate connection pool for each TLS certificate, so a rotated certificate gets a new connection.
   */
  readonly #agents: { readonly http: http.Agent; readonly https: https.Agent };
  readonly #maxRetries: number;
  #closing = new AbortController();
  /** The context of the last certificates. Building one parses every trusted CA. */
  #tls: { readonly material: string; readonly context: SecureContext } | undefined;

  constructor(credentials: CredentialSource, clock: Clock, { throttle, maxRetries = 0 }: TransportOptions = {}) {
    this.#credentials = credentials;
    this.#clock = clock;
    this.#throttle = throttle;
    this.#maxRetries = maxRetries;
    this.#agents = dialingAgents(new Dialer(clock), POOL, () => this.#closing.signal);
  }

  /** Sends a request and resolves when the response headers arrive, regardless of the status code. */
  async send(request: KubeRequest): Promise<KubeResponse> {
    const { op, signal = new AbortController().signal } = request;
    const waitMs = request.skipRateLimit === true ? 0 : (this.#throttle?.reserve(this.#clock.monotonicMs()) ?? 0);
    if (waitMs > 0) await sleep(this.#clock, waitMs, signal);
    signal.throwIfAborted();
    // A credential plugin may wait for its user, so the timeout starts afterward.
    const credentials = await abortable(this.credentials(), signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      throw new KubeError("KUBE_UNAUTHORIZED", op, `cannot get credentials: ${messageOf(cause)}`, { cause });
    });
    const deadline = new AbortController();
    const canceled = AbortSignal.any([signal, deadline.signal]);
    const startTimeoutMs = Math.min(request.timeoutMs ?? TIMEOUT_MS, TIMEOUT_MS);
    const cancelTimer = this.#clock.after(startTimeoutMs, () => this.#timeOut(op, startTimeoutMs, deadline));
    try {
      const response = await this.#exchange(request, credentials, canceled);
      const { statusCode: status = 0, headers } = response;
      if (status === 401) this.#credentials.invalidate?.(credentials);
      const isProtobuf = headers["content-type"]?.startsWith(PROTOBUF_MEDIA_TYPE) === true;
      const codec = isProtobuf ? (await import("./encoding/protobuf.ts")).protobufCodec : jsonCodec;
      return {
        status,
        headers,
        codec,
        isCompressed: headers["content-encoding"] === "gzip",
        retryAfter: headers["retry-after"],
        body: this.#chunks(request, response, deadline, canceled),
      };
    } catch (error) {
      canceled.throwIfAborted();
      throw networkError(op, error, credentials.proxyUrl);
    } finally {
      cancelTimer();
    }
  }

  /** Like {@link send}, but rejects unless the status is 2xx. */
  async open(request: KubeRequest): Promise<KubeResponse> {
    for (let retries = 0; ; retries++) {
      try {
        return await this.#openOnce(request);
      } catch (error) {
        const delayMs = retryDelayMs(error);
        if (delayMs === undefined || retries >= (request.maxRetries ?? this.#maxRetries)) throw error;
        await sleep(this.#clock, delayMs, request.signal);
      }
    }
  }

  async #openOnce(request: KubeRequest): Promise<KubeResponse> {
    const response = await this.send(request);
    const { status, codec, retryAfter } = response;
    if (status >= 200 && status < 300) return response;
    const bytes = await readBody(request.op, response).catch((error: unknown) => {
      // Callers act on the status, so report it even if the body cannot be decompressed.
      if (hasCode(error, "KUBE_MALFORMED")) return Buffer.alloc(0);
      throw error;
    });
    let body: unknown;
    try {
      body = codec.decode(bytes);
    } catch {
      body = bytes.toString();
    }
    throw statusError(request.op, status, body, retryAfter);
  }

  /** Like {@link open}, but resolves with the decoded body. */
  async fetch(request: KubeRequest): Promise<unknown> {
    return (await this.fetchBounded(request)).value;
  }

  /**
   * Like {@link fetch}, but also returns the uncompressed size of the body, which must not exceed `maxBytes` (default
   * 64 MiB). The API server compresses responses of 128 KiB or more.
   */
  async fetchBounded(
    request: KubeRequest,
    maxBytes?: number,
  ): Promise<{ value: unknown; bytes: number; codec: ResponseCodec }> {
    const response = await this.open({ ...request, headers: { ...request.headers, "accept-encoding": "gzip" } });
    const bytes = await readBody(request.op, response, maxBytes);
    const { codec } = response;
    return { value: decodeResponse(request.op, () => codec.decode(bytes)), bytes: bytes.length, codec };
  }

  /** Returns the current address and credentials, for a request that this class cannot send, such as a WebSocket. */
  async credentials(): Promise<Credentials> {
    const credentials = await this.#credentials.current();
    if (credentials.server.startsWith("http:")) return credentials;
    const { ca, cert, key, agent, rejectUnauthorized } = credentials;
    const material = ([ca, cert, key] as (string | Buffer | undefined)[]).join("\0");
    if (this.#tls?.material !== material) this.#tls = { material, context: createTlsContext({ ca, cert, key }) };
    const secureContext = this.#tls.context;
    // As in client-go, an HTTPS proxy is verified in the same way as the server. This is an option of hpagent.
    const proxyRequestOptions = { secureContext, rejectUnauthorized };
    if (agent) Object.assign(agent, { proxyRequestOptions });
    return { ...credentials, secureContext };
  }

  /** Closes the pooled connections, including those in use. */
  close(): void {
    this.#closing.abort(new Error("the client was closed"));
    this.#closing = new AbortController();
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  #exchange(request: KubeRequest, credentials: Credentials, signal: AbortSignal): Promise<IncomingMessage> {
    const { server, ...options } = credentials;
    const { method, path, query = {}, body } = request;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const url = new URL(server.replace(/\/+$/, "") + path);
      for (const [name, value] of Object.entries(query)) if (value) url.searchParams.set(name, value);
      const headers = {
        accept: "application/json",
        "user-agent": "bulrush",
        ...(body !== undefined && { "content-type": "application/json", "content-length": Buffer.byteLength(body) }),
        ...request.headers,
        ...credentials.headers,
      };
      const [protocol, agent] = url.protocol === "http:" ? [http, this.#agents.http] : [https, this.#agents.https];
      const dial: DialOptions = { dialSignal: signal };
      const outgoing = protocol.request(url, { agent, ...options, ...dial, method, headers });
      const abort = (): void => {
        outgoing.destroy();
        reject(signal.reason as Error);
      };
      signal.addEventListener("abort", abort);
      outgoing.on("close", () => signal.removeEventListener("abort", abort));
      outgoing.on("socket", (socket) => socket.setKeepAlive(true, TCP_KEEPALIVE_MS));
      outgoing.on("socket", explainCertificateError);
      let hasResponse = false;
      outgoing.on("response", (response) => {
        hasResponse = true;
        resolve(response);
      });
      outgoing.on("error", (error) => {
        if (hasResponse || signal.aborted) return;
        // The server or a proxy has closed a pooled connection. Each attempt uses up one of those, so the retries end.
        const isStale = outgoing.reusedSocket && (hasCode(error, "ECONNRESET") || hasCode(error, "EPIPE"));
        if (isStale) resolve(this.#exchange(request, credentials, signal));
        else reject(error);
      });
      outgoing.end(body);
    });
  }

  async *#chunks(
    { op, timeoutMs = TIMEOUT_MS }: KubeRequest,
    response: IncomingMessage,
    deadline: AbortController,
    canceled: AbortSignal,
  ): AsyncGenerator<Buffer> {
    /** The monotonic time since which a chunk is awaited, or undefined while the consumer has the last one. */
    let waitingSinceMs: number | undefined = this.#clock.monotonicMs();
    // One timer serves all chunks. Replacing it for each would cost every watch event a system timer.
    const checkIdle = (): void => {
      const idleMs = waitingSinceMs === undefined ? 0 : this.#clock.monotonicMs() - waitingSinceMs;
      if (idleMs >= timeoutMs) this.#timeOut(op, timeoutMs, deadline);
      else cancelTimer = this.#clock.after(timeoutMs - idleMs, checkIdle);
    };
    let cancelTimer = this.#clock.after(timeoutMs, checkIdle);
    try {
      for await (const chunk of response) {
        waitingSinceMs = undefined;
        yield chunk as Buffer;
        waitingSinceMs = this.#clock.monotonicMs();
      }
    } catch (error) {
      if (!canceled.aborted) throw networkError(op, error);
    } finally {
      cancelTimer();
    }
    canceled.throwIfAborted();
  }

  #timeOut(op: string, timeoutMs: number, deadline: AbortController): void {
    deadline.abort(new KubeError("KUBE_TIMEOUT", op, `no response for ${timeoutMs / 1000} s`));
    // A timeout suggests a half-open connection. The idle pooled connections are then probably half open too.
    for (const { freeSockets } of Object.values(this.#agents))
      for (const socket of Object.values(freeSockets).flat()) socket?.destroy();
  }
}

/** Returns the delay that a busy server has asked for, or undefined if the request must not be repeated. */
function retryDelayMs(error: unknown): number | undefined {
  if (!(error instanceof KubeError) || error.code === "KUBE_REVISION_TOO_LARGE") return undefined;
  const { status, retryAfterMs } = error.data;
  const isBusy = status === 429 || Number(status) >= 500;
  return isBusy && typeof retryAfterMs === "number" ? Math.min(retryAfterMs, MAX_RETRY_AFTER_MS) : undefined;
}

/**
 * Reads and decompresses a whole response body.
 * @throws KubeError KUBE_RESPONSE_TOO_LARGE above `maxBytes`, compressed or not; KUBE_MALFORMED for invalid gzip.
 */
async function readBody(
  op: string,
  { body, isCompressed }: KubeResponse,
  maxBytes: number = MAX_RESPONSE_BYTES,
): Promise<Buffer> {
  const tooLarge = (): KubeError =>
    new KubeError("KUBE_RESPONSE_TOO_LARGE", op, `the response exceeds ${maxBytes} bytes`);
  const bytes = await readAtMost(body, maxBytes);
  if (bytes === undefined) throw tooLarge();
  if (!isCompressed) return bytes;
  try {
    // The gzip trailer ends with the uncompressed size (RFC 1952). One output chunk of that size avoids copying.
    const size = Math.min(bytes.readUInt32LE(bytes.length - 4), maxBytes);
    return await promisify(gunzip)(bytes, { maxOutputLength: maxBytes, chunkSize: size + MIN_CHUNK_BYTES });
  } catch (cause) {
    if (hasCode(cause, "ERR_BUFFER_TOO_LARGE")) throw tooLarge();
    throw new KubeError("KUBE_MALFORMED", op, `invalid gzip response: ${messageOf(cause)}`, { cause });
  }
}
