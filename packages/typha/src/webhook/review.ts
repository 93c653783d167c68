/** Finds the reasons to refuse a write. See docs/reference/admission.md#validating-webhook. */
import { tryParseJson } from "@bulrush/base";
import {
  type Budget,
  checkRollback,
  type BudgetDemand,
  demandOf,
  LAST_APPLIED,
  type Problem,
  readRollback,
} from "@bulrush/convert";
import type { CalicoGroupVersion } from "@bulrush/datastore";
import { ENFORCED_KINDS, MIGRATED_BY } from "@bulrush/datastore/api-group";
import {
  applyDefaults,
  CALICO_CRD_V1,
  CALICO_V3,
  errorAt,
  fieldsOf,
  FORCE_DELETE_ANNOTATION,
  type Issue,
  type JsonObject,
  type Resource,
  ROLLBACK_ANNOTATIONS,
  sameValue,
  validateResource,
  warningAt,
} from "@bulrush/model";
import {
  type AdmissionRequest,
  asWarning,
  formatFindings,
  isError,
  isUnchanged,
  resourceOf,
  type Submitted,
  validateSubmitted,
} from "@bulrush/server-runtime/admission";
import { reviewRestore } from "./restore-review.ts";

export interface ReviewInput {
  readonly nowMs: number;
  readonly budget: Budget | undefined;
}

/** The result of checking a request without the cluster's state. Its size does not depend on that of the object. */
export interface Findings {
  readonly uid: string;
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  /** A valid object's demand on its namespace's budget. */
  readonly demand: BudgetDemand | undefined;
  /** The Calico API group that must be in use for the write to have its intended effect. */
  readonly requiredGroup: CalicoGroupVersion | undefined;
  /** Set if the request deletes an object to which `deletionRisk` may apply. */
  readonly deleted?: Deleted;
}

/** The parts of a deleted object that `deletionRisk` reads, and its API group. */
export type Deleted = Pick<Resource, "kind" | "metadata"> & { readonly apiVersion: CalicoGroupVersion };

/** Characters of one error in an admission response. Longer text is truncated. */
const MAX_ERROR_LENGTH = 1000;

/** Validates the object of a request and its rollback annotations. The manager's webhook gives the lint warnings. */
export function review(request: AdmissionRequest, input: ReviewInput): Findings {
  const { problems, demand } = findProblems(request, input);
  const errors = formatFindings(problems.filter(isError), MAX_ERROR_LENGTH);
  const warnings = formatFindings(problems.filter((each) => !isError(each)));
  const deleted = deletedObjectOf(request);
  return {
    uid: request.uid,
    errors,
    warnings,
    demand,
    requiredGroup: requiredGroupOf(request),
    ...(deleted && { deleted }),
  };
}

function deletedObjectOf({ object, oldObject }: AdmissionRequest): Deleted | undefined {
  if (object || !oldObject) return undefined;
  const { apiVersion, kind, metadata } = oldObject;
  if (apiVersion !== CALICO_CRD_V1 && apiVersion !== CALICO_V3) return undefined;
  // Typha may not have seen the lock yet.
  const isLocked = kind === "ClusterInformation" && fieldsOf(oldObject["spec"])["datastoreReady"] === false;
  if (isLocked) return undefined;
  // In the old API group, bulrushctl keeps an object's annotations inside one of them.
  const { annotations } = resourceOf(oldObject)?.metadata ?? metadata;
  const isForced = annotations?.[FORCE_DELETE_ANNOTATION] === "true";
  return isForced ? undefined : { apiVersion, kind: String(kind), metadata: { name: metadata.name } };
}

/** Deletions, edits of metadata such as finalizers, and the copies of Calico's migration are welcome in either group. */
function requiredGroupOf({ object, oldObject }: AdmissionRequest): CalicoGroupVersion | undefined {
  if (!object) return undefined;
  const { apiVersion, kind, metadata } = object;
  if (apiVersion !== CALICO_CRD_V1 && apiVersion !== CALICO_V3) return undefined;
  const isPolicy = String(kind).startsWith("Staged") || ENFORCED_KINDS.some((enforced) => enforced === kind);
  const isCleanup = oldObject && (metadata.deletionTimestamp || sameValue(contentOf(object), contentOf(oldObject)));
  const isMigrated = !oldObject && apiVersion === CALICO_V3 && metadata.annotations?.[MIGRATED_BY] !== undefined;
  return isPolicy && !isCleanup && !isMigrated ? apiVersion : undefined;
}

