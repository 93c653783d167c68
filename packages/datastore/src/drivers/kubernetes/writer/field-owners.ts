/**
 * Reads and edits `metadata.managedFields`, where the API server records which tool set each field. Server-side apply
 * removes an omitted field only if the applying tool is its sole owner, so ownership decides whether a rule that was
 * deleted from a manifest is still enforced.
 */
import { tryParseJson } from "@bulrush/base";
import { LAST_APPLIED } from "@bulrush/convert";
import {
  CALICO_V3,
  fieldsOf,
  isObject,
  type JsonObject,
  type Resource,
  sameValue,
  STATUS_ANNOTATION,
} from "@bulrush/model";
import { flatten } from "../../../api/merge-metadata.ts";
import { METADATA_ANNOTATION } from "../../../api/original-name.ts";
import { withoutNulls } from "../../../api/without-nulls.ts";
import { withWriteDefaults } from "../../../api/write-defaults.ts";
import { parseMetadataAnnotation } from "../../../manifest/crd-codec.ts";

/** A set of fields in the FieldsV1 format: a tree such as `{ "f:spec": { "f:egress": {} } }` for `.spec.egress`. */
export interface ManagedFieldSet {
  readonly [name: string]: ManagedFieldSet | undefined;
}

/** An entry of `metadata.managedFields`. */
export interface FieldOwner {
  readonly manager: string;
  readonly operation: "Apply" | "Update";
  readonly subresource?: string;
  readonly fieldsV1?: ManagedFieldSet;
}

/** An object as the API server returns it. */
export type Managed = Resource & { readonly metadata: { readonly managedFields?: readonly FieldOwner[] } };

/** The names that lead to a field, such as `["metadata", "labels", "team"]`. */
type Path = readonly string[];

const NETS: Path = ["spec", "nets"];

export const FIELD_MANAGER = "bulrush";
/** The flattened key of kubectl's last-applied-configuration annotation. */
export const LAST_APPLIED_KEY: string = `annotations/${LAST_APPLIED}`;

/** The tools with which a user writes a whole manifest by hand. Their fields are the user's own. */
const BY_HAND =
  /^(?:bulrush(?:-restore)?|calicoctl|before-first-apply|kubectl(?:-client-side-apply|-create|-replace)?)$/;

/** Returns the path of a flattened key. Only the first slash separates, because a label's name can contain one. */
export function pathOf(key: string): Path {
  return ["metadata", ...key.split(/\/(.*)/s, 2)];
}

/** Returns the subtree at a path, or undefined if the set does not contain the path. */
export function fieldsAt(fields: ManagedFieldSet | undefined, path: Path): ManagedFieldSet | undefined {
  let subtree = fields;
  for (const name of path) subtree = subtree?.[`f:${name}`];
  return subtree;
}

export function owns(owner: FieldOwner, path: Path): boolean {
  return fieldsAt(owner.fieldsV1, path) !== undefined;
}

function ownersOf({ metadata }: Managed, path: Path): FieldOwner[] {
  return metadata.managedFields?.filter((owner) => owns(owner, path)) ?? [];
}

/** Returns the flattened labels and annotations in kubectl's record of the last applied manifest. */
export function lastAppliedMetadata({ metadata }: Resource): Record<string, string> {
  const manifest = tryParseJson(metadata.annotations?.[LAST_APPLIED] ?? "{}");
  return isObject(manifest) && isObject(manifest["metadata"]) ? flatten(withoutNulls(manifest["metadata"])) : {};
}

/** Returns the flattened labels and annotations that only the user's manifests have set. */
export function appliedKeysOf(object: Managed): string[] {
  const nested = flatten(parseMetadataAnnotation(object.metadata.annotations?.[METADATA_ANNOTATION]));
  const recorded = lastAppliedMetadata(object);
  const allKeys = Object.keys({ ...flatten(object.metadata), ...nested });
  return allKeys.filter((key) => {
    if (key === LAST_APPLIED_KEY) return false;
    const owners = ownersOf(object, pathOf(key));
    if (owners.length === 0) return key in nested || key in recorded;
    return owners.every(({ manager }) => BY_HAND.test(manager));
  });
}

/** Returns the labels, annotations and top-level fields of the spec that `after` changes or removes. */
export function changedFields(before: Resource, after: Resource): Path[] {
  const oldValues = valuesByPath(before);
  const newValues = valuesByPath(after);
  const changed: Path[] = [];
  for (const [path, oldValue] of oldValues) {
    if (path.endsWith(STATUS_ANNOTATION)) continue;
    if (!sameValue(oldValue, newValues.get(path))) changed.push(path.split(" "));
  }
  return changed;
}

/** Returns the labels, annotations and top-level fields of the spec. Each key is a path, joined with spaces. */
function valuesByPath(resource: Resource): Map<string, unknown> {
  const { metadata, spec } = withWriteDefaults(resource);
  const values = new Map<string, unknown>();
  for (const [key, value] of Object.entries(flatten(metadata))) values.set(pathOf(key).join(" "), value);
  for (const [field, value] of Object.entries(spec ?? {})) values.set(`spec ${field}`, value);
  return values;
}

