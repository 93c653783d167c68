/** The port to which agents upload flows. Everything in an upload is a node's word, and may be hostile. */
import { TLSSocket } from "node:tls";
import type { FastifyRequest } from "fastify";
import { printable, putRecent, sleep, truncate } from "@bulrush/base";
import { canonicalAddress } from "@bulrush/ip";
import { checkIdentity, identityOf } from "@bulrush/proto";
import { flowUpload } from "@bulrush/proto/admin";
import type { FlowDecision, FlowUpload, UploadedFlow } from "@bulrush/proto/flows";
import { type Auth, createHttpApp, type HttpApp, httpError, requestListener } from "@bulrush/server";
import { type HttpServerHandle, serveHttp } from "@bulrush/service";
import * as v from "valibot";
import type { Context } from "../context.ts";
import { OVERDUE_MS } from "../record/coverage.ts";
import type { FlowRecorder } from "../record/create-record.ts";

const MAX_BODY_BYTES = 1024 * 1024;
/** The total size of the uploads in progress. Beyond half of it, only those below `SMALL_BODY_BYTES` are taken. */
const MAX_BUFFERED_BYTES = 64 * 1024 * 1024;
const SMALL_BODY_BYTES = 64 * 1024;
const MAX_CONNECTIONS = 10_000;
/** A flow is named only once the updates up to its time can have arrived. */
const SETTLE_MS = 1000;
/** A smaller difference between the clocks is taken for the time in transit. */
const MAX_SKEW_MS = 2000;
const MAX_COUNT = 2 ** 32;
const MAX_GAPS = 400;
const MAX_NAME_LENGTH = 253;

interface Arrival {
  /** Undefined without node identity. */
  readonly node: string | undefined;
  readonly atMs: number;
  done?: Promise<void>;
}

