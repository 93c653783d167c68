import { randomV1Rule, type Vocabulary } from "@bulrush/model/testing";
import type { DataplaneRule } from "@bulrush/proto";
import type { Choices } from "@bulrush/testkit";
import { scanRule } from "../rules/scan-rule.ts";
import { SpecCache } from "../rules/spec-cache.ts";
import type { IpSetSpec } from "../sets/ip-set-spec.ts";

const cache = new SpecCache();

/**
 * Returns a random rule as the dataplane receives it.
 *
 * @param idsOf Replaces each IP set of the rule with sets that the test has.
 */
export function randomDataplaneRule(
  choices: Choices,
  vocabulary: Vocabulary,
  idsOf: (set: IpSetSpec) => readonly string[],
): DataplaneRule {
  const { rule, sets } = scanRule(randomV1Rule(choices, vocabulary), cache);
  const replaced = Object.entries(rule)
    .filter(([name]) => name.endsWith("_set_ids"))
    .map(([name, ids]) => [name, sets.filter(({ id }) => (ids as string[]).includes(id)).flatMap(idsOf)]);
  return { ...rule, ...Object.fromEntries(replaced), rule_id: "0000000000000000" };
}
