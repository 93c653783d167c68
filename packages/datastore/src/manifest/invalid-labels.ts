import { isObject, type Issue, type JsonObject, validateEnvelope } from "@bulrush/model";

/**
 * Removes invalid labels and annotations from a policy or tier, because rejecting the whole resource would fail open.
 * Returns undefined for other kinds, or if there are issues in other fields.
 */
export function withoutInvalidLabels(object: unknown, issues: readonly Issue[]): JsonObject | undefined {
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
  // Validate again, because a structural error such as excessive nesting hides later issues.
  const remainingIssues = validateEnvelope(rest);
  return remainingIssues.length === 0 ? rest : withoutInvalidLabels(rest, remainingIssues);
}
