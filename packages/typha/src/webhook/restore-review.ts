/** Decides the manager's writes to policies. See docs/reference/admission.md#writes-of-the-manager. */
import { expiredRollback, withRollback } from "@bulrush/convert";
import { withPreviousVersion } from "@bulrush/datastore/manifests";
import { errorAt, type Issue, type Resource, sameValue, STATUS_ANNOTATION } from "@bulrush/model";

type Submitted = Pick<Resource, "spec"> & { readonly metadata: Partial<Record<"labels" | "annotations", unknown>> };

interface Write<T> {
  readonly userInfo?: { readonly username?: string | undefined } | undefined;
  readonly object?: T | null | undefined;
  readonly oldObject?: T | null | undefined;
}

/** As in the chart's match conditions. */
const MANAGER = /^system:serviceaccount:[^:]+:bulrush-manager$/;

/**
 * Returns the errors of an update or deletion by the manager at Unix time `nowMs`, or undefined for any other request.
 * It checks the spec, labels and annotations. An admission policy keeps the manager from changing anything else.
 *
 * @param resourceOf Reads an object as a datastore would.
 */
export function reviewRestore<T extends Submitted>(
  { userInfo, object, oldObject }: Write<T>,
  resourceOf: (object: T) => Resource | undefined,
  nowMs: number,
): Issue[] | undefined {
  if (!oldObject || !MANAGER.test(userInfo?.username ?? "")) return undefined;
  const stored = resourceOf(oldObject);
  const rollback = stored && expiredRollback(stored, nowMs);
  const restored = rollback?.previous && (withPreviousVersion(oldObject as T & Resource) as T & Resource);
  const allowed = restored ? [oldObject, restored, withRollback(restored, undefined) as T & Resource] : [oldObject];
  // The API server adds defaults to a restored spec.
  const contentOf = (each: T): unknown[] => [
    resourceOf(each)?.spec ?? each.spec,
    each.metadata.labels ?? {},
    { ...(each.metadata.annotations as object), [STATUS_ANNOTATION]: "" },
  ];
  const written = object && contentOf(object);
  const mayDelete = rollback && !restored;
  const isAllowed = written ? allowed.some((each) => sameValue(contentOf(each), written)) : mayDelete;
  const message =
    "The manager may only restore the previous spec of a policy whose deadline has passed, or delete one that has none";
  return isAllowed ? [] : [errorAt([], message)];
}
