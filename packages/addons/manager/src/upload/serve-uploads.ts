/** The port to which agents upload flows. A node may be compromised, so everything in an upload is untrusted. */
import { TLSSocket } from "node:tls";
import type { FastifyRequest } from "fastify";
import { putRecent, sleep } from "@bulrush/base";
import { checkIdentity, identityOf } from "@bulrush/proto";
import type { FlowUpload, UploadReceipt } from "@bulrush/proto/flows";
import {
  type Auth,
  createHttpApp,
  type HttpApp,
  httpError,
  requestListener,
  requireLocalUser,
  serverPortAccess,
} from "@bulrush/server-runtime";
import { type HttpServerHandle, serveHttp } from "@bulrush/runtime";
import type { Context } from "../context.ts";
import { OVERDUE_MS } from "../record/read/running-time.ts";
import type { RecordWriter } from "../record/create-record.ts";
import { normalizeUpload, parseUpload } from "./parse-upload.ts";

/** An upload with a larger body is rejected with HTTP 413. */
const MAX_BODY_BYTES = 1024 * 1024;
/** The total size of the uploads in progress. Beyond half of it, only those below `SMALL_BODY_BYTES` are taken. */
const MAX_BUFFERED_BYTES = 64 * 1024 * 1024;
const SMALL_BODY_BYTES = 64 * 1024;
/** Open upload connections. Beyond this number, the address with the most loses its oldest. */
const MAX_CONNECTIONS = 10_000;
/** A flow is named only once the updates up to its time can have arrived. */
const SETTLE_MS = 1000;
/**
 * A measured clock offset within this distance of the node's known offset is attributed to the time in transit. A
 * larger difference gets HTTP 503 until a retry confirms it.
 */
const MAX_SKEW_MS = 2000;
const DELAYED = "The upload was delayed, or the clocks differ; send it again";

interface Arrival {
  /** Undefined without node identity. */
  readonly node: string | undefined;
  readonly atMs: number;
  done?: Promise<UploadReceipt>;
}

type UploadAuth = Pick<Auth, "identifyNode" | "checkLocalUser">;

const UPLOAD_PATH = "/v2/flows";

