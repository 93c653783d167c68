import { nearestName } from "@bulrush/base";
import { type FieldPath, isObject, type JsonObject, UNKNOWN_ORDER } from "@bulrush/model";
import type { PolicySyntax } from "./policy-syntax.ts";
import { type FindInvalid, prune } from "./prune.ts";

type Role = "selector" | "tier" | "order" | "types" | "flag" | "hint" | "unknown";

/**
 * Converts an invalid policy to one in the same format that allows nothing that the intended policy could have denied.
 * Valid selectors are always kept, as are a valid tier and order, except as listed below.
 *
 * | Invalid field | Result |
 * |---|---|
 * | In an allow or log rule | The rule is dropped. |
 * | In any other rule | The rule denies everything that its valid conditions match. |
 * | A rule list | That direction denies everything. |
 * | A selector (*) | The selector is removed. The namespace and the other selectors still apply. |
 * | The order (*) | The policy is first in its tier. |
 * | The types (*) | The policy applies to both directions. |
 * | A hook flag (*) | The flag is removed, and the policy also applies to forwarded traffic. |
 * | The tier, or its spelling (*) | The policy is first in the first tier, and ends with a deny rule that replaces the end-of-tier deny. |
 * | An unknown field (*) | Both directions end with a deny rule. |
 * | An unknown field, with no order or the default tier | Also first in its tier, in case `order` or `tier` is misspelled. |
 * | The whole policy (*) | The policy is first in the first tier, and denies both directions. |
 * | A hint | The hint is removed. |
 *
 * (*) The policy may now apply where it was not intended to, so its allow rules are dropped and its pass rules deny.
 *
 * @param findInvalid Validates a policy in this format. It is also called with parts of `input`.
 */
export function failClosedPolicy(syntax: PolicySyntax, input: unknown, findInvalid: FindInvalid): JsonObject {
  const { rules: lists, order, types, flags, deny, firstTier } = syntax;
  const fields = isObject(input) ? input : {};
  const header: JsonObject = { ...fields, [lists[0]]: [], [lists[1]]: [] };
  const isInvalidAlone = (field: string): boolean =>
    findInvalid({ [field]: header[field] }).some((path) => path.length === 0 || path[0] === field);
  const { value: policy, invalid } = prune(header, findInvalid, (path) => {
    if (path.length > 0) return [selectorAt(syntax, path) ?? path.slice(0, 1)];
    // An empty path means that validation could not locate the errors, so validate each field separately.
    return Object.keys(header)
      .filter(isInvalidAlone)
      .map((field) => [field]);
  });
  const faults = new Set<Role>(isObject(input) ? invalid.map((path) => roleOf(syntax, path)) : ["unknown"]);
  faults.delete("hint");

  const usesDefaultTier = firstTier !== undefined && (fields["tier"] ?? "default") === "default";
  const mayHideTier = !isObject(input) || invalid.some(([field]) => nearestName(String(field), ["tier"]));
  if (usesDefaultTier && mayHideTier) faults.add("tier");
  if (faults.has("tier")) policy["tier"] = firstTier;
  const usesDefaultPosition = (order && fields[order] === undefined) || usesDefaultTier;
  const positionUnknown = faults.has("unknown") && usesDefaultPosition;
  if (order && (faults.has("order") || faults.has("tier") || positionUnknown)) policy[order] = UNKNOWN_ORDER;
  if (types && (faults.has("types") || faults.has("unknown"))) policy[types.field] = types.values;
  if (flags && faults.has("flag")) policy[flags[0]] = true;

  for (const [direction, list] of lists.entries()) {
    const findInvalidInRule: FindInvalid = (rule) =>
      findInvalid({ [list]: [rule] })
        .filter((path) => path.length === 0 || (path[0] === list && path[1] === 0))
        .map((path) => path.slice(2));
    const rules = fields[list] ?? [];
    const isList = Array.isArray(rules);
    const fallbackRules = isList
      ? rules.flatMap((rule) => failClosedRule(syntax, rule, findInvalidInRule, faults.size > 0))
      : [];
    if (deny && (!isList || faults.has("tier") || faults.has("unknown"))) fallbackRules.push({ action: deny });
    policy[list] = fallbackRules;

    // Defaulting of a policy's `types` ignores a malformed ingress or egress rule list, so add that direction here.
    const enabled = types && policy[types.field];
    if (!isList && types && Array.isArray(enabled) && enabled.length > 0)
      policy[types.field] = [...new Set([...enabled, types.values[direction]])];
  }
  return policy;
}

/**
 * Returns the fail-closed form of a rule as a list: the unchanged rule, a deny rule that matches at least the same
 * packets, or no rule.
 */
function failClosedRule(syntax: PolicySyntax, rule: unknown, findInvalid: FindInvalid, denyOnly: boolean): unknown[] {
  const isValid = findInvalid(rule).length === 0;
  const inputAction = isObject(rule) && typeof rule["action"] === "string" ? rule["action"].toLowerCase() : "";
  // A missing action means allow only in a valid rule. An invalid rule defaults to deny, because its action field may
  // have been lost or misspelled.
  const action = inputAction || (isValid ? "allow" : "deny");
  if (isValid && (!denyOnly || action === "log")) return [rule];
  if (syntax.deny === undefined || ["allow", "accept", "log"].includes(action)) return [];
  const denyAll = { action: syntax.deny };
  const { value, invalid } = prune({ ...(isObject(rule) && rule), ...denyAll }, findInvalid, syntax.conditionsOf);
  return [invalid.some((path) => path.length === 0) ? denyAll : value];
}

function selectorAt({ selectors }: PolicySyntax, path: FieldPath): FieldPath | undefined {
  const pattern = selectors
    .map((name) => name.split("."))
    .find((parts) => parts.length <= path.length && parts.every((part, i) => part === "*" || part === path[i]));
  return pattern && path.slice(0, pattern.length);
}

function roleOf(syntax: PolicySyntax, path: FieldPath): Role {
  const field = String(path[0]);
  if (selectorAt(syntax, path)) return "selector";
  if (field === "tier" && syntax.firstTier) return "tier";
  if (field === syntax.order) return "order";
  if (field === syntax.types?.field) return "types";
  if (syntax.flags?.includes(field)) return "flag";
  return syntax.hints.includes(field) ? "hint" : "unknown";
}

/** Returns whether a rule, which may be invalid, could be a deny or pass rule as far as its text shows. Never throws. */
export function mayDeny(rule: unknown): boolean {
  try {
    const fields = isObject(rule) ? rule : { action: rule };
    const action = fields["action"] ?? Object.entries(fields).find(([name]) => isTypoOf(name, "action"))?.[1];
    return !isTypoOf(action, "allow", "accept", "log");
  } catch {
    return true;
  }
}

function isTypoOf(word: unknown, ...names: string[]): boolean {
  return typeof word === "string" && nearestName(word, names, 1) !== undefined;
}
