/**
 * Applying a policy with a confirmation deadline makes Bulrush an owner of its fields. If Bulrush stayed one, the next
 * server-side apply of the tool that usually deploys the policy would conflict with it, or leave a rule that the
 * manifest omits. After a confirmation or a revert, this module therefore transfers Bulrush's fields to that tool, the
 * primary owner. If there is no such tool, it leaves the spec without an owner, so that any tool can adopt it.
 */
import { readRollbackAnnotations, withLastApplied, withRollback } from "@bulrush/convert";
import { fieldsOf, type Resource, sameValue } from "@bulrush/model";
import { flatten, patchMetadata } from "../../../api/merge-metadata.ts";
import {
  FIELD_MANAGER,
  type ManagedFieldSet,
  fieldsAt,
  LAST_APPLIED_KEY,
  lastAppliedMetadata,
  type Managed,
  type FieldOwner,
  owns,
  pathOf,
  union,
  withoutOwnership,
  withSubtree,
} from "./field-owners.ts";

/** The field manager under which an unconfirmed change is reverted. */
export const RESTORER = "bulrush-restore";
/** The fields of a spec that select a policy's endpoints. */
const SUBJECT_FIELDS = ["podSelector", "selector", "subject"];
/** Field managers that make one-time edits, and have no manifest to apply again. */
const AD_HOC_EDITORS: ReadonlySet<string> = new Set(["kubectl-edit", "kubectl-patch"]);
/** Matches the annotation with the deadline, or the one with the previous spec, in the JSON of a field set. */
const ROLLBACK_ANNOTATION_FIELD = /"f:bulrush\.io\/(?:confirm-by|previous-spec)"/;

/** Returns a stored object without its deadline, and with Bulrush's fields transferred or released. */
export function asConfirmed(object: Managed): Managed {
  const confirmed: Managed = withRollback(object, undefined);
  const ownFields = bulrushFields(object);
  const ownSpecFields = fieldsAt(ownFields, ["spec"]) ?? {};
  if (Object.keys(ownSpecFields).length === 0) return confirmed;
  const primaryOwner = findPrimaryOwner(object, object);
  const mayUseKubectl = primaryOwner === undefined || LAST_APPLIED_KEY in flatten(object.metadata);
  const recorded = mayUseKubectl ? withLastApplied(confirmed, manifestOf(confirmed, ownFields)) : confirmed;
  return transferOwnership(recorded, primaryOwner, "confirmed");
}

/** Like {@link asConfirmed}, for an object that has its previous spec again. `reverted` is the unconfirmed version. */
export function asRestored(object: Managed, reverted: Resource): Managed {
  const restored: Managed = withRollback(object, undefined);
  const primaryOwner = findPrimaryOwner(object, reverted);
  return transferOwnership(restored, primaryOwner, "reverted");
}

function isBulrush({ manager }: FieldOwner): boolean {
  return manager === RESTORER || manager === FIELD_MANAGER;
}

/** Returns whether a tool wrote the unconfirmed change. It then owns one of the change's rollback annotations. */
function wroteUnconfirmedChange({ fieldsV1 }: FieldOwner): boolean {
  return ROLLBACK_ANNOTATION_FIELD.test(JSON.stringify(fieldsV1 ?? {}));
}

function bulrushFields({ metadata }: Managed): ManagedFieldSet {
  const entries = metadata.managedFields?.filter(isBulrush) ?? [];
  return entries.reduce((all, entry) => union(all, entry.fieldsV1), {});
}

/** Returns what a client-side apply would have recorded. Its next run removes only the fields of that record. */
function manifestOf(object: Managed, ownFields: ManagedFieldSet): Resource {
  const { apiVersion, kind, metadata, spec } = object;
  const { [LAST_APPLIED_KEY]: _, ...stored } = flatten(metadata);
  const earlier = lastAppliedMetadata(object);
  const applied = Object.entries(stored).filter(([key]) => key in earlier || fieldsAt(ownFields, pathOf(key)));
  const { name, namespace } = metadata;
  const identity: Resource["metadata"] = { name, ...(namespace !== undefined && { namespace }) };
  const patched = patchMetadata(identity, Object.fromEntries(applied));
  // kubectl's own record has `annotations` even if there are none.
  return { apiVersion, kind, metadata: { annotations: {}, ...patched }, spec };
}

