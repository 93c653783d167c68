/**
 * A starting agent empties the kernel's verdict cache in one transaction. The generation alone therefore cannot show that
 * a restart left everything else alone.
 */
import assert from "node:assert/strict";
import type { NftConnection, TableReadback } from "@bulrush/nftables";

export interface RulesetSnapshot {
  readonly generation: number;
  /** One line for each rule, set element and map element. */
  readonly contents: readonly string[];
}

const NO_ELEMENTS: ReadonlySet<string> = new Set();

/** Reads a host's ruleset. Set `skipsSets` if the sets are too large to read. */
export function snapshotRuleset(
  nft: NftConnection,
  { skipsSets }: { readonly skipsSets?: true } = {},
): RulesetSnapshot {
  // The `conn-*` sets follow the traffic, and not only the objects.
  const known = (set: string) => (skipsSets || set.startsWith("conn-") ? NO_ELEMENTS : undefined);
  const generation = nft.generation();
  const tables = nft.tables().flatMap(({ family, name }) => nft.readTable(family, name, known) ?? []);
  return { generation, contents: tables.flatMap(linesOf).sort() };
}

/** Asserts that a host has committed one transaction for each start of its agent, and that these changed nothing else. */
export function assertRulesetKept(
  before: RulesetSnapshot,
  after: RulesetSnapshot,
  agentStarts: number,
  context: string,
): void {
  const changed = new Set(before.contents).symmetricDifference(new Set(after.contents));
  assert.deepEqual([...changed].slice(0, 10), [], `${context} changed the ruleset`);
  const transactions = after.generation - before.generation;
  assert.equal(transactions, agentStarts, `${context} caused ${transactions} nftables transactions`);
}

function linesOf({ chains, family, maps, name: table, sets }: TableReadback): string[] {
  const lines: string[] = [];
  for (const { name, rules } of chains.values()) {
    // A new handle reveals a rule that was written again. Emptying the cache does that to the chains that use it.
    const keepsHandles = !name.startsWith("conn-cali-");
    for (const [index, { handle, key }] of rules.entries())
      lines.push(`chain ${name} ${keepsHandles ? handle : index} ${key}`);
  }
  for (const { elements, name } of sets.values()) for (const element of elements) lines.push(`set ${name} ${element}`);
  for (const { elements, name } of maps.values())
    for (const [key, verdict] of elements) lines.push(`map ${name} ${key} ${JSON.stringify(verdict)}`);
  return lines.map((line) => `${family} ${table} ${line}`);
}
