/** Computes the only writes that the manager may make after a deadline. Typha's webhook holds it to these same functions. */
import { isBlocking, type Resource, ROLLBACK_ANNOTATIONS, sameValue } from "@bulrush/model";
import {
  parseObject,
  readRollback,
  readRollbackAnnotations,
  specOf,
  type SpecRollback,
} from "../rollback/annotations.ts";
import { toItem } from "./datastore.ts";

/** The manifest that `kubectl apply` wrote last. */
export const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
/** The API server's limit for the keys and values of an object's annotations. */
const MAX_ANNOTATION_BYTES = 262_144;

/**
 * Returns the rollback of a policy whose deadline has passed at Unix time `nowMs`, even if it already has its previous
 * spec. Returns undefined if an annotation is invalid: agents then enforce something else than the recorded spec, and a
 * typo must not delete a policy.
 */
export function expiredRollback(resource: Resource, nowMs: number): SpecRollback | undefined {
  const rollback = readRollbackAnnotations(resource);
  if (rollback === undefined || nowMs < rollback.deadlineMs) return undefined;
  const issues = [...rollback.issues, ...(toItem(resource)?.issues ?? [])];
  return issues.some((issue) => isBlocking(issue) && issue.path[1] === "annotations") ? undefined : rollback;
}

/**
 * Returns a Kubernetes object, in its stored form, with the previous spec in place. It keeps its deadline.
 *
 * `kubectl apply` removes only the fields that its annotation lists. If that records the change, it gets the restored
 * spec too. Otherwise applying the reverted file again would leave the rules that the file omits.
 */
export function withPreviousSpec<T extends Resource>(object: T): T {
  const { annotations = {} } = object.metadata;
  const spec = readRollbackAnnotations(object)?.previous;
  const applied = parseObject(annotations[LAST_APPLIED] ?? "");
  const hasNewSpec =
    applied && readRollback(object) && sameValue(specOf({ ...object, spec: applied["spec"] }), specOf(object));
  if (!hasNewSpec && !annotations[LAST_APPLIED]?.includes(ROLLBACK_ANNOTATIONS.deadline)) return { ...object, spec };
  return withLastApplied({ ...object, spec }, { ...applied, spec });
}

/** Returns an object with `manifest` as the record of `kubectl apply`, or unchanged if that is too large to store. */
export function withLastApplied<T extends Resource>(object: T, manifest: object): T {
  const annotations = { ...object.metadata.annotations, [LAST_APPLIED]: JSON.stringify(manifest) };
  const bytes = new TextEncoder().encode(Object.entries(annotations).flat().join("")).length;
  return bytes <= MAX_ANNOTATION_BYTES ? { ...object, metadata: { ...object.metadata, annotations } } : object;
}
