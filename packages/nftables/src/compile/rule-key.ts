import { must } from "@bulrush/base";
import { expressionKey } from "../expression/expression.ts";
import type { RuleState, TableFamily } from "../state.ts";
import type { Statement } from "../statement.ts";
import { anonymousSetKey } from "./anonymous-set.ts";
import { compileStandalone, compileRule } from "./compile-rule.ts";
import { areIndependent, getEncodingCache } from "./shared-statement.ts";

/**
 * Returns the canonical text of a rule's expressions, excluding its comment. A rule read back from the kernel has the
 * same key as the rule that was written. Keys are not cached, because they take more memory than their rules.
 */
export function ruleKey(rule: RuleState, family: TableFamily): string {
  if (!areIndependent(rule.statements, family)) return compiledRuleKey(rule, family);
  return rule.statements.map((statement) => statementKey(statement, family)).join(SEPARATOR);
}

const SEPARATOR = "; ";

function statementKey(statement: Statement, family: TableFamily): string {
  const keyCache = getEncodingCache(statement)?.keys;
  const cached = keyCache?.get(family);
  if (cached !== undefined) return cached;
  const key = compileStandalone(statement, family)
    .map((expression) => expressionKey(expression, ({ set }) => `@${set}`))
    .join(SEPARATOR);
  keyCache?.set(family, key);
  return key;
}

function compiledRuleKey(rule: RuleState, family: TableFamily): string {
  const { expressions, sets } = compileRule(rule, family);
  return expressions
    .map((expression) =>
      expressionKey(expression, (lookup) =>
        lookup.setId === undefined ? `@${lookup.set}` : anonymousSetKey(must(sets[lookup.setId], "an anonymous set")),
      ),
    )
    .join(SEPARATOR);
}
