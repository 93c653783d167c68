/**
 * Beside another CNI plugin, a new node can start pods before its agent has written any rule. This webhook therefore
 * adds the startup taint to a new Node, if the Node gets an agent that will remove it.
 */
import { hasCode, tryParseJson } from "@bulrush/base";
import { isStartupTaint } from "@bulrush/datastore";
import { ADDED_TAINT_VALUE, KARPENTER_STARTUP_TAINT, STARTUP_TAINT } from "@bulrush/model";
import type { Logger } from "@bulrush/runtime";
import { type AdmissionDecision, httpError } from "@bulrush/server-runtime";
import type { V1DaemonSet, V1PodSpec } from "@kubernetes/client-node";
import * as v from "valibot";
import { coversNode, isRealLinuxNode } from "./agent-coverage.ts";

export interface TaintReviewOptions {
  readonly logger: Logger;
  /** Returns whether the taint is turned on, and the cluster enforces a policy. */
  readonly isNeeded: () => boolean;
  /** Reads the agents' DaemonSet. It must settle well before the API server gives up on the webhook. */
  readonly readDaemonSet: () => Promise<V1DaemonSet | undefined>;
}

const UNCHANGED: AdmissionDecision = { allowed: true, warnings: [] };

const nodeTaint = v.object({ key: v.string(), value: v.exactOptional(v.string()), effect: v.string() });
const newNode = v.object({
  metadata: v.object({ name: v.optional(v.string(), ""), labels: v.optional(v.record(v.string(), v.string()), {}) }),
  spec: v.object({ taints: v.optional(v.array(nodeTaint), []) }),
});
type NewNode = v.InferOutput<typeof newNode>;

const admissionReview = v.object({
  request: v.object({ kind: v.object({ kind: v.literal("Node") }), object: newNode }),
});

export class TaintReviewer {
  readonly #options: TaintReviewOptions;
  #lastDaemonSet: V1DaemonSet | undefined;

  constructor(options: TaintReviewOptions) {
    this.#options = options;
  }

  /** Answers an AdmissionReview in JSON, and never refuses its Node. Rejects with HTTP status 400 for another body. */
  async review(body: Uint8Array): Promise<AdmissionDecision> {
    const { logger, isNeeded } = this.#options;
    const parsed = v.safeParse(admissionReview, tryParseJson(new TextDecoder().decode(body)));
    if (!parsed.success) throw httpError(400, "Expected an AdmissionReview of a Node");
    const node = parsed.output.request.object;
    const { taints } = node.spec;
    if (!isNeeded() || taints.some(isStartupTaint) || !isRealLinuxNode(node)) return UNCHANGED;
    const agentPod = await this.#readAgentPod();
    if (agentPod === undefined || !coversNode(agentPod, node)) return UNCHANGED;

    const key = isOfKarpenter(node) ? KARPENTER_STARTUP_TAINT : STARTUP_TAINT;
    const taint = { key, value: ADDED_TAINT_VALUE, effect: "NoSchedule" };
    const addition =
      taints.length > 0 ? { path: "/spec/taints/-", value: taint } : { path: "/spec/taints", value: [taint] };
    logger.info("Added the startup taint to a new Node", { node: node.metadata.name, taint: key });
    return { ...UNCHANGED, patchType: "JSONPatch", patch: btoa(JSON.stringify([{ op: "add", ...addition }])) };
  }

  async #readAgentPod(): Promise<V1PodSpec | undefined> {
    try {
      this.#lastDaemonSet = await this.#options.readDaemonSet();
    } catch (error) {
      this.#options.logger.warn("Failed to read the agents' DaemonSet for the startup taint", { error });
      // Without its role, Typha could not remove the taint. An API server that a scale-up overloads is no such reason.
      if (hasCode(error, "KUBE_UNAUTHORIZED")) return undefined;
    }
    return this.#lastDaemonSet?.spec?.template.spec;
  }
}

function isOfKarpenter({ metadata, spec }: NewNode): boolean {
  return (
    "karpenter.sh/nodepool" in metadata.labels || spec.taints.some(({ key }) => key === "karpenter.sh/unregistered")
  );
}
