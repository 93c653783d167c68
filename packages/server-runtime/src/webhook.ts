/** Serves Typha's and the manager's admission webhooks. See docs/reference/admission.md#validating-webhook. */
import { hash } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Transferable } from "node:worker_threads";
import { messageOf, readAtMost } from "@bulrush/base";
import { readIfExists } from "@bulrush/base/files";
import { type HttpServerHandle, serveHttp } from "@bulrush/runtime";
import { FairWorkers, type FairWorkersOptions } from "./fair-workers.ts";
import { httpError, httpStatusOf } from "./http-app.ts";
import { listenHost } from "./server-settings.ts";

/** A request whose body has not been read yet. */
export interface Review {
  /** Empty for a cluster-scoped object. Use it only to share resources: it is taken from the unparsed body. */
  readonly namespace: string;
  /** False if no token is configured. The answer must then not depend on the cluster, because anyone can ask. */
  readonly isAuthenticated: boolean;
  /** The time from the request's arrival until the answer is due. */
  readonly timeoutMs: number;
  /** Aborts when the answer is due or has been sent. */
  readonly signal: AbortSignal;
  /**
   * Calls the script's `run(body, input)` in the namespace's turn. Call it once. Rejects like {@link FairWorkers.run},
   * with HTTP status 413 if the body is too large, and with 400 if the script returns undefined.
   */
  run<Result>(input: unknown, transfer?: readonly Transferable[]): Promise<Result>;
  /** Returns whether this or another review of the namespace has a thread now. */
  isRunning(): boolean;
}

/** The response of an AdmissionReview. By default, `uid` is the one at the start of the body. */
export interface AdmissionDecision {
  readonly uid?: string;
  readonly allowed: boolean;
  readonly status?: { readonly code: number; readonly message: string; readonly details?: object };
  readonly warnings: readonly string[];
  /** A mutating webhook's JSON patch, in Base64. */
  readonly patch?: string;
  readonly patchType?: "JSONPatch";
}

export interface WebhookOptions extends FairWorkersOptions {
  readonly config: Readonly<Record<"ServerHost" | `Webhook${"Cert" | "Key" | "Token"}File`, string>> & {
    /** 0 or less for any free port. */
    readonly WebhookPort: number;
  };
  readonly path: `/${string}`;
  /** If this rejects, the response has an error status, and the API server admits the object. */
  readonly decide: (review: Review) => Promise<AdmissionDecision>;
  /**
   * A second webhook, which is served only with a token. It does not wait for a worker thread, so register it only for
   * objects that tenants cannot write.
   */
  readonly trusted?: {
    readonly path: `/${string}`;
    readonly decide: (body: Buffer, signal: AbortSignal) => Promise<AdmissionDecision>;
  };
  readonly onUnauthorized: () => void;
}

/** Open webhook connections. Beyond this number, the address with the most loses its oldest. */
const MAX_CONNECTIONS = 256;
/** Fits two versions of the largest object that an API server accepts, unless they are padded with escapes. */
const MAX_BODY_BYTES = 7 * 1024 * 1024;
/** An API server writes the uid and the namespace within this many bytes, before the objects. */
const HEAD_BYTES = 2048;
/** The part of the API server's timeout that is left for the connection and the response. */
const MARGIN_MS = 500;
/** Kubernetes' default and maximum of `timeoutSeconds`. */
const TIMEOUT_SECONDS = { default: 10, max: 30 };

/**
 * Serves `POST /PATH/TOKEN`. API servers rarely present a client certificate, so the token identifies them.
 *
 * The main thread never parses a tenant's review. A body is read only in its turn, so waiting reviews take little memory.
 */
