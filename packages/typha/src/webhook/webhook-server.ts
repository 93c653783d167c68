import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type Clock, ignoreMissing, messageOf } from "@bulrush/base";
import type { Budget } from "@bulrush/convert";
import { createHttpApp, requestListener } from "@bulrush/server";
import { type HttpServerHandle, type Logger, type Metrics, serveHttp } from "@bulrush/service";
import * as v from "valibot";
import type { TyphaConfig } from "../config/typha-table.ts";
import type { FlowAccess } from "../flows/flow-access.ts";
import type { Pipeline } from "../pipeline/pipeline.ts";
import { replayWarnings } from "./replay-warnings.ts";
import { ReviewQueue } from "./review-queue.ts";
import { admissionReview, review } from "./review.ts";
import { StoredIndex } from "./stored-index.ts";

export interface WebhookOptions {
  readonly config: TyphaConfig;
  /** The pipeline of the Felix stream. */
  readonly pipeline: Pick<Pipeline, "cache" | "ledger">;
  readonly flows: FlowAccess;
  readonly budget?: Budget | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const MAX_CONNECTIONS = 128;
/** Fits two versions of the largest object that an API server accepts. */
const MAX_BODY_BYTES = 7 * 1024 * 1024;
/** The limit if no token is configured, so that anyone can call. */
const MAX_ANONYMOUS_BODY_BYTES = 128 * 1024;
/** Maximum total size of the requests in progress that are larger than `SMALL_BODY_BYTES`. */
const MAX_BUFFERED_BYTES = 16 * 1024 * 1024;
const SMALL_BODY_BYTES = 64 * 1024;

/**
 * Serves the validating webhook at `POST /validate/TOKEN`. Every status but 200 makes the API server admit the object.
 *
 * API servers rarely present a client certificate, so the token identifies them. Without a token file, the answers do
 * not use the cluster's state, which would otherwise be open to anyone who can reach the port.
 */
export function serveWebhook(options: WebhookOptions): HttpServerHandle {
  const { config, pipeline, flows, budget, clock, logger, metrics } = options;
  const index = new StoredIndex(pipeline.cache);
  const queue = new ReviewQueue(clock, yieldToEventLoop);
  const results = metrics.counterFamily({
    name: "bulrush_typha_admission_reviews",
    help: "Requests to the validating webhook, by result",
    labels: ["result"],
  });
  const count = (result: "allowed" | "denied" | "unauthorized" | "overload"): void => results.with({ result }).inc();
  const skippedReplays = metrics.counter({
    name: "bulrush_typha_admission_replays_skipped",
    help: "Admitted writes that could not be checked against the flow record in time",
  });
  const skipReplay = (error: unknown): undefined => {
    skippedReplays.inc();
    logger.debug("Skipped the check for broken connections", { error: messageOf(error) });
  };
  let bufferedBytes = 0;
  if (!existsSync(config.WebhookTokenFile))
    logger.warn("The webhook has no token, and checks each object alone", { file: config.WebhookTokenFile });

  const app = createHttpApp(logger);
  // Parsing takes time too, so it waits for the request's turn.
  app.addContentTypeParser("application/json", { parseAs: "buffer" }, (_request, body, done) => done(null, body));
  app.decorateRequest("isAuthenticated", false);
  app.addHook("onRequest", async (request, reply) => {
    const token = readToken(config.WebhookTokenFile);
    const [path = ""] = request.url.split("?");
    // Comparing digests keeps the time of the comparison independent of the token.
    if (token !== undefined && hash("sha256", path) !== hash("sha256", `/validate/${token}`)) {
      count("unauthorized");
      return reply
        .code(403)
        .header("connection", "close")
        .send({ error: "The path does not have the webhook's token" });
    }
    request.setDecorator("isAuthenticated", token !== undefined);
    const bytes = Number(request.headers["content-length"] ?? MAX_BODY_BYTES);
    if (bytes <= SMALL_BODY_BYTES) return undefined;
    if (bufferedBytes + bytes > MAX_BUFFERED_BYTES || (token === undefined && bytes > MAX_ANONYMOUS_BODY_BYTES)) {
      count("overload");
      return reply.code(503).header("connection", "close").send({ error: "No capacity for a request of this size" });
    }
    bufferedBytes += bytes;
    reply.raw.once("close", () => (bufferedBytes -= bytes));
    return undefined;
  });
  app.post("/validate*", { bodyLimit: MAX_BODY_BYTES }, (request, reply) => {
    const body = Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0);
    // An API server writes the namespace before the objects. A wrong match only affects the order of requests.
    const [, namespace = ""] = /"namespace":"([^"]*)"/.exec(body.toString("latin1", 0, 1024)) ?? [];
    const startMs = clock.monotonicMs();
    const respond = async (): Promise<void> => {
      try {
        const parsed = v.safeParse(admissionReview, body.toString());
        if (!parsed.success) return void reply.code(400).send({ error: "Expected an AdmissionReview" });
        const { ledger } = pipeline;
        const cluster = ledger && request.getDecorator("isAuthenticated") ? { index, ledger } : undefined;
        const decision = review(parsed.output.request, { nowMs: clock.nowMs(), budget, cluster });
        count(decision.allowed ? "allowed" : "denied");
        const context = { index, flows, queue, clock, startMs, decision };
        const replayed =
          cluster && decision.allowed
            ? await replayWarnings(parsed.output.request, context).catch(skipReplay)
            : undefined;
        const { uid, allowed, status, warnings } = decision;
        const response = { uid, allowed, status, warnings: replayed ?? warnings };
        void reply.send({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", response });
      } catch (error) {
        void reply.send(error);
      }
    };
    const cancel = queue.add(namespace, () => void respond());
    reply.raw.once("close", () => cancel() && count("overload"));
  });

  return serveHttp({
    name: "webhook",
    host: config.ServerHost,
    port: config.WebhookPort,
    tls: { keyFile: config.WebhookKeyFile, certFile: config.WebhookCertFile, caFile: "", clientAuth: "NoClientCert" },
    maxConnections: MAX_CONNECTIONS,
    handler: requestListener(app),
    clock,
    logger,
  });
}

/** Reads the file for each request, so that a new token needs no restart. Throws if it exists but is unreadable. */
function readToken(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8").trim() || undefined;
  } catch (error) {
    return ignoreMissing(error);
  }
}