/** Serves the uploads, and the routes that `addRoutes` adds, which need no client certificate. */
export function serveUploads(
  { config, auth, clock, logger }: Pick<Context, "config" | "clock" | "logger"> & { auth: UploadAuth },
  record: Pick<RecordWriter, "store">,
  addRoutes: (app: HttpApp) => void,
): HttpServerHandle {
  const { ServerKeyFile: keyFile, ServerCertFile: certFile, CAFile: caFile, ClientCN, ClientURISAN } = config;
  const rule = { ...(ClientCN && { commonName: ClientCN }), ...(ClientURISAN && { uri: ClientURISAN }) };
  const arrivals = new WeakMap<FastifyRequest, Arrival>();
  const busy = new Set<string | undefined>();
  const clocks = new Map<string, { readonly offsetMs: number; readonly proposedMs?: number }>();
  let bufferedBytes = 0;

  /**
   * Returns the offset of a node's clock in milliseconds. A request that was delayed, as by a frozen manager, looks like
   * a wrong clock. A new offset therefore gets HTTP status 503, and is accepted only if the retry measures it again.
   */
  function offsetOf(node: string, measuredMs: number): number {
    const { offsetMs = 0, proposedMs = Infinity } = clocks.get(node) ?? {};
    const confirmedMs = [offsetMs, proposedMs].find((ms) => Math.abs(measuredMs - ms) <= MAX_SKEW_MS);
    const next = confirmedMs === undefined ? { offsetMs, proposedMs: measuredMs } : { offsetMs: confirmedMs };
    putRecent(clocks, node, next, 2 * MAX_CONNECTIONS);
    if (confirmedMs === undefined) throw httpError(503, DELAYED);
    return confirmedMs;
  }

  async function store(text: string, { node, atMs }: Arrival): Promise<UploadReceipt> {
    const parsed = parseUpload(text);
    if (node !== undefined && parsed.node !== node)
      throw httpError(403, `The token is for node ${node}, not for ${parsed.node}`);
    const clockOffsetMs = offsetOf(parsed.node, atMs - parsed.sentMs);
    const upload = normalizeUpload(parsed, clockOffsetMs, atMs + MAX_SKEW_MS);
    const waitMs = latestTimeIn(upload) + SETTLE_MS - clock.nowMs();
    if (waitMs > 0) await sleep(clock, waitMs);
    // Awaiting the commit here would keep the parsed upload in memory.
    return record
      .store({ ...upload, isAuthenticated: node !== undefined })
      .then((receipt) => ({ ...receipt, clockOffsetMs }));
  }

  const { host, checkLocalUser } = serverPortAccess(config, auth, logger);
  const app = createHttpApp(logger);
  requireLocalUser(app, checkLocalUser);
  addRoutes(app);
  void app.register(async (scope) => {
    scope.addContentTypeParser("application/json", { parseAs: "string" }, (_request, body, done) => done(null, body));
    scope.addHook("onRequest", async (request, reply) => {
      const atMs = clock.nowMs();
      const { socket } = request;
      // Without TLS, any web page could otherwise post to a manager on its reader's host.
      if (request.headers.origin !== undefined) throw httpError(403, "A browser may not upload flows");
      if (socket instanceof TLSSocket) {
        const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
        const problem = certificate ? checkIdentity(identityOf(certificate), rule) : "A client certificate is required";
        if (problem !== undefined) throw httpError(403, problem);
      }
      const { node, refusal, isTransient } =
        (await auth.identifyNode?.(request.headers.authorization, request.ip)) ?? {};
      if (refusal !== undefined) throw httpError(isTransient === true ? 503 : 401, refusal);
      const bytes = Math.min(Number(request.headers["content-length"] ?? Infinity), MAX_BODY_BYTES);
      const limitBytes = bytes > SMALL_BODY_BYTES ? MAX_BUFFERED_BYTES / 2 : MAX_BUFFERED_BYTES;
      const isFull = bufferedBytes + bytes > limitBytes;
      if (isFull || busy.has(node) || socket.destroyed) throw httpError(429, "Too many uploads are in progress");
      if (node !== undefined) busy.add(node);
      bufferedBytes += bytes;
      const arrival: Arrival = { node, atMs };
      arrivals.set(request, arrival);
      // A client that hangs up keeps its slot until its upload has left the queue.
      reply.raw.once("close", () => {
        void Promise.allSettled([arrival.done]).then(() => {
          busy.delete(node);
          bufferedBytes -= bytes;
        });
      });
    });
    scope.post(UPLOAD_PATH, { bodyLimit: MAX_BODY_BYTES }, async (request, reply) => {
      const arrival = arrivals.get(request) as Arrival;
      arrival.done = store(String(request.body), arrival);
      const receipt = await arrival.done;
      return reply.code(receipt.staleRepeats.length > 0 ? 409 : 200).send(receipt);
    });
    // The record reports its own failures once, and not for every upload.
    scope.setErrorHandler<{ statusCode?: number; message: string }>(
      ({ statusCode = 500, message }, _request, reply) => {
        // A new connection may reach a healthy replica. But a delay means overload, which more handshakes would worsen.
        if (message !== DELAYED) reply.header("connection", "close");
        return reply.code(statusCode).send({ error: message });
      },
    );
  });
  return serveHttp({
    name: "uploads",
    host,
    port: Math.max(0, config.ServerPort),
    tls: keyFile === "" ? undefined : { keyFile, certFile, caFile, clientAuth: "VerifyClientCertIfGiven" },
    maxConnections: MAX_CONNECTIONS,
    // A TLS handshake for each of the agents' heartbeats would cost more than all their flows.
    keepAliveMs: OVERDUE_MS,
    handler: requestListener(app),
    clock,
    logger,
  });
}

function latestTimeIn({ flows, repeats }: FlowUpload): number {
  let latestMs = 0;
  for (const { lastMs } of flows) latestMs = Math.max(latestMs, lastMs);
  for (const [, , , lastMs] of repeats) latestMs = Math.max(latestMs, lastMs);
  return latestMs;
}
