/**
 * Describes the changes that can start a denial: those of policies and of namespaces' labels. Pods' labels need no log,
 * because each flow keeps the labels of its ends.
 */
import { formatList, truncate } from "@bulrush/base";
import { policyIdText } from "@bulrush/calc";
import { type Policy, sameValue, type StringMap, type Update } from "@bulrush/model";
import type { ChangeRow } from "../storage/schema.ts";
import { claimsIn } from "./claims.ts";

/** Label differences named in one change. The rest are only counted. */
const MAX_LISTED_LABELS = 5;
/** Characters in the description of a label change. Longer text is truncated. */
const MAX_DESCRIPTION_LENGTH = 500;

/** Returns the log's entry for an update, or undefined if it needs none. */
export function describeChange(previous: Update | undefined, update: Update, atMs: number): ChangeRow | undefined {
  const { key, value } = update;
  if (key.type === "Policy") {
    if (sameValue(withoutDeadline(previous), withoutDeadline(update))) return undefined;
    let description = "updated";
    if (previous?.value === undefined) description = "created";
    if (value === undefined) description = "deleted";
    return { kind: "policy", name: policyIdText(key), at_ms: atMs, namespace: key.namespace, description };
  }
  if (key.type !== "Resource" || key.kind !== "Profile") return undefined;
  const [before] = claimsIn(previous);
  const [after] = claimsIn(update);
  if (before?.namespaceLabels === undefined || after?.namespaceLabels === undefined) return undefined;
  const description = describeLabelChanges(before.namespaceLabels, after.namespaceLabels);
  if (description === "") return undefined;
  return { kind: "namespace", name: after.name, at_ms: atMs, namespace: after.name, description };
}

/** Confirming a change, or moving its deadline, changes no verdict. */
function withoutDeadline(update: Update | undefined): Omit<Policy, "rollback"> | undefined {
  if (update?.value === undefined) return undefined;
  const { rollback: _rollback, ...policy } = update.value as Policy;
  return policy;
}

/** Returns a text such as "tier=web became tier=edge, team=a was removed", or "" if the labels are equal. */
export function describeLabelChanges(before: StringMap, after: StringMap): string {
  const oldValues = new Map(Object.entries(before));
  const newValues = new Map(Object.entries(after));
  const differences: string[] = [];
  for (const [name, value] of oldValues) {
    const newValue = newValues.get(name);
    if (newValue === undefined) differences.push(`${name}=${value} was removed`);
    else if (newValue !== value) differences.push(`${name}=${value} became ${name}=${newValue}`);
  }
  for (const [name, value] of newValues) if (!oldValues.has(name)) differences.push(`${name}=${value} was added`);
  return truncate(formatList(differences, MAX_LISTED_LABELS), MAX_DESCRIPTION_LENGTH);
}
