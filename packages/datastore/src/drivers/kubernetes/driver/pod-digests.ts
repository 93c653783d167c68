import { hash, randomUUID } from "node:crypto";
import { hashSuffix } from "@bulrush/base";
import { EncodedPod } from "@bulrush/kube";

/** A power of two. The table takes 2 MiB, of which only the pages in use are resident. */
const SLOTS = 2 ** 18;

/**
 * Recognizes the pod events that change nothing that policy reads, such as those for conditions and container states.
 *
 * Invariant: a slot has the digest of the last recorded pod whose name maps to it. A pod that loses its slot to another
 * therefore counts as changed, which only costs time.
 */
export class PodDigests {
  #digests: Float64Array | undefined;
  /** A digest has only 52 bits. Without a secret, a tenant could find two sets of labels that share one. */
  readonly #secret = randomUUID();

  /** Records a version of a pod. Returns its resourceVersion if nothing else differs from the previous version. */
  update(pod: unknown): string | undefined {
    // A pod that comes as JSON has no digest, and may outdate one.
    if (!(pod instanceof EncodedPod)) return void (this.#digests = undefined);
    const { own, template } = pod;
    const slot = slotOf(pod);
    const hex = own && template && hash("sha1", `${this.#secret}${own.length} ${own}${template}`);
    const digest = hex ? Number.parseInt(hex.slice(0, 13), 16) : Number.NaN;
    this.#digests ??= new Float64Array(SLOTS);
    const isUnchanged = this.#digests[slot] === digest;
    this.#digests[slot] = digest;
    return isUnchanged ? pod.revision : undefined;
  }

  delete(pod: unknown): void {
    if (!(pod instanceof EncodedPod)) this.#digests = undefined;
    else if (this.#digests !== undefined) this.#digests[slotOf(pod)] = Number.NaN;
  }
}

function slotOf({ namespace, name }: EncodedPod): number {
  return hashSuffix(hashSuffix(0, namespace, Infinity), name, Infinity) & (SLOTS - 1);
}
