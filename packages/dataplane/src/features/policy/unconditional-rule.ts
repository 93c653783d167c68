import type { DataplaneRule } from "@bulrush/proto";

/** The fields of a rule that are not match conditions. */
const UNCONDITIONAL_FIELDS: ReadonlySet<string> = new Set(["action", "ip_version", "metadata", "rule_id"]);

/** Returns true for an Allow or Deny rule without conditions. */
export function decidesEveryPacket(rule: DataplaneRule): boolean {
  const hasCondition = Object.entries(rule).some(
    ([field, value]) => !UNCONDITIONAL_FIELDS.has(field) && value !== undefined && value.length !== 0,
  );
  return !hasCondition && rule.ip_version === "ANY" && (rule.action === "allow" || rule.action === "deny");
}
