import { isObject, type Issue, type JsonObject, validateEnvelope } from "@bulrush/model";

/**
 * A policy or tier whose only faults are in its labels and annotations, without those entries; undefined for anything
 * else. They decide nothing about it, but if it were left out, what it stops would pass.
 */
export function withoutBadLabels(object: unknown, issues: readonly Issue[]): JsonObject | undefined {
  if (!isObject(object) || typeof object["kind"] !== "string" || !isObject(object["metadata"])) return undefined;
  if (!object["kind"].endsWith("NetworkPolicy") && object["kind"] !== "Tier") return undefined;
  const metadata: JsonObject = { ...object["metadata"] };
  for (const { path } of issues) {
    const [part, field = "", key] = path;
    if (part !== "metadata" || (field !== "labels" && field !== "annotations")) return undefined;
    const map = metadata[field];
    if (key === undefined || !isObject(map)) delete metadata[field];
    else metadata[field] = Object.fromEntries(Object.entries(map).filter(([name]) => name !== key));
  }
  const rest = { ...object, metadata };
  // What is odd hides what else is wrong.
  const left = validateEnvelope(rest);
  return left.length === 0 ? rest : withoutBadLabels(rest, left);
}
