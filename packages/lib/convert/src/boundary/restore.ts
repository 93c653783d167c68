/**
 * After the deadline of an unconfirmed change, the manager restores the previous spec, and may write nothing else.
 * The manager computes its write with these functions, and Typha's webhook checks the write with the same ones.
 */
import { isBlocking, type JsonObject, type Resource, ROLLBACK_ANNOTATIONS, sameValue } from "@bulrush/model";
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
  const hasInvalidAnnotation = issues.some((issue) => isBlocking(issue) && issue.path[1] === "annotations");
  return hasInvalidAnnotation ? undefined : rollback;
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
  const restored = { ...object, spec };
  const appliedText = annotations[LAST_APPLIED] ?? "";
  const applied = parseObject(appliedText);
  const recordsChange = hasUnconfirmedSpec(applied, object) || appliedText.includes(ROLLBACK_ANNOTATIONS.deadline);
  return recordsChange ? withLastApplied(restored, { ...applied, spec }) : restored;
}

/** Returns whether `object` has an unconfirmed change, and `manifest` has the spec of that change. */
function hasUnconfirmedSpec(manifest: JsonObject | undefined, object: Resource): boolean {
  if (manifest === undefined || readRollback(object) === undefined) return false;
  const manifestSpec = specOf({ ...object, spec: manifest["spec"] });
  return sameValue(manifestSpec, specOf(object));
}

/** Returns an object with `manifest` as the record of `kubectl apply`, or unchanged if that is too large to store. */
export function withLastApplied<T extends Resource>(object: T, manifest: object): T {
  const annotations = { ...object.metadata.annotations, [LAST_APPLIED]: JSON.stringify(manifest) };
  const keysAndValues = Object.entries(annotations).flat().join("");
  const bytes = new TextEncoder().encode(keysAndValues).length;
  if (bytes > MAX_ANNOTATION_BYTES) return object;
  return { ...object, metadata: { ...object.metadata, annotations } };
}