export function serveWebhook(options: WebhookOptions): HttpServerHandle {
  const { config, clock, logger } = options;
  const workers = new FairWorkers(options);
  if (!existsSync(config.WebhookTokenFile))
    logger.warn("The webhook has no token, and checks each object alone", { file: config.WebhookTokenFile });

  async function answer(request: IncomingMessage, done: AbortController): Promise<object> {
    // The file is read for each request, so that a new token needs no restart.
    const token = readIfExists(config.WebhookTokenFile)?.trim() || undefined;
    const [path = "", query = ""] = (request.url ?? "").split("?");
    const trusted = options.trusted && path.startsWith(options.trusted.path) ? options.trusted : undefined;
    // Comparing digests keeps the time of the comparison independent of the token.
    const hasToken =
      token !== undefined && hash("sha256", path) === hash("sha256", `${(trusted ?? options).path}/${token}`);
    if (!hasToken && (token !== undefined || trusted !== undefined)) {
      options.onUnauthorized();
      throw httpError(403, "The path does not have the webhook's token");
    }
    // The API server states how long it waits.
    const seconds = Number(/\btimeout=([1-9]\d*)s/.exec(query)?.[1] ?? TIMEOUT_SECONDS.default);
    const timeoutMs = 1000 * Math.min(seconds, TIMEOUT_SECONDS.max) - MARGIN_MS;
    const { signal } = done;
    const cancel = clock.after(timeoutMs, () => done.abort(new Error(`timed out after ${timeoutMs} ms`)));
    signal.addEventListener("abort", () => cancel());
    const head = await readHead(request, signal);
    const headText = head.toString("latin1", 0, HEAD_BYTES);
    const uid = /"uid": ?"([^"]*)"/.exec(headText)?.[1];
    const namespace = /"namespace": ?"([^"]*)"/.exec(headText)?.[1] ?? "";
    const review: Review = {
      namespace,
      isAuthenticated: token !== undefined,
      timeoutMs,
      signal,
      async run<Result>(argument: unknown, transfer: readonly Transferable[] = []) {
        const input = async () => [await readBody(request, head), argument];
        const result = await workers.run<Result | undefined>({ owner: namespace, timeoutMs, signal, input, transfer });
        if (result === undefined) throw httpError(400, "Expected an AdmissionReview");
        return result;
      },
      isRunning: () => workers.isRunning(namespace),
    };
    const decision = trusted
      ? await trusted.decide(await readBody(request, head), signal)
      : await options.decide(review);
    return { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", response: { uid, ...decision } };
  }

  async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const done = new AbortController();
    response.once("close", () => done.abort(new Error("the connection is closed")));
    const body = await answer(request, done).catch((error: unknown) => {
      response.statusCode = httpStatusOf(error) ?? 500;
      if (response.statusCode === 403) response.setHeader("connection", "close");
      if (response.statusCode === 500 && !done.signal.aborted) logger.error("Failed to review an object", { error });
      return { error: messageOf(error) };
    });
    // A client that cannot finish sending its body may never read the answer.
    request.resume();
    response.setHeader("content-type", "application/json").end(JSON.stringify(body));
  }

  const server = serveHttp({
    name: "webhook",
    host: listenHost(config.ServerHost, true),
    port: Math.max(0, config.WebhookPort),
    tls: { keyFile: config.WebhookKeyFile, certFile: config.WebhookCertFile, caFile: "", clientAuth: "NoClientCert" },
    maxConnections: MAX_CONNECTIONS,
    handler: (request, response) => void handle(request, response),
    clock,
    logger,
  });
  return { listening: server.listening, close: () => server.close().then(() => workers.stop()) };
}

/** Reads at least `HEAD_BYTES` of the body, or all of it. */
async function readHead(request: IncomingMessage, signal: AbortSignal): Promise<Buffer> {
  let head = Buffer.alloc(0);
  while (head.length < HEAD_BYTES) {
    // Take all that is buffered. Otherwise "readable" fires again at once, and the loop starves the event loop.
    const chunk = request.read() as Buffer | null;
    if (chunk !== null) head = Buffer.concat([head, chunk]);
    else if (request.complete) break;
    else await once(request, "readable", { signal });
  }
  return head;
}

async function readBody(request: IncomingMessage, head: Buffer): Promise<Buffer> {
  const rest = await readAtMost(request.iterator({ destroyOnReturn: false }), MAX_BODY_BYTES - head.length);
  if (rest === undefined) throw httpError(413, `the review exceeds ${MAX_BODY_BYTES / 2 ** 20} MiB`);
  return Buffer.concat([head, rest]);
}