/** Describes each of `paths` that another tool manages. Bulrush's own annotations never conflict. */
export function findConflicts(object: Managed, paths: readonly Path[]): string[] {
  return paths.flatMap((path) => {
    const metadataKey = path[2];
    if (metadataKey?.startsWith("bulrush.io/")) return [];
    const otherTools = ownersOf(object, path).filter(({ manager }) => !BY_HAND.test(manager));
    return otherTools.map(({ manager }) => `.${path.join(".")} (managed by "${manager}")`);
  });
}

/**
 * Returns managed fields in which `paths` are Bulrush's alone, or undefined if they already are. Server-side apply
 * removes only such fields, so a rule that the manifest omits would otherwise still be enforced.
 */
export function takeOver(object: Managed, paths: readonly Path[]): FieldOwner[] | undefined {
  const { apiVersion, metadata } = object;
  const entries = metadata.managedFields ?? [];
  const newEntry = { manager: FIELD_MANAGER, operation: "Apply", apiVersion, fieldsType: "FieldsV1" } as const;
  const own: FieldOwner = entries.find(isBulrushApply) ?? newEntry;
  let ownFields = own.fieldsV1 ?? {};
  let others = entries.filter((entry) => !isBulrushApply(entry));
  let hasChanged = false;
  for (const path of paths) {
    const owners = ownersOf(object, path);
    const stored = fieldsAt(toFieldSet(object), path);
    const orphans = sameValue(path, NETS) ? unownedNets(object) : undefined;
    const isSoleOwner = owners.length > 0 && owners.every(isBulrushApply) && orphans === undefined;
    if (!stored || isSoleOwner) continue;
    let owned = orphans;
    for (const owner of owners) owned = union(owned, fieldsAt(owner.fieldsV1, path));
    ownFields = withSubtree(ownFields, path, owned ?? stored);
    others = others.map((entry) => withoutOwnership(entry, path));
    hasChanged = true;
  }
  return hasChanged ? [...others, { ...own, fieldsV1: ownFields }] : undefined;
}

/**
 * Returns managed fields in which the tools that wrote `nets` while it was an atomic list own its entries, or undefined
 * if there is nothing to change. Now that it is a set, an entry without an owner would outlive its removal from a manifest.
 */
export function adoptNets(object: Managed): FieldOwner[] | undefined {
  const orphans = unownedNets(object);
  const owners = object.metadata.managedFields ?? [];
  if (orphans === undefined || !owners.some(ownsAtomicNets)) return undefined;
  return owners.map((owner) =>
    ownsAtomicNets(owner) ? { ...owner, fieldsV1: withSubtree(owner.fieldsV1, NETS, orphans) } : owner,
  );
}

/** The owner of an atomic list has no fields below it. */
export function ownsAtomicNets({ fieldsV1 }: FieldOwner): boolean {
  return sameValue(fieldsAt(fieldsV1, NETS), {});
}

/** Returns the entries of a v3 network set's `nets` that no tool owns, or undefined if there is none. */
function unownedNets(object: Managed): ManagedFieldSet | undefined {
  const { nets } = fieldsOf(object.spec);
  if (object.apiVersion !== CALICO_V3 || !Array.isArray(nets)) return undefined;
  const owned = ownersOf(object, NETS).map(({ fieldsV1 }) => fieldsAt(fieldsV1, NETS));
  const keys = nets.map((net) => `v:${JSON.stringify(net)}`);
  const unowned = keys.filter((key) => owned.every((entries) => entries?.[key] === undefined));
  return unowned.length === 0 ? undefined : Object.fromEntries(unowned.map((key) => [key, {}]));
}

function isBulrushApply({ manager, operation }: FieldOwner): boolean {
  return manager === FIELD_MANAGER && operation === "Apply";
}

/** Returns the set of all fields of a JSON value. A list counts as one field. */
function toFieldSet(value: unknown): ManagedFieldSet {
  const object: JsonObject = isObject(value) ? value : {};
  const children = Object.entries(object).map(([name, child]) => [`f:${name}`, toFieldSet(child)] as const);
  return Object.fromEntries(children);
}

/** Returns the entry without the field at `path` and the fields below it. */
export function withoutOwnership(owner: FieldOwner, path: Path): FieldOwner {
  if (!owns(owner, path)) return owner;
  return { ...owner, fieldsV1: withSubtree(owner.fieldsV1, path, undefined) };
}

/**
 * Returns a copy of `fields` with `subtree` at `path`, and creates any missing parents. An undefined subtree removes
 * the path, because JSON omits undefined values.
 */
export function withSubtree(
  fields: ManagedFieldSet | undefined,
  path: Path,
  subtree: ManagedFieldSet | undefined,
): ManagedFieldSet {
  const [name, ...remainingPath] = path;
  const key = `f:${name}`;
  if (remainingPath.length === 0) return { ...fields, [key]: subtree };
  const child = withSubtree(fields?.[key], remainingPath, subtree);
  return { ...fields, [key]: child };
}

/** Returns the fields that are in either set. */
export function union(a: ManagedFieldSet = {}, b: ManagedFieldSet = {}): ManagedFieldSet {
  const names = Object.keys({ ...a, ...b });
  return Object.fromEntries(names.map((name) => [name, union(a[name], b[name])]));
}
