/** Changes that revert themselves unless they are confirmed. See docs/how-to/change-policy.md#apply-with-a-deadline. */
import { formatList } from "@bulrush/base";
import type { Update } from "./update.ts";
import type { Policy, Rollback } from "./value.ts";

/** The annotations of a policy with an unconfirmed change. Without the deadline, the previous spec has no effect. */
export const ROLLBACK_ANNOTATIONS = {
  /** The time at which the change is reverted, in RFC 3339 format. */
  deadline: "bulrush.io/confirm-by",
  /**
   * The spec that returns at the deadline, as JSON. Absent if the change created the policy. An extra field `metadata`
   * has the labels and annotations that return with it, so that they cannot outlive the change.
   */
  previous: "bulrush.io/previous-spec",
} as const;

/** Returns the rollback of a valid update, or undefined unless it is a policy with an unconfirmed change. */
export function rollbackOf({ key, value }: Pick<Update, "key" | "value">): Rollback | undefined {
  return key.type === "Policy" ? (value as Policy | undefined)?.rollback : undefined;
}

/**
 * Returns a valid update as it applies at Unix time `nowMs`: from the deadline of an unconfirmed change, the previous
 * version of the policy, or its deletion.
 */
export function updateInEffect(update: Update, nowMs: number): Update {
  const rollback = rollbackOf(update);
  if (rollback === undefined || nowMs < rollback.deadlineMs) return update;
  return { ...update, value: rollback.previous, type: rollback.previous ? update.type : "deleted" };
}

/** Returns the keys of a complete state that exist at Unix time `nowMs`, each with the version in effect. */
export function stateInEffect(updates: readonly Update[], nowMs: number): Update[] {
  return updates.map((update) => updateInEffect(update, nowMs)).filter(({ value }) => value !== undefined);
}

/** Formats a deadline in RFC 3339 format, in UTC and to the second. */
export function formatTimestamp(deadlineMs: number): string {
  // oxlint-disable-next-line no-restricted-globals -- Formatting does not read the clock.
  return new Date(deadlineMs).toISOString().replace(/\.\d+Z$/, "Z");
}

/** Describes an unconfirmed change at Unix time `nowMs`, in a phrase that follows the policy's name. */
export function describeRollback(deadlineMs: number, hasPrevious: boolean, nowMs: number): string {
  const deadline = formatTimestamp(deadlineMs);
  if (nowMs < deadlineMs) {
    const action = hasPrevious ? "returns to its previous version" : "stops applying";
    return `${action} at ${deadline} unless it is confirmed`;
  }
  const result = hasPrevious ? "its previous version is in effect" : "it is not in effect";
  return `was not confirmed by ${deadline}, so ${result}`;
}

/**
 * Describes unconfirmed policies at Unix time `nowMs`, with one sentence for each change. The policies of one change
 * share its deadline. `subject` is the policy's name, or the number of policies.
 */
export function describeChanges(
  policies: readonly { readonly policy: string; readonly deadlineMs: number; readonly hasPrevious: boolean }[],
  nowMs: number,
): { readonly subject: string; readonly message: string }[] {
  const byDeadline = Map.groupBy(policies, ({ deadlineMs }) => deadlineMs);
  return [...byDeadline].map(([deadlineMs, change]) => {
    const names = formatList(change.map(({ policy }) => policy).sort(), 3);
    if (change.length === 1) {
      const hasPrevious = change.every((policy) => policy.hasPrevious);
      return { subject: names, message: `${names} ${describeRollback(deadlineMs, hasPrevious, nowMs)}` };
    }
    const subject = `${change.length} policies`;
    const outcome = describeRollback(deadlineMs, false, nowMs);
    return { subject, message: `The change to ${subject} (${names}) ${outcome}` };
  });
}
