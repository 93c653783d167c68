/** Reads and writes the annotations of a change that reverts itself. See docs/how-to/change-policy.md. */
import { tryParseJson } from "@bulrush/base";
import {
  applyDefaults,
  errorAt,
  type FieldPath,
  formatTimestamp,
  isObject,
  type Issue,
  type JsonObject,
  MAX_RESOURCE_NESTING,
  plainDataIssue,
  policyKeyOf,
  type Resource,
  ROLLBACK_ANNOTATIONS,
  sameValue,
  warningAt,
} from "@bulrush/model";

const DEADLINE_PATH: FieldPath = ["metadata", "annotations", ROLLBACK_ANNOTATIONS.deadline];
export const PREVIOUS_PATH: FieldPath = ["metadata", "annotations", ROLLBACK_ANNOTATIONS.previous];

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/** The rollback of a resource. `previous` is a spec in the resource's own format, and is absent for a creation. */
export interface SpecRollback {
  readonly deadlineMs: number;
  readonly previous?: JsonObject;
  /** The labels and annotations that the change replaced, by keys such as `labels/team`. One that it added is null. */
  readonly metadata?: JsonObject;
}

type RecordedRollback = SpecRollback & { readonly issues: readonly Issue[] };

/** Returns whether a resource is of a kind whose changes can revert themselves: a policy that is not staged. */
export function canRollBack(resource: Resource): boolean {
  return policyKeyOf(resource)?.kind.startsWith("Staged") === false;
}

/**
 * Returns the rollback that a policy's annotations describe, or undefined if it has no deadline or its spec equals the
 * previous one. A malformed deadline counts as expired, so that the change never takes effect. `issues` names the malformed annotations.
 */
export function readRollback(resource: Resource): RecordedRollback | undefined {
  const rollback = readRollbackAnnotations(resource);
  const spec = rollback?.previous;
  // kubectl and GitOps controllers keep these annotations when they put the previous spec back.
  const isRestored = spec !== undefined && hasSameSpec(resource, { ...resource, spec });
  return isRestored ? undefined : rollback;
}

/** Like {@link readRollback}, whatever the policy's spec is. */
export function readRollbackAnnotations(resource: Resource): RecordedRollback | undefined {
  const deadline = deadlineAnnotationOf(resource);
  const text = resource.metadata.annotations?.[ROLLBACK_ANNOTATIONS.previous];
  if (deadline === undefined || !canRollBack(resource)) return undefined;
  // oxlint-disable-next-line no-restricted-globals -- Parsing does not read the clock.
  const deadlineMs = RFC_3339.test(deadline) ? Date.parse(deadline) : Number.NaN;
  const parsed = text === undefined ? undefined : parseObject(text);
  const { metadata, ...previous } = parsed ?? {};
  const issues = [];
  const isDeadlineValid = deadlineMs > 0;
  if (!isDeadlineValid) issues.push(errorAt(DEADLINE_PATH, "Expected a time such as 2030-01-02T15:04:05Z"));
  if (text !== undefined && parsed === undefined) issues.push(errorAt(PREVIOUS_PATH, "Expected a spec as JSON"));
  const recorded = parsed && { previous, ...(isObject(metadata) && { metadata }) };
  return { deadlineMs: isDeadlineValid ? deadlineMs : 0, ...recorded, issues };
}

function deadlineAnnotationOf(resource: Resource | undefined): string | undefined {
  return resource?.metadata.annotations?.[ROLLBACK_ANNOTATIONS.deadline];
}

function hasSameSpec(a: Resource | undefined, b: Resource | undefined): boolean {
  return sameValue(specOf(a), specOf(b));
}

/** Returns a spec with its defaults, for comparison. */
export function specOf(version: Resource | undefined): unknown {
  return version && (applyDefaults(version).spec ?? {});
}

/** Returns undefined unless `text` is a JSON object of bounded depth. */
export function parseObject(text: string): JsonObject | undefined {
  const value = tryParseJson(text);
  return isObject(value) && !plainDataIssue(value, MAX_RESOURCE_NESTING) ? value : undefined;
}

/** Returns a resource with the annotations of `rollback`, or without any if it is undefined. */
export function withRollback(resource: Resource, rollback: SpecRollback | undefined): Resource {
  const { annotations: old, ...metadata } = resource.metadata;
  const keys: readonly string[] = Object.values(ROLLBACK_ANNOTATIONS);
  const unrelated = Object.entries(old ?? {}).filter(([key]) => !keys.includes(key));
  const annotations = Object.fromEntries(unrelated);
  if (rollback) annotations[ROLLBACK_ANNOTATIONS.deadline] = formatTimestamp(rollback.deadlineMs);
  if (rollback?.previous)
    annotations[ROLLBACK_ANNOTATIONS.previous] = JSON.stringify({ ...rollback.previous, metadata: rollback.metadata });
  if (Object.keys(annotations).length === 0) return { ...resource, metadata };
  return { ...resource, metadata: { ...metadata, annotations } };
}

