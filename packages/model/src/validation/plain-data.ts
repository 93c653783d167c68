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
  return walk(value, maxNesting, []);
}

function walk(value: unknown, remainingDepth: number, path: (string | number)[]): Issue | undefined {
  if (typeof value !== "object" || value === null) {
    if (typeof value === "function" || typeof value === "symbol" || typeof value === "bigint")
      return errorAt([...path], `Expected plain data, found a ${typeof value}`);
    return undefined;
  }
  const isPlain =
    Array.isArray(value) || value instanceof Map || Object.prototype.toString.call(value) === "[object Object]";
  if (!isPlain) return errorAt([...path], `Expected plain data, found a ${value.constructor.name}`);
  if (remainingDepth === 0) return errorAt([...path], "The value is nested too deeply");
  for (const [key, item] of entriesOf(value)) {
    // Fast path: primitive values need no recursion.
    if (typeof item === "string" || typeof item === "number" || typeof item === "boolean") continue;
    path.push(key);
    const issue = walk(item, remainingDepth - 1, path);
    if (issue !== undefined) return issue;
    path.pop();
  }
  return undefined;
}

function entriesOf(value: object): Iterable<readonly [string | number, unknown]> {
  if (Array.isArray(value)) return value.entries();
  return value instanceof Map ? (value as Map<string, unknown>).entries() : Object.entries(value);
}