/** Serves `POST /v1/flows`, and the routes that `addRoutes` adds, which need no client certificate. */
export function serveUploads(
  { config, auth, clock, logger }: Pick<Context, "config" | "clock" | "logger"> & { auth: Pick<Auth, "identifyNode"> },
  record: Pick<FlowRecorder, "store">,
  addRoutes: (app: HttpApp) => void,
): HttpServerHandle {
  const { ServerKeyFile: keyFile, ServerCertFile: certFile, CAFile: caFile, ClientCN, ClientURISAN } = config;
  const rule = { ...(ClientCN && { commonName: ClientCN }), ...(ClientURISAN && { uri: ClientURISAN }) };
  const arrivals = new WeakMap<FastifyRequest, Arrival>();
  const busy = new Set<string | undefined>();
  const clocks = new Map<string, { readonly offsetMs: number; readonly proposedMs?: number }>();
  let bufferedBytes = 0;

  /** A request that has waited, as for a frozen manager, also looks like a wrong clock. Only a retry can tell. */
  function offsetOf(node: string, measuredMs: number): number {
    const { offsetMs = 0, proposedMs = Infinity } = clocks.get(node) ?? {};
    const confirmedMs = [offsetMs, proposedMs].find((ms) => Math.abs(measuredMs - ms) <= MAX_SKEW_MS);
    const next = confirmedMs === undefined ? { offsetMs, proposedMs: measuredMs } : { offsetMs: confirmedMs };
    putRecent(clocks, node, next, 2 * MAX_CONNECTIONS);
    if (confirmedMs === undefined) throw httpError(503, "The upload was delayed, or the clocks differ; send it again");
    return confirmedMs;
  }

  /** Does not wait for the commit itself, which would keep the parsed upload alive. */
  async function store(text: string, { node, atMs }: Arrival): Promise<void> {
    const parsed = parseUpload(text);
    if (node !== undefined && parsed.node !== node)
      throw httpError(403, `The token is for node ${node}, not for ${parsed.node}`);
    const upload = normalize(parsed, offsetOf(parsed.node, atMs - parsed.sentMs), atMs + MAX_SKEW_MS);
    const latestMs = upload.flows.reduce((latest, { lastMs }) => Math.max(latest, lastMs), 0);
    if (latestMs + SETTLE_MS > clock.nowMs()) await sleep(clock, latestMs + SETTLE_MS - clock.nowMs());
    return record.store({ ...upload, isAuthenticated: node !== undefined });
  }

  const app = createHttpApp(logger);
  addRoutes(app);
  void app.register(async (scope) => {
    scope.addContentTypeParser("application/json", { parseAs: "string" }, (_request, body, done) => done(null, body));
    scope.addHook("onRequest", async (request, reply) => {
      const [atMs, { socket }] = [clock.nowMs(), request];
      // Without TLS, any web page could otherwise post to a manager on its reader's host.
      if (request.headers.origin !== undefined) throw httpError(403, "A browser may not upload flows");
      if (socket instanceof TLSSocket) {
        const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
        const problem = certificate ? checkIdentity(identityOf(certificate), rule) : "A client certificate is required";
        if (problem !== undefined) throw httpError(403, problem);
      }
      const { node, refusal } = (await auth.identifyNode?.(request.headers.authorization)) ?? {};
      if (refusal !== undefined) throw httpError(401, refusal);
      const bytes = Math.min(Number(request.headers["content-length"] ?? Infinity), MAX_BODY_BYTES);
      const isFull = bufferedBytes + bytes > MAX_BUFFERED_BYTES / (bytes > SMALL_BODY_BYTES ? 2 : 1);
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
    scope.post("/v1/flows", { bodyLimit: MAX_BODY_BYTES }, async (request, reply) => {
      const arrival = arrivals.get(request) as Arrival;
      await (arrival.done = store(String(request.body), arrival));
      return reply.code(204).send();
    });
    // The record reports its own failures once, and not for every upload.
    scope.setErrorHandler<{ statusCode?: number; message: string }>(({ statusCode = 500, message }, _request, reply) =>
      reply.code(statusCode).header("connection", "close").send({ error: message }),
    );
  });
  return serveHttp({
    name: "uploads",
    host: config.ServerHost,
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

function parseUpload(text: string): FlowUpload {
  // Flows reach terminals. A reviver is slow, so it runs only on text that can have control characters.
  const escape = (key: string, value: unknown): unknown => {
    if (printable(key) !== key) return undefined;
    return typeof value === "string" ? printable(value) : value;
  };
  let value: unknown;
  try {
    value = /\\[^"]|[^ -~]/.test(text) ? JSON.parse(text, escape) : JSON.parse(text);
  } catch {
    throw httpError(400, "The upload is not JSON");
  }
  const result = v.safeParse(flowUpload, value, { abortEarly: true });
  if (result.success) return result.output;
  throw httpError(400, truncate(`${v.getDotPath(result.issues[0]) ?? "body"}: ${result.issues[0].message}`, 300));
}

/** Moves the times to the manager's clock, and bounds every value that is stored. Throws HTTP status 400. */
function normalize(upload: FlowUpload, offsetMs: number, latestMs: number): FlowUpload {
  const timeOf = (ms: number): number => Math.round(Math.max(1, Math.min(ms + offsetMs, latestMs)));
  const periodOf = (fromMs: number, toMs: number) => [timeOf(Math.min(fromMs, toMs)), timeOf(toMs)] as const;
  const nameOf = (name: string, field: string): string => {
    if (name.length <= MAX_NAME_LENGTH && !name.startsWith("/")) return name;
    throw httpError(400, `${field}: ${truncate(name, 40)} is not a valid name`);
  };
  const addressOf = (text: string): string => {
    const address = canonicalAddress(text);
    if (address !== undefined) return address;
    throw httpError(400, `flows: ${truncate(text, 40)} is not an IP address`);
  };
  const endOf = (end: UploadedFlow["source"]): UploadedFlow["source"] => {
    nameOf(end.peer?.namespace ?? "", "namespace");
    return { ...end, address: addressOf(end.address) };
  };
  // Any number of policies can select a pod.
  const shorten = (decision: FlowDecision): FlowDecision =>
    decision.isolatedBy ? { ...decision, isolatedBy: decision.isolatedBy.slice(0, 32) } : decision;
  const flows = upload.flows.map((flow) => {
    const [firstMs, lastMs] = periodOf(flow.firstMs, flow.lastMs);
    const ends = { source: endOf(flow.source), destination: endOf(flow.destination) };
    const counts = { count: Math.min(flow.count, MAX_COUNT), answered: Math.min(flow.answered, MAX_COUNT) };
    const decisions = { decision: shorten(flow.decision), ...(flow.staged && { staged: shorten(flow.staged) }) };
    return { ...flow, ...ends, ...counts, ...decisions, firstMs, lastMs };
  });
  if (upload.gaps.length > MAX_GAPS) throw httpError(400, `gaps: more than ${MAX_GAPS}`);
  const gaps = upload.gaps.map((gap) => {
    const [fromMs, toMs] = periodOf(gap.fromMs, gap.toMs);
    nameOf(gap.namespace ?? "", "namespace");
    return { ...gap, fromMs, toMs, message: truncate(gap.message, 400) };
  });
  const [fromMs, toMs] = periodOf(upload.fromMs, upload.toMs);
  const names = { node: nameOf(upload.node, "node"), stream: nameOf(upload.stream, "stream") };
  return { ...upload, ...names, fromMs, toMs, flows, gaps };
}
