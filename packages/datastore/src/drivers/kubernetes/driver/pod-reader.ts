/**
 * Most of the objects that Typha reads are pods, and most pod events say little that is new. This module decodes and
 * validates a pod only if nothing cheaper gives the same result:
 *
 * | Pod | Result comes from |
 * |---|---|
 * | Unscheduled, on the host's network, or deleted | Its name and node |
 * | Changed only in fields that policy does not read | The digest of its previous version |
 * | A running replica of a known template | The item of another replica |
 */
import { type ConversionOptions, isExample, podKeyOf, replicaOf } from "@bulrush/convert";
import { EncodedPod } from "@bulrush/kube";
import type { Item } from "../../../api/driver.ts";
import { PodDigests } from "./pod-digests.ts";
import { type ObjectResult, type PeekResult, readObject } from "./read-object.ts";
import type { SourceType } from "./source.ts";

/** The total size of the remembered templates, enough for about 2,000. Beyond it, the oldest are forgotten. */
const MAX_TEMPLATE_BYTES = 1024 * 1024;
/** The least that a template counts, because each one also retains an item. */
const MIN_TEMPLATE_BYTES = 512;

/**
 * Reads the pods of one list, and of the watches that continue it.
 *
 * Invariant: `#examples` and `#templates` describe the same pods, each in the last version that was read. A pod
 * that has been deleted is therefore not retained.
 */
export class PodReader {
  /** The revision up to which all pods have been read. The owner sets it before it hands the reader on. */
  revision = "";
  readonly #options: ConversionOptions;
  readonly #digests = new PodDigests();
  /** The item of one replica of each template, oldest first. */
  readonly #examples = new Map<string, Item>();
  /** The template of each of those replicas, by namespace and name. */
  readonly #templates = new Map<string, string>();
  #templateBytes = 0;

  constructor(options: ConversionOptions) {
    this.#options = options;
  }

  /** Returns what `readObject` returns for a listed or added pod. */
  read(pod: unknown, source: SourceType): ObjectResult {
    this.#digests.update(pod);
    return this.#convert(pod, source);
  }

  /** Like {@link read}, but the result is hidden if no field that policy reads has changed. */
  readModified(pod: unknown, source: SourceType): ObjectResult {
    const unchangedAt = this.#digests.update(pod);
    return unchangedAt ? { type: "hidden", revision: unchangedAt } : this.#convert(pod, source);
  }

  /** Like {@link read}, but the item may have only its key and revision. */
  readDeleted(pod: unknown, source: SourceType): ObjectResult | PeekResult {
    this.#digests.delete(pod);
    if (!isIdentified(pod)) return readObject(pod, source, this.#options);
    this.#forget(podIdOf(pod));
    const { revision } = pod;
    const key = podKeyOf(pod);
    return key === undefined ? { type: "hidden", revision } : { type: "unread", item: { ...key, revision } };
  }

  #convert(pod: unknown, source: SourceType): ObjectResult {
    if (!isIdentified(pod)) return readObject(pod, source, this.#options);
    const { revision } = pod;
    const id = podIdOf(pod);
    const template = pod.own === undefined ? undefined : pod.template;
    const example = template === undefined ? undefined : this.#examples.get(template);
    this.#forget(id);
    const replica = example && replicaOf(example, pod, this.#options);
    if (replica) return { type: "item", item: Object.assign(replica, { revision }) };
    if (podKeyOf(pod) === undefined) return { type: "hidden", revision };
    const result = readObject(pod, source, this.#options);
    if (result.type === "item" && template !== undefined && isExample(result.item))
      this.#remember(id, template, result.item);
    return result;
  }

  #remember(id: string, template: string, item: Item): void {
    if (this.#examples.has(template)) return;
    this.#examples.set(template, item);
    this.#templates.set(id, template);
    this.#templateBytes += bytesOf(template);
    if (this.#templateBytes <= MAX_TEMPLATE_BYTES) return;
    // Forgetting many at once avoids stepping over the map's deleted entries for each new template.
    for (const oldest of this.#templates.keys()) {
      this.#forget(oldest);
      if (this.#templateBytes <= 0.9 * MAX_TEMPLATE_BYTES) return;
    }
  }

  #forget(id: string): void {
    const template = this.#templates.get(id);
    if (template === undefined) return;
    this.#templates.delete(id);
    this.#examples.delete(template);
    this.#templateBytes -= bytesOf(template);
  }
}

/** Returns false for a pod in JSON, and for one that only `readObject` can describe as malformed. */
function isIdentified(pod: unknown): pod is EncodedPod {
  return pod instanceof EncodedPod && pod.name !== "" && pod.namespace !== "" && pod.revision !== "";
}

function podIdOf({ namespace, name }: EncodedPod): string {
  return `${namespace}/${name}`;
}

function bytesOf(template: string): number {
  return Math.max(template.length, MIN_TEMPLATE_BYTES);
}
