/**
 * Beside another CNI plugin, a new node can start pods before its agent has written any rule. This webhook therefore
 * adds the startup taint to a new Node. The chart's match conditions send it only the Nodes that get an agent.
 *
 * A rollback runs only the hooks of the revision that it restores, which may not know the taint. So the webhook also
 * holds back the write that turns the taint off, until it has freed the Nodes.
 */
import { messageOf, tryParseJson } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { isStartupTaint } from "@bulrush/datastore";
import { ADDED_TAINT_VALUE, KARPENTER_STARTUP_TAINT, STARTUP_TAINT } from "@bulrush/model";
import type { Logger } from "@bulrush/runtime";
import { type AdmissionDecision, httpError } from "@bulrush/server-runtime";
import * as v from "valibot";
import type { TaintCluster } from "./taint-cluster.ts";

export interface TaintReviewOptions {
  readonly logger: Logger;
  readonly cluster: Pick<TaintCluster, "isTurnedOn" | "free">;
  readonly hasPolicy: () => boolean;
  /** Returns the Nodes that have a startup taint, whoever added it. */
  readonly taintedNodes: () => readonly string[];
}

/** Nodes that are freed at a time while a write waits. */
const CONCURRENCY = 20;
const UNCHANGED: AdmissionDecision = { allowed: true, warnings: [] };

const newNode = v.object({
  metadata: v.object({ name: v.optional(v.string()), labels: v.optional(v.record(v.string(), v.string()), {}) }),
  spec: v.object({ taints: v.optional(v.array(v.object({ key: v.string() })), []) }),
});
type NewNode = v.InferOutput<typeof newNode>;

const kind = <Name extends string>(name: Name) => v.object({ kind: v.literal(name) });
const admissionReview = v.object({
  request: v.union([
    v.object({ kind: kind("Node"), object: newNode }),
    v.object({ kind: kind("ServiceAccount"), dryRun: v.optional(v.boolean()) }),
  ]),
});

/** Answers an AdmissionReview in JSON, and never refuses its write. Rejects with HTTP status 400 for another body. */
export async function reviewTaint(body: Uint8Array, options: TaintReviewOptions): Promise<AdmissionDecision> {
  const parsed = v.safeParse(admissionReview, tryParseJson(new TextDecoder().decode(body)));
  if (!parsed.success) throw httpError(400, "Expected an AdmissionReview of a Node or a ServiceAccount");
  const { request } = parsed.output;
  if ("object" in request) return addTaint(request.object, options);
  return request.dryRun === true ? UNCHANGED : freeAllNodes(options);
}

async function addTaint(node: NewNode, { logger, cluster, hasPolicy }: TaintReviewOptions): Promise<AdmissionDecision> {
  const { taints } = node.spec;
  if (!hasPolicy() || taints.some(isStartupTaint)) return UNCHANGED;
  // A scale-up can overload the API server, which is no reason to leave its nodes open.
  const isTurnedOn = await cluster.isTurnedOn().catch(() => true);
  if (!isTurnedOn) return UNCHANGED;

  const key = isOfKarpenter(node) ? KARPENTER_STARTUP_TAINT : STARTUP_TAINT;
  const taint = { key, value: ADDED_TAINT_VALUE, effect: "NoSchedule" };
  const addition =
    taints.length > 0 ? { path: "/spec/taints/-", value: taint } : { path: "/spec/taints", value: [taint] };
  logger.info("Added the startup taint to a new Node", { node: node.metadata.name, taint: key });
  return { ...UNCHANGED, patchType: "JSONPatch", patch: btoa(JSON.stringify([{ op: "add", ...addition }])) };
}

function isOfKarpenter({ metadata, spec }: NewNode): boolean {
  return (
    "karpenter.sh/nodepool" in metadata.labels || spec.taints.some(({ key }) => key === "karpenter.sh/unregistered")
  );
}

async function freeAllNodes({ logger, cluster, taintedNodes }: TaintReviewOptions): Promise<AdmissionDecision> {
  const visited = new Set<string>();
  const failures: string[] = [];
  for (;;) {
    // Nodes can join until the write is stored.
    const unvisited = taintedNodes().filter((node) => !visited.has(node));
    const batch = unvisited.slice(0, CONCURRENCY);
    if (batch.length === 0) break;
    const removals = batch.map(async (node) => {
      visited.add(node);
      try {
        if (await cluster.free(node)) logger.info("Removed the startup taint", { node, reason: "it is turned off" });
      } catch (error) {
        logger.warn("Failed to remove the startup taint", { node, error });
        failures.push(messageOf(error));
      }
    });
    await Promise.all(removals);
  }
  if (failures.length === 0) return UNCHANGED;
  const link = docsLink("how-to/kubernetes.md#if-a-node-keeps-the-taint");
  return { allowed: true, warnings: [`Some Nodes keep Bulrush's startup taint. See ${link}`, ...failures.slice(0, 1)] };
}
