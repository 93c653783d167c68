import { ruleKey } from "../compile/rule-key.ts";
import type { RuleHandle } from "../operation.ts";
import type { ChainReadback, RuleReadback, TableReadback } from "../readback.ts";
import type { Statement } from "../statement.ts";
import type { BaseChain, ChainState, RuleState, TableFamily, TableState } from "../state.ts";

/** The changes to apply to one chain. */
interface ChainPlan {
  readonly name: string;
  /**
   * The change to the chain object, apart from its rules.
   *
   * - create: the chain does not exist.
   * - delete: the chain is not in the desired state.
   * - recreate: the hook, type or priority differs, which the kernel cannot update in place.
   * - update-policy: the default policy differs.
   * - keep: only the rules differ.
   */
  readonly action: "create" | "delete" | "recreate" | "update-policy" | "keep";
  readonly base?: BaseChain;
  /** Whether to delete all existing rules first. */
  readonly flush: boolean;
  /** The handles of individual rules to delete if the chain is not flushed. */
  readonly removed: readonly RuleHandle[];
  /** The rules to append after the deletions. */
  readonly added: readonly RuleState[];
}

type CurrentChain = ChainState | ChainReadback;

/**
 * Returns a plan for each chain that needs changes.
 *
 * @param recreated The names of the sets and maps being recreated. Chains that use them are rewritten, because the
 * kernel cannot delete an object that a rule refers to.
 */
export function planChains(
  desired: TableState,
  current: TableState | TableReadback | undefined,
  recreated: ReadonlySet<string>,
): ChainPlan[] {
  const plans: ChainPlan[] = [];
  for (const chain of desired.chains.values()) {
    const plan = planChain(chain, current?.chains.get(chain.name), desired.family, recreated);
    if (plan !== undefined) plans.push(plan);
  }
  if (current === undefined) return plans;
  for (const chain of current.chains.values())
    if (!desired.chains.has(chain.name))
      plans.push({ name: chain.name, action: "delete", flush: chain.rules.length > 0, removed: [], added: [] });
  return plans;
}

function planChain(
  desired: ChainState,
  current: CurrentChain | undefined,
  family: TableFamily,
  recreated: ReadonlySet<string>,
): ChainPlan | undefined {
  const { name, base, rules } = desired;
  const withBase = base === undefined ? {} : { base };
  if (current === undefined) return { name, action: "create", ...withBase, flush: false, removed: [], added: rules };
  const usesRecreated = recreated.size > 0 && rules.some((rule) => usesAny(rule, recreated));
  if (desired === current && !usesRecreated) return undefined;
  const flush = current.rules.length > 0;
  if (!sameHook(base, current.base)) return { name, action: "recreate", ...withBase, flush, removed: [], added: rules };
  const action = base?.policy === current.base?.policy ? "keep" : "update-policy";
  if (usesRecreated) return { name, action, ...withBase, flush, removed: [], added: rules };
  const changes = planRules(rules, current.rules, family);
  if (changes === undefined && action === "keep") return undefined;
  return { name, action, ...withBase, ...(changes ?? { flush: false, removed: [], added: [] }) };
}

function sameHook(a: BaseChain | undefined, b: BaseChain | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.type === b.type && a.hook === b.hook && a.priority === b.priority;
}

/**
 * Plans to keep the common prefix of two rule lists and rewrite the rest. Returns `undefined` if the lists are equal.
 */
function planRules(
  desired: readonly RuleState[],
  current: readonly (RuleState | RuleReadback)[],
  family: TableFamily,
): Pick<ChainPlan, "flush" | "removed" | "added"> | undefined {
  if (desired === current) return undefined;
  let commonLength = 0;
  while (commonLength < desired.length && commonLength < current.length) {
    const desiredRule = desired[commonLength];
    const currentRule = current[commonLength];
    if (desiredRule === undefined || currentRule === undefined || !sameRule(desiredRule, currentRule, family)) break;
    commonLength++;
  }
  if (commonLength === desired.length && commonLength === current.length) return undefined;
  const added = desired.slice(commonLength);
  if (commonLength === current.length) return { flush: false, removed: [], added };
  const handles = current.slice(commonLength).map((rule) => ("handle" in rule ? rule.handle : undefined));
  const removed = handles.filter((handle) => handle !== undefined);
  // Flush and rewrite the chain if its first rule differs or the rule handles are unknown.
  if (commonLength === 0 || removed.length !== handles.length) return { flush: true, removed: [], added: desired };
  return { flush: false, removed, added };
}

function sameRule(desiredRule: RuleState, currentRule: RuleState | RuleReadback, family: TableFamily): boolean {
  if (desiredRule === currentRule) return true;
  if (desiredRule.comment !== currentRule.comment) return false;
  if ("statements" in currentRule && sameObjects(desiredRule.statements, currentRule.statements)) return true;
  return ruleKey(desiredRule, family) === ("key" in currentRule ? currentRule.key : ruleKey(currentRule, family));
}

/** Compares statements by identity, which is a fast path because re-rendered rules share most statement objects. */
function sameObjects(a: readonly Statement[], b: readonly Statement[]): boolean {
  return a.length === b.length && a.every((statement, i) => statement === b[i]);
}

function usesAny(rule: RuleState, names: ReadonlySet<string>): boolean {
  return rule.statements.some((statement) => {
    if (statement.kind === "vmap") return names.has(statement.map);
    if (statement.kind === "update-set") return names.has(statement.set);
    return statement.kind === "match" && statement.right.kind === "set" && names.has(statement.right.name);
  });
}
