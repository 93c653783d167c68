import { type FieldPath, isObject } from "@bulrush/model";

/** Returns the paths of the fields of `value` that cannot be used. */
export type FindInvalid = (value: unknown) => readonly FieldPath[];

interface Pruned<T> {
  readonly value: T;
  /** Every invalid field that was found, whether or not it could be removed. */
  readonly invalid: readonly FieldPath[];
  /** False if `value` is still invalid, for example because a required field is missing. */
  readonly isValid: boolean;
}

/**
 * Removes invalid fields until validation finds nothing more to remove. It repeats because one removal can invalidate
 * another field (ports without their protocol). `input` is not modified: YAML aliases can share its parts.
 *
 * @param toRemove Maps an invalid field to the fields to remove because of it.
 */
export function prune<T>(input: T, findInvalid: FindInvalid, toRemove: (path: FieldPath) => FieldPath[]): Pruned<T> {
  let value = input;
  let invalid: readonly FieldPath[] = [];
  for (;;) {
    const found = findInvalid(value);
    invalid = invalid.concat(found);
    const present = found.flatMap(toRemove).filter((path) => hasField(value, path));
    if (present.length === 0) return { value, invalid, isValid: found.length === 0 };
    value = without(value, present) as T;
  }
}

function hasField(value: unknown, [key, ...rest]: FieldPath): boolean {
  if (key === undefined || !(isObject(value) || Array.isArray(value)) || !Object.hasOwn(value, key)) return false;
  return rest.length === 0 || hasField(Reflect.get(value, key), rest);
}

function without(value: unknown, paths: readonly FieldPath[]): unknown {
  if (paths.length === 0) return value;
  const byKey = Map.groupBy(paths, ([key]) => String(key));
  const entries = Object.entries(value as object).flatMap(([key, child]) => {
    const below = (byKey.get(key) ?? []).map((path) => path.slice(1));
    return below.some((path) => path.length === 0) ? [] : [[key, without(child, below)] as const];
  });
  return Array.isArray(value) ? entries.map(([, child]) => child) : Object.fromEntries(entries);
}
