import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { ruleKey } from "../compile/rule-key.ts";
import type { NftConnection } from "../connection.ts";
import { planTable } from "../plan/plan-table.ts";
import type { RuleReadback, TableReadback } from "../readback.ts";
import type { RuleState, TableState } from "../state.ts";
import { arbitraryTable } from "./arbitrary-table.ts";

/** Normalizes a desired or actual table for comparison, dropping rule handles, counters and the ruleset generation. */
function normalize(table: TableState | TableReadback | undefined): unknown {
  if (table === undefined) return undefined;
  const keyOf = (rule: RuleState | RuleReadback): string => ("key" in rule ? rule.key : ruleKey(rule, table.family));
  return {
    chains: [...table.chains.values()]
      .map(({ name, base, rules }) => ({ name, base, rules: rules.map((rule) => [keyOf(rule), rule.comment]) }))
      .sort(byName),
    sets: [...table.sets.values()]
      .map(({ name, key, interval, size, elements }) => ({ name, key, interval, size, elements: [...elements].sort() }))
      .sort(byName),
    maps: [...table.maps.values()]
      .map(({ name, key, elements }) => ({ name, key, elements: [...elements].sort(([a], [b]) => (a < b ? -1 : 1)) }))
      .sort(byName),
  };
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1;
}

/**
 * Registers tests that use planTable() to program one random table after another. `walks` is the number of sequences,
 * and `steps` is the number of tables per sequence. `open` must return a connection to an empty ruleset.
 */
export function planCompliance(open: () => NftConnection, walks: number, steps: number): void {
  for (const baseline of ["the last state", "a read-back"] as const)
    for (let seed = 1; seed <= walks; seed++)
      void test(`planTable() from ${baseline} converges on random tables, seed ${seed}`, () => {
        const random = seededRandom(seed);
        const nft = open();
        let last: TableState | undefined;
        for (let step = 0; step < steps; step++) {
          const desired = arbitraryTable(random);
          const current = baseline === "the last state" ? last : nft.readTable("ip", "t");
          nft.run(planTable(desired, current));
          const readback = nft.readTable("ip", "t");
          assert.deepEqual(normalize(readback), normalize(desired), `step ${step}`);
          assert.deepEqual(planTable(desired, readback).operations, [], `step ${step}: nothing is left to do`);
          assert.deepEqual(planTable(structuredClone(desired), desired).operations, []);
          last = desired;
        }
        nft.close();
      });
}
