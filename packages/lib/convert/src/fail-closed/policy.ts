import { type FieldPath, isObject, type JsonObject, sameValue, UNKNOWN_ORDER } from "@bulrush/model";
import type { PolicySyntax } from "./policy-syntax.ts";
import { type FindInvalid, prune } from "./prune.ts";
import { intendedField, intendedName } from "./spelling.ts";

/** The part of a policy that an invalid field puts in doubt. `conditions` stands for those of any rule. */
type Doubt = "selector" | "tier" | "order" | "types" | "flag" | "conditions" | "other";

/**
 * Converts an invalid policy to one in the same format. As far as the text shows, the result allows nothing that the
 * intended policy could have denied, and denies nothing that it could not. Valid selectors are always kept, and so are
 * the directions. A field whose name is misspelled or misindented counts as the field that was meant.
 *
 * | Invalid field | With a deny or pass rule | With only allow and log rules |
 * |---|---|---|
 * | In an allow or log rule | The rule is dropped. | The same |
 * | In any other rule | The rule denies everything that its valid conditions match. | |
 * | A selector (*) | The selector is removed. | Also last, after every tier |
 * | The types (*) | The policy applies to both directions. | Also last |
 * | A hook flag (*) | The flag is removed, and the policy also applies to forwarded traffic. | Also last |
 * | The order (*) | The policy is first in its tier. | The order is removed. |
 * | The tier (*) | The policy is first, before every tier, and ends with a deny rule. | Last |
 * | An unknown field (*) | The field is removed. It makes a missing selector or order invalid if it looks like one. | The same |
 * | A hint | The hint is removed. | The same |
 * | The whole policy | The policy is first, and denies both directions. | Last, if the format has only allow rules |
 *
 * (*) The policy may now apply where it was not intended to, so its allow rules are dropped and its pass rules deny.
 * In a Calico policy, a direction that ended with an unconditional allow rule isolated no endpoint, and still does not,
 * unless it has no deny or pass rule and a selector is invalid.
 *
 * A policy that is last isolates its endpoints only from the traffic that no other policy allows.
 *
 * @param findInvalid Validates a policy in this format. It is also called with parts of `input`.
 */
export function failClosedPolicy(syntax: PolicySyntax, input: unknown, findInvalid: FindInvalid): JsonObject {
  const { rules: lists, order, types, flags = [], deny, tiers } = syntax;
  const { policy, written, directions, doubts } = readPolicy(syntax, input, findInvalid);
  // The hook of a policy limits the conditions that its rules can have.
  const hook = Object.fromEntries(flags.map((flag) => [flag, policy[flag]]));
  const sides = lists.map((list, direction) => {
    const findInvalidInRule: FindInvalid = (rule) =>
      findInvalid({ ...hook, [list]: [rule] })
        .filter((path) => path.length === 0 || (path[0] === list && path[1] === 0))
        .map((path) => path.slice(2));
    const value = written[direction] ?? [];
    const isList = Array.isArray(value);
    const all: unknown[] = [value].flat();
    const rules = all.flatMap((rule) => failClosedRule(syntax, rule, findInvalidInRule, doubts.size > 0 || !isList));
    const allowsAll = (rule: unknown): boolean =>
      isUnconditional(rule) && findInvalidInRule(rule).length === 0 && actionOf(rule) === "allow";
    const denies = deny !== undefined && rules.some((rule) => !["allow", "accept", "log"].includes(actionOf(rule)));
    const mayBeOpen = syntax.selectNothing !== undefined && doubts.size > 0 && !doubts.has("conditions");
    const catchAlls = denies ? all.slice(-1) : doubts.has("selector") ? [] : all;
    const isOpen = mayBeOpen && isList && catchAlls.some(allowsAll);
    policy[list] = rules;
    return { rules, isOpen, denies, applies: directions[direction] === true && (denies || !isOpen) };
  });
  const applied = sides.filter((side) => side.applies);
  if (types && (applied.length === 1 || (applied.length > 1 && doubts.has("types"))))
    policy[types.field] = types.values.filter((_, i) => sides[i]?.applies);
  if (flags[0] && doubts.has("flag")) policy[flags[0]] = true;

  if (!applied.some((side) => side.denies)) {
    const isScopeKnown = !(["selector", "tier", "types", "flag"] as const).some((part) => doubts.has(part));
    if (tiers && !isScopeKnown) policy["tier"] = tiers.last;
    return applied.length > 0 ? policy : { ...policy, ...syntax.selectNothing };
  }
  // Only the first tier is certain to pass what a policy does not deny. Untracked and pre-DNAT policies never isolate.
  const isolates = !flags.slice(1).some((flag) => policy[flag]);
  const isFirst = tiers && (doubts.has("tier") || (isolates && applied.every((side) => side.isOpen)));
  if (isFirst) policy["tier"] = tiers.first;
  if (order && (isFirst || doubts.has("order"))) policy[order] = UNKNOWN_ORDER;
  // Replace the end-of-tier deny that the intended tier may have had.
  if (isFirst && isolates && tiers.mayDeny)
    for (const side of applied)
      if (!side.isOpen && !sameValue(side.rules.at(-1), { action: deny })) side.rules.push({ action: deny });
  return policy;
}

