/**
 * Serves the webhook that warns and never refuses. See docs/reference/admission.md#advice-webhook.
 *
 * ```
 *  API server --review--> main thread --body--> worker: parse, validate, replay, lint
 *                           StoredIndex <--------- asks for the keys and flows that it needs
 *                           flow record ---------> one message for each
 * ```
 */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import { messageOf, withTimeout } from "@bulrush/base";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import {
  type AccessReviewer,
  type AdmissionDecision,
  type Review,
  serveWebhook,
  httpStatusOf,
  tenantOf,
  type UserInfo,
} from "@bulrush/server-runtime";
import type { HttpServerHandle } from "@bulrush/runtime";
import { queryAs } from "../api/tenant-view.ts";
import type { Context } from "../context.ts";
import type { RecordWriter } from "../record/create-record.ts";
import type { QueryOptions } from "../record/query-runner.ts";
import { chunks } from "../record/storage/chunks.ts";
import type { Ref, StoredIndex } from "./stored-index.ts";
import { followUnusedGroup, type GroupContext } from "./unused-group.ts";

export interface AdviceInput {
  readonly nowMs: number;
  readonly port: MessagePort;
  /** Whether the worker may ask for keys and flows. */
  readonly hasCluster: boolean;
  /** The Calico API version whose objects are not enforced. A write to one changes nothing, so it gets no advice. */
  readonly unusedGroup: string | undefined;
}

type FlowRead = { readonly user: UserInfo; readonly namespace: string | undefined } & Pick<QueryOptions, "selectors">;
type Read = { readonly refs: readonly Ref[]; readonly limit: number } | FlowRead;
/** A worker asks for keys or flows, or states the warnings to give if it is terminated, which has no reply. */
export type AdviceQuestion = Read | { readonly warnings: readonly string[] };
/** Any number of items, and then the end. */
export type AdviceReply = { readonly item: unknown } | { readonly error: string | undefined };

const WORKER_HEAP_MIB = 256;
/** How long the main thread copies items to a worker before it lets uploads and updates run. */
const SLICE_MS = 5;
const UNFINISHED = "This change was not checked for broken connections in time; run bulrushctl diff --live";

/** Returns undefined if no certificate is configured. */
export function serveAdvice(
  context: GroupContext & Pick<Context, "config" | "metrics">,
  reviewer: Pick<AccessReviewer, "canReadFlows">,
  record: Pick<RecordWriter, "query">,
  index: StoredIndex,
): HttpServerHandle | undefined {
  const { config, clock, logger, metrics } = context;
  if (config.WebhookCertFile === "") return undefined;
  const getUnusedGroup = followUnusedGroup(context);
  const results = metrics.counterFamily({
    name: "bulrush_manager_admission_reviews",
    help: "Requests to the advice webhook, by result",
    labels: ["result"],
  });
  const count = (result: "complete" | "incomplete" | "unauthorized"): void => results.with({ result }).inc();

  /** Returns the record without its flows, and then pages of flows. JSON crosses threads faster than objects do. */
  async function readFlows({ user, namespace, selectors }: FlowRead, review: Review): Promise<Iterable<string>> {
    // Without this check, `queryAs` would narrow a ServiceAccount's cluster-wide query to its own namespace.
    if (!(await reviewer.canReadFlows(user, namespace))) return [];
    const query: FlowQuery = { verdict: "allow", ...(namespace !== undefined && { namespaces: [namespace] }) };
    // A review must not wait behind its user's own queries.
    const caller = `advice ${tenantOf(user.username ?? "")}`;
    // A database that hangs must leave time for lint.
    const read = (authorized: FlowQuery, readable?: ReadonlySet<string>): Promise<FlowRecord> =>
      withTimeout(clock, review.timeoutMs / 2, (expiry) =>
        record.query(authorized, { readable, selectors, caller, signal: AbortSignal.any([expiry, review.signal]) }),
      );
    const { flows, ...rest } = await queryAs(user, query, reviewer, read, clock.nowMs());
    return [rest, ...chunks(flows)].values().map((part) => JSON.stringify(part));
  }

  async function reply(port: MessagePort, question: Read, review: Review): Promise<void> {
    try {
      const items = "user" in question ? await readFlows(question, review) : index.read(question.refs, question.limit);
      let untilMs = clock.monotonicMs() + SLICE_MS;
      for (const item of items) {
        if (item !== undefined) port.postMessage({ item } satisfies AdviceReply);
        if (clock.monotonicMs() < untilMs) continue;
        await yieldToEventLoop(undefined, { signal: review.signal });
        untilMs = clock.monotonicMs() + SLICE_MS;
      }
      port.postMessage({ error: undefined } satisfies AdviceReply);
    } catch (error) {
      logger.debug("Failed to read the keys or flows for a review", { error });
      port.postMessage({ error: messageOf(error) } satisfies AdviceReply);
    }
  }

  async function decide(review: Review): Promise<AdmissionDecision> {
    const { port1: port, port2 } = new MessageChannel();
    const hasCluster = review.isAuthenticated && index.isLoaded;
    let warnings: readonly string[] = hasCluster ? [UNFINISHED] : [];
    port.on("message", (question: AdviceQuestion) => {
      if ("warnings" in question) ({ warnings } = question);
      else void reply(port, question, review);
    });
    try {
      const input: AdviceInput = { nowMs: clock.nowMs(), port: port2, hasCluster, unusedGroup: getUnusedGroup() };
      const decision = await review.run<AdmissionDecision>(input, [port2]);
      count("complete");
      return decision;
    } catch (error) {
      if (httpStatusOf(error) === 400) throw error;
      count("incomplete");
      logger.debug("Cut the advice for a write short", { namespace: review.namespace, error });
      // Typha refuses a review that is too large, which makes a warning pointless.
      return { allowed: true, warnings: httpStatusOf(error) === 413 ? [] : warnings };
    } finally {
      port.close();
    }
  }

  return serveWebhook({
    config,
    path: "/advise",
    script: new URL(`advice-worker.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
    heapMiB: WORKER_HEAP_MIB,
    decide,
    onUnauthorized: () => count("unauthorized"),
    clock,
    logger,
  });
}
