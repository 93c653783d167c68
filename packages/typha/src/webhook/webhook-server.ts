import { messageOf } from "@bulrush/base";
import { type Budget, BudgetLedger } from "@bulrush/convert";
import { notEnforcedMessage } from "@bulrush/datastore/api-group";
import { type AdmissionDecision, httpError, type Review, serveWebhook, httpStatusOf } from "@bulrush/server-runtime";
import type { DaemonRuntime, HttpServerHandle } from "@bulrush/runtime";
import type { TyphaConfig } from "../config/typha-table.ts";
import type { DatastoreConnection } from "../pipeline/datastore-connection.ts";
import type { Pipeline } from "../pipeline/pipeline.ts";
import { TaintReviewer, type TaintReviewOptions } from "../startup-taint/taint-review.ts";
import { reviewDeletion } from "./deletion-review.ts";
import type { Findings, ReviewInput } from "./review.ts";

export interface RefusalOptions extends Pick<DaemonRuntime, "clock" | "logger" | "metrics"> {
  readonly config: TyphaConfig;
  /** The pipeline of the Felix stream. */
  readonly pipeline: Pick<Pipeline, "isLocked" | "ledger" | "tiers" | "throttledPaths">;
  readonly datastore?: Pick<DatastoreConnection, "ignoresApiGroup">;
  readonly budget?: Budget | undefined;
  /** If set, the server also answers for the startup taint. */
  readonly taint?: TaintReviewOptions;
}

/** Fits the validation of the largest valid object, and the parsing of any body. */
const WORKER_HEAP_MIB = 256;

/** Serves the webhook that refuses invalid, over-budget and unenforceable objects, and unsafe deletions. Validation runs in a worker thread. */
export function serveRefusals(options: RefusalOptions): HttpServerHandle {
  const { config, pipeline, datastore, budget, taint, clock, logger, metrics } = options;
  const taintReviewer = taint && new TaintReviewer(taint);
  const results = metrics.counterFamily({
    name: "bulrush_typha_admission_reviews",
    help: "Requests to the validating webhook, by result",
    labels: ["result"],
  });
  const count = (result: "allowed" | "denied" | "unauthorized" | "overload"): void => results.with({ result }).inc();

  async function checkGroup(findings: Findings, { isAuthenticated, signal }: Review): Promise<Findings> {
    const { requiredGroup, errors } = findings;
    if (requiredGroup === undefined || errors.length > 0 || !isAuthenticated) return findings;
    if (!(await datastore?.ignoresApiGroup(requiredGroup, signal))) return findings;
    return { ...findings, errors: [notEnforcedMessage(requiredGroup)], demand: undefined };
  }

  async function checkDeletion(findings: Findings, { isAuthenticated, signal }: Review): Promise<Findings> {
    if (findings.deleted === undefined || !isAuthenticated) return findings;
    const refusal = await reviewDeletion(findings.deleted, options, signal);
    return refusal === undefined ? findings : { ...findings, errors: [...findings.errors, refusal] };
  }

  async function decide(review: Review): Promise<AdmissionDecision> {
    try {
      const validated = await review.run<Findings>({ nowMs: clock.nowMs(), budget } satisfies ReviewInput);
      const inGroup = await checkGroup(validated, review);
      const findings = await checkDeletion(inGroup, review);
      const ledger = review.isAuthenticated ? pipeline.ledger : undefined;
      const decision = decisionOf(findings, ledger ?? new BudgetLedger(budget));
      count(decision.allowed ? "allowed" : "denied");
      return decision;
    } catch (error) {
      if (httpStatusOf(error) === 400) throw error;
      count("overload");
      return refuseUnchecked(review, error);
    }
  }

  return serveWebhook({
    config,
    path: "/validate",
    script: new URL(`review-worker.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
    heapMiB: WORKER_HEAP_MIB,
    decide,
    // With a path of its own, a replica that does not know this webhook fails the call instead of refusing the Node.
    ...(taintReviewer && { trusted: { path: "/taint", decide: (body) => taintReviewer.review(body) } }),
    onUnauthorized: () => count("unauthorized"),
    clock,
    logger,
  });
}

/** Adds the effect on the namespace's budget to the findings. */
export function decisionOf(
  { uid, demand, ...found }: Findings,
  ledger: Pick<BudgetLedger, "review">,
): AdmissionDecision {
  const errors = [...found.errors];
  const warnings = [...found.warnings];
  const budgetIssues = demand ? ledger.review(demand) : [];
  for (const { severity, message } of budgetIssues) {
    if (severity === "error") errors.push(message);
    else warnings.push(message);
  }
  const status = { code: 403, message: errors.join("\n") };
  return { uid, allowed: errors.length === 0, ...(errors.length > 0 && { status }), warnings };
}

/**
 * Refuses an object that was not checked, or else its author could pad it, or flood its namespace, to get it admitted.
 * If another tenant may be the cause, it throws instead. The API server then admits the object, so no tenant can block another.
 */
function refuseUnchecked(review: Review, error: unknown): AdmissionDecision {
  const isLate = review.signal.aborted;
  if (!review.isAuthenticated) throw httpError(503, messageOf(error));
  const mayBeDelayedByOthers = isLate && (review.namespace === "" || !review.isRunning());
  if (mayBeDelayedByOthers) throw httpError(503, messageOf(error));
  const message = `Typha could not check this object: ${messageOf(error)}. Make it smaller, or write fewer objects at once`;
  // Kubernetes clients retry this status by themselves.
  const retry = (isLate || httpStatusOf(error) === 429) && { code: 429, details: { retryAfterSeconds: 1 } };
  return { allowed: false, status: { code: 413, message, ...retry }, warnings: [] };
}
