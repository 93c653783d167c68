import { hash } from "node:crypto";
import { isObject, type JsonObject, MAX_RESOURCE_NESTING, validateEnvelope } from "@bulrush/model";

/**
 * Repairs a policy or tier that cannot be stored, because rejecting it would fail open. Removes invalid labels and
 * annotations, replaces a policy's invalid name, and cuts off excessive nesting, which then fails validation. Returns
 * undefined for other kinds and other errors.
 */
export function salvagePolicy(object: unknown): JsonObject | undefined {
  if (!isObject(object) || typeof object["kind"] !== "string" || !isObject(object["metadata"])) return undefined;
  if (!object["kind"].endsWith("NetworkPolicy") && object["kind"] !== "Tier") return undefined;
  const copy = limitNesting(object, MAX_RESOURCE_NESTING) as JsonObject;
  const metadata = copy["metadata"] as JsonObject;
  for (const field of ["labels", "annotations"]) {
    const map = metadata[field];
    if (!isObject(map)) delete metadata[field];
    else metadata[field] = Object.fromEntries(Object.entries(map).filter(([, value]) => typeof value === "string"));
  }
  for (const { path } of validateEnvelope(copy)) {
    if (path.join(".") !== "metadata.name" || !metadata["name"] || object["kind"] === "Tier") return undefined;
    metadata["name"] = `invalid-name-${hash("sha256", JSON.stringify(metadata["name"])).slice(0, 16)}`;
  }
  return copy;
}

function limitNesting(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (depth === 0) return null;
  if (Array.isArray(value)) return value.map((item) => limitNesting(item, depth - 1));
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, limitNesting(field, depth - 1)]));
}
