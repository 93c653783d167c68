import { errorAt, type Issue } from "../issue.ts";

/**
 * The maximum nesting depth of lists and objects in a resource. Kubernetes and Calico resources use fewer than 16
 * levels.
 */
export const MAX_RESOURCE_NESTING = 32;

/**
 * Returns an issue for the first field that is not plain data (null, boolean, number, string, list, object or Map) or
 * is nested more than `maxNesting` levels deep. If it returns undefined, the value is safe to traverse recursively and
 * to serialize.
 */
export function plainDataIssue(value: unknown, maxNesting: number): Issue | undefined {
  if (typeof value !== "object" || value === null) {
    if (typeof value === "function" || typeof value === "symbol" || typeof value === "bigint")
      return errorAt([], `Expected plain data, found a ${typeof value}`);
    return undefined;
  }
  const isPlain =
    Array.isArray(value) || value instanceof Map || Object.prototype.toString.call(value) === "[object Object]";
  if (!isPlain) return errorAt([], `Expected plain data, found a ${value.constructor.name}`);
  if (maxNesting === 0) return errorAt([], "The value is nested too deeply");
  // Iterating over entries would allocate several times the size of the value.
  const items = Array.isArray(value) ? value : value instanceof Map ? [...value.values()] : Object.values(value);
  for (let i = 0; i < items.length; i++) {
    const issue = plainDataIssue(items[i], maxNesting - 1);
    if (issue !== undefined) return { ...issue, path: [keyAt(value, i), ...issue.path] };
  }
  return undefined;
}

function keyAt(value: object, index: number): string | number {
  if (Array.isArray(value)) return index;
  return (value instanceof Map ? [...value.keys()] : Object.keys(value))[index] as string;
}
