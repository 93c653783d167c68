/** Recovers what the text of an invalid object still shows: misspelled words, and misspelled or misindented fields. */
import { nearestName } from "@bulrush/base";
import { type FieldPath, isObject, type JsonObject, type Resource } from "@bulrush/model";

/** Returns the name that `word` equals, apart from case and one wrong, missing, extra or swapped letter. */
export function intendedName(word: unknown, ...names: readonly string[]): string | undefined {
  return typeof word === "string" ? nearestName(word, names, 1) : undefined;
}

/** Returns the value of a field, or else of a misspelling of it. */
export function intendedField(fields: JsonObject, name: string): unknown {
  return fields[name] ?? Object.entries(fields).find(([written]) => intendedName(written, name))?.[1];
}

/**
 * Returns a resource's spec, plus the fields that may have been meant for it but are written elsewhere. Their names get
 * the suffix `_`, so that they count as misspelled.
 *
 * @param invalid The paths of the resource's invalid fields.
 */
export function specWithStrayFields(resource: Resource, invalid: readonly FieldPath[]): unknown {
  const { spec = {}, metadata } = resource;
  // A dash before the first field turns the spec into a list.
  const isListed = Array.isArray(spec) && spec.length === 1 && isObject(spec[0]);
  if (!isListed && !isObject(spec ?? {})) return spec;
  const strays = invalid.flatMap(([part = "spec", field = "name"]): [string, unknown][] => {
    if (part === "spec" || part === "status") return [];
    if (part !== "metadata") return [[String(part), Reflect.get(resource, part)]];
    const isMetadata = ["name", "namespace", "labels", "annotations"].includes(String(field));
    return isMetadata ? [] : [[String(field), Reflect.get(metadata, field)]];
  });
  if (isListed) strays.push(["spec", spec[0]]);
  const fields = strays.flatMap(([name, value]): [string, unknown][] =>
    intendedName(name, "spec") && isObject(value) ? Object.entries(value) : [[name, value]],
  );
  return { ...(isObject(spec) && spec), ...Object.fromEntries(fields.map(([name, value]) => [`${name}_`, value])) };
}