/**
 * Returns the tool that deploys the whole policy, if exactly one does.
 *
 * @param unconfirmed The version of the policy that has the rollback annotations.
 */
function findPrimaryOwner(object: Managed, unconfirmed: Resource): FieldOwner | undefined {
  const candidates = object.metadata.managedFields?.filter(isDeploymentTool) ?? [];
  const [candidate] = candidates;
  if (candidate === undefined || candidates.length > 1) return undefined;
  // A tool that applies only a part, such as the egress rules, would delete the rest if it owned it.
  return appliesOnlyPart(candidate, unconfirmed) ? undefined : candidate;
}

/** Returns whether an entry belongs to another tool that can be expected to write the spec again. */
function isDeploymentTool(entry: FieldOwner): boolean {
  if (entry.subresource || isBulrush(entry) || AD_HOC_EDITORS.has(entry.manager)) return false;
  // The writer of the unconfirmed change counts only if it used server-side apply.
  if (wroteUnconfirmedChange(entry)) return entry.operation === "Apply";
  return owns(entry, ["spec"]);
}

/**
 * Returns whether a tool's server-side apply omits the policy's selector, which a whole manifest would have. A selector
 * that the unconfirmed change modified proves nothing, because that change took it from its owner.
 */
function appliesOnlyPart(tool: FieldOwner, unconfirmed: Resource): boolean {
  if (tool.operation !== "Apply") return false;
  const spec = fieldsOf(unconfirmed.spec);
  const previous = readRollbackAnnotations(unconfirmed)?.previous ?? spec;
  const unchanged = SUBJECT_FIELDS.filter((field) => field in spec && sameValue(spec[field], previous[field]));
  return unchanged.some((field) => !owns(tool, ["spec", field]));
}

/**
 * Gives Bulrush's fields to `primaryOwner`, whose next apply then removes those that it omits. Without a primary owner,
 * releases them. After a revert, any other tool that wrote the reverted change also stops owning the spec.
 */
function transferOwnership(
  object: Managed,
  primaryOwner: FieldOwner | undefined,
  outcome: "confirmed" | "reverted",
): Managed {
  const managedFields: FieldOwner[] = [];
  for (const entry of object.metadata.managedFields ?? []) {
    if (entry === primaryOwner) {
      managedFields.push({ ...entry, fieldsV1: union(entry.fieldsV1, bulrushFields(object)) });
    } else if (isBulrush(entry)) {
      // With a primary owner, Bulrush has no fields left, and its entry is dropped.
      if (primaryOwner === undefined) managedFields.push(releaseFields(entry, object));
    } else if (outcome === "reverted" && wroteUnconfirmedChange(entry)) {
      managedFields.push(withoutOwnership(entry, ["spec"]));
    } else {
      managedFields.push(entry);
    }
  }
  return { ...object, metadata: { ...object.metadata, managedFields } };
}

/** Returns Bulrush's entry without the fields of the spec, and without the metadata that kubectl has recorded. */
function releaseFields(entry: FieldOwner, object: Managed): FieldOwner {
  // The empty spec keeps the entry. An object without entries gets the owner "before-first-apply" for all fields.
  let released: FieldOwner = { ...entry, fieldsV1: withSubtree(entry.fieldsV1, ["spec"], {}) };
  // Other labels stay Bulrush's, because `bulrushctl apply` could not tell otherwise that they came from a manifest.
  const recordedKeys = Object.keys(lastAppliedMetadata(object));
  for (const key of recordedKeys) released = withoutOwnership(released, pathOf(key));
  return released;
}