interface PolicyText {
  /** The valid fields, without rules. */
  readonly policy: JsonObject;
  /** The rules that may belong to ingress and to egress. They may be invalid, or not be lists. */
  readonly written: readonly unknown[];
  /** Whether the policy could apply to ingress and to egress. */
  readonly directions: readonly boolean[];
  readonly doubts: ReadonlySet<Doubt>;
}

function readPolicy(syntax: PolicySyntax, input: unknown, findInvalid: FindInvalid): PolicyText {
  const { rules: lists, order, types } = syntax;
  const denyAll = syntax.deny === undefined ? [] : [{ action: syntax.deny }];
  if (!isObject(input))
    return { policy: {}, written: [denyAll, denyAll], directions: [true, true], doubts: new Set(["tier", "types"]) };
  const isInvalid = (field: string, value: unknown): boolean =>
    findInvalid({ [field]: value }).some((path) => path.length === 0 || path[0] === field);
  const directionsIn = (value: unknown): boolean[] | undefined => {
    const named = [value ?? []].flat().map((word) => (types?.values ?? []).map((type) => !!intendedName(word, type)));
    if (named.length === 0 || !named.every((matches) => matches.includes(true))) return undefined;
    return lists.map((_, direction) => named.some((matches) => matches[direction]));
  };
  const selectors = syntax.selectors.map((path) => path.replace(/\..*/, ""));
  const names = [...selectors, syntax.tiers && "tier", order, types?.field, ...(syntax.flags ?? []), ...syntax.hints];
  const known = names.filter((name) => name !== undefined);
  const header: JsonObject = { ...input, [lists[0]]: [], [lists[1]]: [] };
  const written = lists.map((list) => input[list]);
  const doubts = new Set<Doubt>();

  for (const [name, value] of Object.entries(header)) {
    if (known.includes(name) || lists.includes(name) || !isInvalid(name, value)) continue;
    delete header[name];
    doubts.add("other");
    // A hint is not restored, because admission could not have authorized it.
    const field = intendedName(name, ...known.filter((candidate) => !syntax.hints.includes(candidate)));
    // Defaulting has already set the tier and the types.
    const isUnset = field === "tier" ? (header[field] ?? "default") === "default" : field && !(field in header);
    if (field && (field === types?.field ? directionsIn(value) : isUnset)) {
      header[field] = value;
      continue;
    }
    const resembled = lists.filter((list) => intendedName(name, list));
    const holdsRules = resembled.length > 0 || (Array.isArray(value) && value.some(isObject));
    if (resembled.length !== 1 && (typeof value === "object" || /protocol|version/i.test(name)))
      doubts.add("conditions");
    for (const [i, list] of lists.entries())
      if (holdsRules && (resembled.length === 0 || resembled.includes(list)))
        written[i] = written[i] === undefined ? value : [written[i], value].flat();
    const isSelectorText = typeof value === "string" && value !== "" && !isInvalid(selectors[0] ?? "", value);
    if (/select|subject|match/i.test(name) || isSelectorText) doubts.add("selector");
    if (/tier/i.test(name) && (header["tier"] ?? "default") === "default") doubts.add("tier");
    if (typeof value === "number" && order && header[order] === undefined) doubts.add("order");
  }

  let directions = types ? directionsIn(header[types.field]) : undefined;
  if (types && directions) {
    const defaultFor = ([ingress, egress]: readonly unknown[]) => types.defaults?.({ ingress, egress })[types.field];
    if (isInvalid(types.field, header[types.field])) doubts.add("other");
    // The default types did not take misspelled rule lists into account.
    const isDefault =
      header[types.field] === input[types.field] &&
      sameValue(input[types.field], defaultFor(lists.map((list) => input[list])));
    if (isDefault) directions = directionsIn(defaultFor(written));
    header[types.field] = types.values.filter((_, i) => directions?.[i]);
  }
  const { value: policy, invalid } = prune(header, findInvalid, (path) => {
    if (path.length > 0) return [selectorAt(syntax, path) ?? path.slice(0, 1)];
    // An empty path means that validation could not locate the errors, so validate each field separately.
    return Object.keys(header).flatMap((field) => (isInvalid(field, header[field]) ? [[field]] : []));
  });
  for (const path of invalid) if (!syntax.hints.includes(String(path[0]))) doubts.add(doubtAt(syntax, path));
  if (invalid.some((path) => path.length === 0))
    for (const field of Object.keys(header)) if (!(field in policy)) doubts.add(doubtAt(syntax, [field]));
  return { policy, written, directions: directions ?? [true, true], doubts };
}

