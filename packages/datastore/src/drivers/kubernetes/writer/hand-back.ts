/**
 * A trial makes Bulrush an owner of a policy's fields. If it stayed one, the next server-side apply would conflict with
 * it, or leave a rule that its manifest omits. This module ends that ownership after a confirmation or a revert.
 */
import { readRollbackAnnotations, withLastApplied, withRollback } from "@bulrush/convert";
import { fieldsOf, type Resource, sameValue } from "@bulrush/model";
import { flatten, patchMetadata } from "../../../api/merge-metadata.ts";
import {
  at,
  FIELD_MANAGER,
  type Fields,
  LAST_APPLIED_KEY,
  lastAppliedMetadata,
  type Managed,
  type Owner,
  pathOf,
  union,
  withField,
} from "./field-owners.ts";

export const RESTORER = "bulrush-restore";
/** The fields of a spec that select a policy's endpoints. */
const SUBJECT_FIELDS = ["podSelector", "selector", "subject"];

const isOwn = ({ manager }: Owner): boolean => manager === RESTORER || manager === FIELD_MANAGER;
const hasSpec = ({ fieldsV1 }: Owner): boolean => at(fieldsV1, ["spec"]) !== undefined;
const hasDeadline = ({ fieldsV1 }: Owner): boolean =>
  /"f:bulrush\.io\/(?:confirm-by|previous-spec)"/.test(JSON.stringify(fieldsV1 ?? {}));

function ownFields({ metadata }: Managed): Fields {
  return (metadata.managedFields ?? []).filter(isOwn).reduce((all, entry) => union(all, entry.fieldsV1), {});
}

/** Returns a stored object without its deadline, and with Bulrush's fields handed back. */
export function asConfirmed(object: Managed): Managed {
  const confirmed: Managed = withRollback(object, undefined);
  const own = ownFields(object);
  if (Object.keys(at(own, ["spec"]) ?? {}).length === 0) return confirmed;
  const heir = findHeir(object, object);
  const mayUseKubectl = heir === undefined || LAST_APPLIED_KEY in flatten(object.metadata);
  const recorded = mayUseKubectl ? withLastApplied(confirmed, manifestOf(confirmed, own)) : confirmed;
  return handBack(recorded, heir, isOwn);
}

/** Like {@link asConfirmed}, for an object that has its previous spec again. `tried` is the version that was reverted. */
export function asRestored(object: Managed, tried: Resource): Managed {
  const isTrial = (entry: Owner): boolean => isOwn(entry) || hasDeadline(entry);
  return handBack(withRollback(object, undefined), findHeir(object, tried), isTrial);
}

/** Returns what a client-side apply would have recorded. Its next run removes only the fields of that record. */
function manifestOf(object: Managed, own: Fields): Resource {
  const { apiVersion, kind, metadata, spec } = object;
  const { [LAST_APPLIED_KEY]: _, ...stored } = flatten(metadata);
  const earlier = lastAppliedMetadata(object);
  const applied = Object.entries(stored).filter(([key]) => key in earlier || at(own, pathOf(key)));
  const { name, namespace } = metadata;
  const identity: Resource["metadata"] = { name, ...(namespace !== undefined && { namespace }) };
  const patched = patchMetadata(identity, Object.fromEntries(applied));
  // Like kubectl's own record, this always has the map.
  return { apiVersion, kind, metadata: { annotations: {}, ...patched }, spec };
}

/** Returns the tool that manages the whole policy, if exactly one does. */
function findHeir(object: Managed, tried: Resource): Owner | undefined {
  const [heir, rival] = (object.metadata.managedFields ?? []).filter((entry) => {
    if (entry.subresource || isOwn(entry) || /^kubectl-(?:edit|patch)$/.test(entry.manager)) return false;
    return entry.operation === "Apply" ? hasSpec(entry) || hasDeadline(entry) : hasSpec(entry) && !hasDeadline(entry);
  });
  if (heir === undefined || rival !== undefined) return undefined;
  // A tool that applies only a part, such as the egress rules, would delete the rest if it inherited it.
  const spec = fieldsOf(tried.spec);
  const previous = readRollbackAnnotations(tried)?.previous ?? spec;
  const keptSubject = SUBJECT_FIELDS.filter((field) => field in spec && sameValue(spec[field], previous[field]));
  const isPartial = heir.operation === "Apply" && keptSubject.some((field) => !at(heir.fieldsV1, ["spec", field]));
  return isPartial ? undefined : heir;
}

/**
 * Gives Bulrush's fields to `heir`, whose next apply then removes those that it omits. Without an heir they have no
 * owner, so that any tool can adopt them without a conflict.
 *
 * @param isTrial Selects the entries that lose their fields.
 */
function handBack(object: Managed, heir: Owner | undefined, isTrial: (entry: Owner) => boolean): Managed {
  // Other labels stay Bulrush's, because `bulrushctl apply` could not tell otherwise that they came from a manifest.
  const recorded = Object.keys(lastAppliedMetadata(object)).map(pathOf);
  const managedFields = (object.metadata.managedFields ?? []).flatMap((entry): Owner[] => {
    if (entry === heir) return [{ ...entry, fieldsV1: union(entry.fieldsV1, ownFields(object)) }];
    if (!isTrial(entry)) return [entry];
    if (!isOwn(entry)) return [{ ...entry, fieldsV1: withField(entry.fieldsV1, ["spec"]) }];
    if (heir) return [];
    // The empty spec keeps the entry. An object without entries gets the owner "before-first-apply" for all fields.
    let fieldsV1 = withField(entry.fieldsV1, ["spec"], {});
    for (const path of recorded) if (at(fieldsV1, path)) fieldsV1 = withField(fieldsV1, path);
    return [{ ...entry, fieldsV1 }];
  });
  return { ...object, metadata: { ...object.metadata, managedFields } };
}
