import { pushAll } from "@bulrush/base";
import type { ChainState, RuleState, Statement, TableFamily } from "@bulrush/nftables";
import { type MissingFeatures, statementNeeds } from "../../config/kernel-features.ts";

const DROP: Statement = { kind: "verdict", verdict: { kind: "drop" } };

/**
 * Returns the chain without the optional statements that the kernel lacks, or the same object if it has none. Policy
 * denies the same packets afterward. A match cannot be left out safely, so the renderers choose those themselves.
 */
export function supportedChain(chain: ChainState, family: TableFamily, missing: MissingFeatures): ChainState {
  const isMissing = (statement: Statement): boolean => missing.has(statementNeeds(statement, family));
  if (missing.size === 0 || !chain.rules.some(({ statements }) => statements.some(isMissing))) return chain;
  const rules = chain.rules.flatMap((rule): RuleState[] => {
    if (!rule.statements.some(isMissing)) return [rule];
    const statements: Statement[] = [];
    for (const statement of rule.statements) {
      const replacement = isMissing(statement) ? replace(statement, rule) : [statement];
      if (replacement === undefined) return [];
      pushAll(statements, replacement);
    }
    return [{ ...rule, statements }];
  });
  return { ...chain, rules };
}

/** Returns the statements that stand in for a missing one, or `undefined` if the whole rule must be left out. */
function replace(statement: Statement, rule: RuleState): readonly Statement[] | undefined {
  switch (statement.kind) {
    case "reject":
      return [DROP];
    case "log":
    case "set-dscp":
      return [];
    case "limit": {
      // No rate is ever exceeded, but logging every packet would flood the host.
      const logs = rule.statements.some(({ kind }) => kind === "log" || kind === "nflog");
      return statement.over || logs ? undefined : [];
    }
    case "connlimit":
    case "masquerade":
    case "nflog":
    case "restore-destination":
    case "set-reset-flag":
      return undefined;
    default:
      return [statement];
  }
}