/**
 * Returns the fail-closed form of a rule as a list: the unchanged rule, a deny rule that matches at least the same
 * packets, or no rule.
 */
function failClosedRule(syntax: PolicySyntax, rule: unknown, findInvalid: FindInvalid, denyOnly: boolean): unknown[] {
  const isValid = findInvalid(rule).length === 0;
  const action = isValid ? actionOf(rule) : undefined;
  if (isValid && (!denyOnly || action === "log")) return [rule];
  if (syntax.deny === undefined || action === "allow" || !mayDeny(rule)) return [];
  const denyAll = { action: syntax.deny };
  const { value, invalid } = prune({ ...(isObject(rule) && rule), ...denyAll }, findInvalid, syntax.conditionsOf);
  return [invalid.some((path) => path.length === 0) ? denyAll : value];
}

/** Returns whether a rule, which may be invalid, could be a deny or pass rule as far as its text shows. Never throws. */
export function mayDeny(rule: unknown): boolean {
  try {
    return !intendedName(isObject(rule) ? intendedField(rule, "action") : rule, "allow", "accept", "log");
  } catch {
    return true;
  }
}

/** Returns the action of a valid rule in lower case. Only in a valid rule does a missing action mean allow. */
function actionOf(rule: unknown): string {
  return ((rule as { action?: string }).action || "allow").toLowerCase();
}

function isUnconditional(rule: unknown): boolean {
  return isObject(rule) && Object.keys(rule).every((field) => field === "action" || field === "metadata");
}

function selectorAt({ selectors }: PolicySyntax, path: FieldPath): FieldPath | undefined {
  const pattern = selectors
    .map((name) => name.split("."))
    .find((parts) => parts.length <= path.length && parts.every((part, i) => part === "*" || part === path[i]));
  return pattern && path.slice(0, pattern.length);
}

function doubtAt(syntax: PolicySyntax, path: FieldPath): Doubt {
  const field = String(path[0]);
  if (selectorAt(syntax, path)) return "selector";
  if (field === "tier") return "tier";
  if (field === syntax.order) return "order";
  if (field === syntax.types?.field) return "types";
  return syntax.flags?.includes(field) ? "flag" : "other";
}
