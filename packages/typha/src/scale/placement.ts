/**
 * Each replica needs a node of its own for its host port. A replica that fits nowhere stays Pending, which stalls
 * rollouts and drains. This module counts the replicas that fit, by the rules in
 * https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/. It ignores free resources, because Typha's
 * priority lets it preempt other pods.
 */
import type { V1Node, V1Pod } from "@kubernetes/client-node";
import { canSchedule, selects } from "@bulrush/kube/scheduling";

const NOT_READY = "node.kubernetes.io/not-ready";
const REVISION_LABEL = "pod-template-hash";

/** Counts the replicas that fit on the nodes that it has been given. */
export class Placement {
  /** The newest pod, which during a rollout has the constraints that will remain. */
  readonly #template: V1Pod;
  /** The nodes that have a replica. They count even if cordoned, or scaling down could remove a serving replica. */
  readonly #occupied = new Set<string>();
  readonly #terminating = new Set<string>();
  readonly #usable = new Set<string>();
  /** For each topology key by which the replicas repel each other, the domains of the usable nodes. */
  readonly #domains = new Map<string, Set<string>>();
  /** The revisions of the Deployment whose replicas have a node. */
  readonly #scheduledRevisions = new Set<string | undefined>();
  #fitsAnyNode = false;

  /** Takes all pods of the Deployment. */
  constructor(pods: readonly V1Pod[]) {
    const createdMs = (pod: V1Pod): number => pod.metadata?.creationTimestamp?.getTime() ?? 0;
    this.#template = pods.toSorted((a, b) => createdMs(b) - createdMs(a))[0] ?? {};
    for (const { metadata, spec, status } of pods) {
      if (spec?.nodeName === undefined || status?.phase === "Failed" || status?.phase === "Succeeded") continue;
      const nodes = metadata?.deletionTimestamp === undefined ? this.#occupied : this.#terminating;
      nodes.add(spec.nodeName);
      this.#scheduledRevisions.add(metadata?.labels?.[REVISION_LABEL]);
    }
    const { metadata, spec } = this.#template;
    const terms = spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
    for (const { labelSelector, topologyKey } of terms)
      if (labelSelector && selects(labelSelector, metadata?.labels ?? {})) this.#domains.set(topologyKey, new Set());
  }

  /** A label selector for the API server that every usable node matches. */
  get nodeSelector(): string {
    const labels = Object.entries(this.#template.spec?.nodeSelector ?? {});
    return labels.map(([key, value]) => `${key}=${value}`).join(",");
  }

  /** The number of replicas that have a node. */
  get scheduled(): number {
    return this.#occupied.size;
  }

  /** The number of replicas that fit, including the scheduled ones. */
  get capacity(): number {
    let count = this.#usable.union(this.#occupied).size;
    for (const domains of this.#domains.values()) count = Math.min(count, domains.size);
    return Math.max(this.scheduled, count);
  }

  /** True if a rollout's pods fit on none of the given nodes, even after the old replicas have left. */
  get isRolloutUnschedulable(): boolean {
    const revision = this.#template.metadata?.labels?.[REVISION_LABEL];
    return this.scheduled > 0 && !this.#scheduledRevisions.has(revision) && !this.#fitsAnyNode;
  }

  add(node: V1Node): void {
    const { name = "", labels = {} } = node.metadata ?? {};
    const fits = canSchedule(this.#template.spec ?? {}, node);
    this.#fitsAnyNode ||= fits;
    if (!fits && !this.#occupied.has(name)) return;
    // A broken node cannot finish deleting a pod, so the host port stays taken.
    if (this.#terminating.has(name) && node.spec?.taints?.some(({ key }) => key === NOT_READY)) return;
    this.#usable.add(name);
    // Anti-affinity does not restrict a node that lacks the label.
    for (const [key, domains] of this.#domains) domains.add(labels[key] ?? `node/${name}`);
  }
}
