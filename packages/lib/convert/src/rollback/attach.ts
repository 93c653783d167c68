import { errorAt, formatIssue, isCalicoKind, isObject, isPolicyKind, type Resource } from "@bulrush/model";
import { withoutRules } from "../fail-closed/recovery.ts";
import type { ConvertedItem } from "../item/item.ts";
import { confirmedVersion, PREVIOUS_PATH, readRollback, type SpecRollback } from "./annotations.ts";

/** A converted policy. `rollback.previous` is a v3 spec. */
export interface RollbackResource extends Resource {
  readonly rollback?: SpecRollback | undefined;
}

/**
 * Adds the rollback of `stored` to the item that was converted from it. The previous spec passes through `convert`,
 * so it is validated and fails closed like any other.
 */
export function attachRollback(
  item: ConvertedItem,
  stored: Resource,
  convert: (resource: Resource) => ConvertedItem | undefined,
): ConvertedItem {
  const { kind, value: converted } = item;
  if (converted === undefined || !isPolicyKind(kind)) return item;
  // The fallback of an invalid policy keeps its unknown fields, which must not pass for a validated rollback.
  const { rollback: forged, ...value }: RollbackResource = converted;
  const written = readRollback(stored);
  if (written === undefined) return forged === undefined ? item : { ...item, value };

  const issues = [...(item.issues ?? []), ...written.issues];
  const confirmed = confirmedVersion(stored);
  const old = confirmed && convert(confirmed);
  for (const issue of old?.issues ?? [])
    if (issue.severity === "error" && issue.path[0] !== "metadata")
      issues.push({ ...issue, path: PREVIOUS_PATH, message: formatIssue(issue) });
  const isLost = old ? old.value === undefined : written.issues.some(({ path }) => path === PREVIOUS_PATH);
  let previous = (isLost ? withoutRules(kind, value) : old?.value)?.spec;
  if (isCalicoKind(kind) && isObject(previous)) {
    // Admission policies authorize the tier and the performance hints, but cannot read the annotation.
    const { tier = "default", performanceHints } = isObject(value.spec) ? value.spec : {};
    const isAuthorized = [undefined, "", "default", tier].includes(written.previous?.["tier"]);
    if (!isAuthorized)
      issues.push(errorAt(PREVIOUS_PATH, "A change that reverts itself cannot move a policy out of its tier"));
    previous = { ...previous, performanceHints, ...(!isAuthorized && { tier }) };
  }
  const rollback = { deadlineMs: written.deadlineMs, ...(isObject(previous) && { previous }) };
  return { ...item, value: { ...value, rollback } as RollbackResource, issues };
}