/** Applies `map` to a resource and to its previous spec, so that an omitted field means the same in both. */
export function mapVersions(resource: Resource, map: (version: Resource) => Resource): Resource {
  const text = resource.metadata.annotations?.[ROLLBACK_ANNOTATIONS.previous];
  const spec = text && parseObject(text);
  if (!spec) return map(resource);
  const previous = JSON.stringify(map({ ...resource, spec }).spec);
  const annotations = { ...resource.metadata.annotations, [ROLLBACK_ANNOTATIONS.previous]: previous };
  return map({ ...resource, metadata: { ...resource.metadata, annotations } });
}

/** Returns the last confirmed version of a resource, or undefined if its creation has not been confirmed. */
export function confirmedVersion(resource: Resource): Resource | undefined {
  const rollback = readRollback(resource);
  if (rollback === undefined) return resource;
  return rollback.previous && withRollback({ ...resource, spec: rollback.previous }, undefined);
}

/** Returns the version of a resource that applies at Unix time `nowMs`, or undefined if its creation has been reverted. */
export function resourceInEffect(resource: Resource, nowMs: number): Resource | undefined {
  const deadlineMs = readRollback(resource)?.deadlineMs ?? Infinity;
  return nowMs < deadlineMs ? resource : confirmedVersion(resource);
}

/**
 * Checks that a write at Unix time `nowMs` cannot hide a policy in its annotations: the previous spec is the version
 * that the write replaces, the written spec takes effect, and a new deadline reverts it. `stored` is undefined for a
 * creation. `toItem` reports malformed annotations.
 */
export function checkRollback(stored: Resource | undefined, written: Resource, nowMs: number): Issue[] {
  const before = stored && readRollback(stored);
  const after = readRollback(written);
  const isSameSpec = hasSameSpec(stored, written);
  if (after === undefined) {
    const issue = ineffectiveDeadlineIssue(stored, written);
    if (issue !== undefined) return [issue];
    const wasReverted = before !== undefined && before.deadlineMs <= nowMs;
    if (!wasReverted || !isSameSpec) return [];
    return [warningAt(DEADLINE_PATH, "The change had been reverted; it now takes effect again, without a deadline")];
  }
  if (after.issues.length > 0) return [];
  const isSameChange = isSameSpec && sameValue(before, after);
  if (after.deadlineMs <= nowMs) {
    const message = `The deadline ${formatTimestamp(after.deadlineMs)} has passed, so the spec would not take effect; remove the annotation or set a later time`;
    // A write of only labels or finalizers must succeed.
    return [isSameChange ? warningAt(DEADLINE_PATH, message) : errorAt(DEADLINE_PATH, message)];
  }
  return isSameChange ? [] : checkPreviousSpec(stored, written, nowMs);
}

/** For a write that has no rollback, returns an error if it sets a new deadline that would not revert it. */
function ineffectiveDeadlineIssue(stored: Resource | undefined, written: Resource): Issue | undefined {
  const deadline = deadlineAnnotationOf(written);
  if (deadline === undefined || deadline === deadlineAnnotationOf(stored)) return undefined;
  if (!policyKeyOf(written)) return errorAt(DEADLINE_PATH, "Only changes to policies can revert themselves");
  if (!stored || !canRollBack(stored) || hasSameSpec(confirmedVersion(stored), written)) return undefined;
  return errorAt(PREVIOUS_PATH, "Equals the new spec, so nothing would be reverted; use the last confirmed spec");
}

/** Checks that the previous spec in a write's annotation is the one that the write replaces. */
function checkPreviousSpec(stored: Resource | undefined, written: Resource, nowMs: number): Issue[] {
  const confirmed = stored && confirmedVersion(stored);
  const inEffect = stored && resourceInEffect(stored, nowMs);
  const recorded = confirmedVersion(written);
  // A second change before the deadline may return to the first change, or to the version before both.
  if (hasSameSpec(confirmed, recorded) || hasSameSpec(inEffect, recorded)) return [];
  const expected = inEffect ? "Must equal the spec that this change replaces" : "Must be absent for a new policy";
  return [errorAt(PREVIOUS_PATH, `${expected}; bulrushctl apply --confirm-within sets it`)];
}
