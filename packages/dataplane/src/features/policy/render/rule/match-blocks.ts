import { must } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import type { MarkBits } from "../../../../config/dataplane-config.ts";
import { rule } from "../layer.ts";
import { packetFields, type View } from "../packet-fields.ts";
import type { SetLookup } from "../set-shape.ts";
import { clearMark, marked, match, setMark, unmarked } from "../statements.ts";
import { ruleMatch } from "./rule-match.ts";

/** Rules that evaluate OR conditions into a mark bit (`before`), and the match that tests that bit (`condition`). */
export interface MatchBlocks {
  readonly before: readonly RuleState[];
  readonly condition: readonly Statement[];
}

const NO_BLOCKS: MatchBlocks = { before: [], condition: [] };

/**
 * Renders the OR conditions of a policy rule. An nftables rule is an AND of matches, so each OR group takes several
 * rules and stores its result in a mark bit.
 *
 *     scratch0: the packet matches every group so far       scratch1: the packet matches the current group
 *
 *     group 1      clear scratch0 and scratch1
 *                  each alternative:  matches -> set scratch0
 *     group 2...   clear scratch1
 *                  each alternative:  matches -> set scratch1
 *                  scratch1 not set -> clear scratch0
 *     CIDR group   set scratch0, if it is group 1
 *                  outside all of its CIDRs -> clear scratch0
 *     final rule   scratch0 set and remaining matches -> action
 *
 * One rule per combination of alternatives would multiply the rule count, and would count and log a packet in several
 * rules.
 */
export function matchBlocks(groups: readonly (readonly (readonly Statement[])[])[], marks: MarkBits): MatchBlocks {
  if (groups.length === 0) return NO_BLOCKS;
  const before: RuleState[] = [];
  for (const [i, alternatives] of groups.entries()) {
    const outside = outsideCidrs(alternatives);
    if (outside !== undefined) {
      if (i === 0) before.push(rule(setMark(marks.scratch0)));
      before.push(rule(...outside, clearMark(marks.scratch0)));
      continue;
    }
    const bit = i === 0 ? marks.scratch0 : marks.scratch1;
    before.push(rule(clearMark(i === 0 ? marks.scratch0 + marks.scratch1 : bit)));
    for (const statements of alternatives) before.push(rule(...statements, setMark(bit)));
    if (i > 0) before.push(rule(unmarked(bit), clearMark(marks.scratch0)));
  }
  return { before, condition: [marked(marks.scratch0)] };
}

/**
 * Returns the matches of the packets that satisfy no alternative, or undefined unless each is one CIDR. Other matches
 * cannot be negated: a packet that lacks the field, such as a fragment without ports, fails both `==` and `!=`.
 */
function outsideCidrs(alternatives: readonly (readonly Statement[])[]): Statement[] | undefined {
  const outside: Statement[] = [];
  for (const [only, other] of alternatives) {
    if (only?.kind !== "match" || only.op !== "==" || only.right.kind !== "cidr" || other !== undefined)
      return undefined;
    outside.push(match(only.left, "!=", only.right));
  }
  return outside;
}

/** Renders the conditions of a built-in rule, which must be able to match in the IP family. */
export function builtInMatch(
  criteria: Partial<DataplaneRule>,
  family: Family,
  sets: SetLookup,
  marks: MarkBits,
  view: View = "headers",
): MatchBlocks {
  const fields = packetFields(view, family);
  const matched = ruleMatch({ action: "allow", ip_version: "ANY", rule_id: "", ...criteria }, { fields, sets });
  const { groups, statements } = must(matched, "the match of a built-in rule");
  const { before, condition } = matchBlocks(groups, marks);
  return { before, condition: [...condition, ...statements] };
}
