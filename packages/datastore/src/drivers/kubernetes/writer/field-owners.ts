/** Reads and edits `metadata.managedFields`, where the API server records which tool set each field. */
import { tryParseJson } from "@bulrush/base";
import { LAST_APPLIED } from "@bulrush/convert";
import { isObject, type JsonObject, type Resource, sameValue, STATUS_ANNOTATION } from "@bulrush/model";
import { flatten } from "../../../api/merge-metadata.ts";
import { METADATA_ANNOTATION } from "../../../api/original-name.ts";
import { withoutNulls } from "../../../api/without-nulls.ts";
import { withWriteDefaults } from "../../../api/write-defaults.ts";
import { parseMetadataAnnotation } from "../../../manifest/crd-codec.ts";

/** A set of fields in the FieldsV1 format. */
export interface Fields {
  readonly [name: string]: Fields | undefined;
}

/** An entry of `metadata.managedFields`. */
export interface Owner {
  readonly manager: string;
  readonly operation: "Apply" | "Update";
  readonly subresource?: string;
  readonly fieldsV1?: Fields;
}

/** An object as the API server returns it. */
export type Managed = Resource & { readonly metadata: { readonly managedFields?: readonly Owner[] } };

type Path = readonly string[];

export const FIELD_MANAGER = "bulrush";
/** kubectl's record as a flattened key. */
export const LAST_APPLIED_KEY: string = `annotations/${LAST_APPLIED}`;

/** The tools with which a user writes a whole manifest by hand. Their fields are the user's own. */
const BY_HAND =
  /^(?:bulrush(?:-restore)?|calicoctl|before-first-apply|kubectl(?:-client-side-apply|-create|-replace)?)$/;

export const pathOf = (key: string): Path => ["metadata", ...key.split(/\/(.*)/s, 2)];
export const at = (fields: Fields | undefined, path: Path): Fields | undefined =>
  path.reduce((it, name) => it?.[`f:${name}`], fields);
const ownersOf = ({ metadata }: Managed, path: Path) => metadata.managedFields?.filter((it) => at(it.fieldsV1, path));

/** Returns the flattened labels and annotations in kubectl's record of the last applied manifest. */
export function lastAppliedMetadata({ metadata }: Resource): Record<string, string> {
  const manifest = tryParseJson(metadata.annotations?.[LAST_APPLIED] ?? "{}");
  return isObject(manifest) && isObject(manifest["metadata"]) ? flatten(withoutNulls(manifest["metadata"])) : {};
}

/** Returns the flattened labels and annotations that only the user's manifests have set. */
export function appliedKeysOf(object: Managed): string[] {
  const nested = flatten(parseMetadataAnnotation(object.metadata.annotations?.[METADATA_ANNOTATION]));
  const recorded = lastAppliedMetadata(object);
  return Object.keys({ ...flatten(object.metadata), ...nested }).filter((key) => {
    const owners = ownersOf(object, pathOf(key)) ?? [];
    const isOwn =
      owners.length > 0 ? owners.every(({ manager }) => BY_HAND.test(manager)) : key in nested || key in recorded;
    return isOwn && key !== LAST_APPLIED_KEY;
  });
}

/** Returns the labels, annotations and top-level fields of the spec that `after` changes or removes. */
export function changedFields(before: Resource, after: Resource): Path[] {
  const [a = {}, b = {}] = [before, after].map(withWriteDefaults).map(({ metadata, spec }) => ({
    ...Object.fromEntries(Object.entries(flatten(metadata)).map(([key, it]) => [pathOf(key).join(" "), it])),
    ...Object.fromEntries(Object.entries(spec ?? {}).map(([key, it]) => [`spec ${key}`, it])),
  }));
  const changed = Object.keys(a).filter((key) => !key.endsWith(STATUS_ANNOTATION) && !sameValue(a[key], b[key]));
  return changed.map((key) => key.split(" "));
}

/** Describes each of `paths` that another tool manages. Bulrush's own annotations never conflict. */
export function findConflicts(object: Managed, paths: readonly Path[]): string[] {
  return paths.flatMap((path) =>
    (ownersOf(object, path) ?? [])
      .filter(({ manager }) => !BY_HAND.test(manager) && !path[2]?.startsWith("bulrush.io/"))
      .map(({ manager }) => `.${path.join(".")} (managed by "${manager}")`),
  );
}

/**
 * Returns managed fields in which `paths` are Bulrush's alone, or undefined if they already are. Server-side apply
 * removes only such fields, so a rule that the manifest omits would otherwise still be enforced.
 */
export function takeOver(object: Managed, paths: readonly Path[]): Owner[] | undefined {
  const { apiVersion, metadata } = object;
  const isOwn = ({ manager, operation }: Owner): boolean => manager === FIELD_MANAGER && operation === "Apply";
  const entries = metadata.managedFields ?? [];
  const own = entries.find(isOwn) ?? { manager: FIELD_MANAGER, operation: "Apply", apiVersion, fieldsType: "FieldsV1" };
  let fields = (own as Owner).fieldsV1;
  let others = entries.filter((it) => !isOwn(it));
  let isTaken = false;
  for (const path of paths) {
    const owners = ownersOf(object, path) ?? [];
    const stored = at(fieldsOf(object), path);
    if (!stored || (owners.length > 0 && owners.every(isOwn))) continue;
    const taken = owners.reduce<Fields | undefined>((all, it) => union(all, at(it.fieldsV1, path)), undefined);
    fields = withField(fields, path, taken ?? stored);
    others = others.map((it) => (at(it.fieldsV1, path) ? { ...it, fieldsV1: withField(it.fieldsV1, path) } : it));
    isTaken = true;
  }
  return isTaken ? [...others, { ...own, fieldsV1: fields ?? {} }] : undefined;
}

function fieldsOf(value: unknown): Fields {
  const object: JsonObject = isObject(value) ? value : {};
  return Object.fromEntries(Object.entries(object).map(([name, it]) => [`f:${name}`, fieldsOf(it)]));
}

/** Sets the fields below a path, or removes the path if `value` is undefined. */
export function withField(fields: Fields | undefined, [name, ...rest]: Path, value?: Fields): Fields {
  return { ...fields, [`f:${name}`]: rest.length > 0 ? withField(fields?.[`f:${name}`], rest, value) : value };
}

export function union(a: Fields = {}, b: Fields = {}): Fields {
  return Object.fromEntries(Object.keys({ ...a, ...b }).map((name) => [name, union(a[name], b[name])]));
}