function findProblems(
  request: AdmissionRequest,
  { nowMs, budget }: ReviewInput,
): { readonly problems: readonly Problem[]; readonly demand?: BudgetDemand | undefined } {
  const { object, oldObject } = request;
  const ofManager = reviewRestore(request, resourceOf, nowMs);
  if (ofManager) return { problems: ofManager };
  if (!object) return { problems: [] };
  // A tool that applies the tried spec changes nothing, but its user takes the change for permanent.
  if (isUnchanged(request)) return { problems: request.managedSpec ? pendingDeadline(request, nowMs) : [] };
  const { deletionTimestamp } = object.metadata;
  const { entry, item, problems: found } = validateSubmitted(object, budget);
  if (entry === undefined) return { problems: found };
  const rollback = [...pendingDeadline(request, nowMs), ...checkRollback(resourceOf(oldObject), entry.resource, nowMs)];
  // A controller that removes its finalizer may also add empty fields to the spec.
  const isExempt = oldObject && (deletionTimestamp || sameValue(contentOf(object), contentOf(oldObject)));
  if (found.some(isError) && isExempt && validateSubmitted(oldObject, budget).problems.some(isError))
    return { problems: [...rollback, ...found.map(asWarning)] };
  const problems = [...found, ...rollback, ...droppedFields(object, oldObject)];
  return { problems, demand: item && !problems.some(isError) ? demandOf(item) : undefined };
}

/**
 * Refuses a write that keeps a pending deadline and changes what that deadline restores. Any other write that keeps it
 * gets a warning, because its author may not know of it.
 */
function pendingDeadline({ object, oldObject }: AdmissionRequest, nowMs: number): Issue[] {
  const key = ROLLBACK_ANNOTATIONS.deadline;
  const deadline = object?.metadata.annotations?.[key];
  if (deadline === undefined || deadline !== oldObject?.metadata.annotations?.[key]) return [];
  const policy = resourceOf(object);
  const rollback = policy && readRollback(policy);
  if (!rollback || rollback.deadlineMs <= nowMs) return [];
  const outcome = rollback.previous ? "return to its previous spec" : "be deleted";
  const fate = `Policy ${policy.metadata.name} will ${outcome} at the deadline ${deadline}`;
  const stored = resourceOf(oldObject);
  // A controller that removes its finalizer may also add empty fields to the spec.
  const isDeleting = object?.metadata.deletionTimestamp !== undefined;
  const isUndone = stored && !isDeleting && changesRestoredFields(stored, policy, rollback.metadata);
  if (!isUndone) return [warningAt([], `${fate}, despite this write. To keep it, run "bulrushctl confirm"`)];
  const remedy = `Try again once the pending change has ended: wait for the deadline, or run "bulrushctl confirm" or "bulrushctl rollback"`;
  return [errorAt([], `${fate}, which would undo this write. ${remedy}`)];
}

/** `restored` has the labels and annotations that the deadline restores, by keys such as `labels/team`. */
function changesRestoredFields(stored: Resource, written: Resource, restored: JsonObject = {}): boolean {
  const changesMetadata = (["labels", "annotations"] as const).some((field) => {
    const names = Object.keys({ ...stored.metadata[field], ...written.metadata[field] });
    const changed = names.filter((name) => stored.metadata[field]?.[name] !== written.metadata[field]?.[name]);
    return changed.some((name) => `${field}/${name}` in restored);
  });
  return changesMetadata || !sameValue(applyDefaults(stored).spec, applyDefaults(written).spec);
}

function contentOf({ metadata: _metadata, status: _status, ...content }: Submitted): JsonObject {
  return content;
}

/**
 * Returns the fields that the API server dropped from a Kubernetes NetworkPolicy before admission, as it does with
 * `kubectl apply --validate=false`. They remain in kubectl's annotation.
 */
function droppedFields(object: Submitted, oldObject: Submitted | null | undefined): readonly Issue[] {
  const text = object.metadata.annotations?.[LAST_APPLIED];
  const isNew = text !== undefined && text !== oldObject?.metadata.annotations?.[LAST_APPLIED];
  if (object["apiVersion"] !== "networking.k8s.io/v1" || !isNew) return [];
  const applied = tryParseJson(text);
  if (applied === undefined) return [];
  return validateResource(applied, 100)
    .filter(({ message }) => /^(?:Unknown field|This field does not belong)/.test(message))
    .map((issue) => ({ ...issue, message: `${issue.message} (in the annotation ${LAST_APPLIED})` }));
}
