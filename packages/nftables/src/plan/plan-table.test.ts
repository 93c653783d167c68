import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeNft } from "../testing/fake-nft.ts";
import { describeOperation } from "../operation.ts";
import type { TableReadback } from "../readback.ts";
import type { BaseChain, ChainState, RuleState, SetState, TableState, VerdictMapState } from "../state.ts";
import type { Verdict } from "../statement.ts";
import { planCompliance } from "../testing/plan-compliance.ts";
import { planTable } from "./plan-table.ts";

planCompliance(() => new FakeNft(), 20, 20);

const INPUT: BaseChain = { type: "filter", hook: "input", priority: 0, policy: "accept" };

function chain(name: string, rules: readonly RuleState[], base?: BaseChain): ChainState {
  return { name, rules, ...(base === undefined ? {} : { base }) };
}

function set(name: string, ...elements: string[]): SetState {
  return { name, key: ["ipv4_addr"], interval: false, elements: new Set(elements) };
}

function map(name: string, ...elements: [string, Verdict][]): VerdictMapState {
  return { name, key: "ifname", elements: new Map(elements) };
}

function table(parts: {
  readonly chains?: readonly ChainState[];
  readonly sets?: readonly SetState[];
  readonly maps?: readonly VerdictMapState[];
}): TableState {
  const byName = <T extends { readonly name: string }>(items: readonly T[] = []): Map<string, T> =>
    new Map(items.map((item) => [item.name, item]));
  return {
    family: "ip",
    name: "t",
    chains: byName(parts.chains),
    sets: byName(parts.sets),
    maps: byName(parts.maps),
  };
}

function verdict(value: Verdict): RuleState {
  return { statements: [{ kind: "verdict", verdict: value }] };
}

const inSet: RuleState = {
  statements: [
    { kind: "match", left: { kind: "payload", field: "ip saddr" }, op: "==", right: { kind: "set", name: "s" } },
  ],
};
const accept = verdict({ kind: "accept" });
const drop = verdict({ kind: "drop" });
const goB: Verdict = { kind: "goto", chain: "b" };

/** Returns the planned operations, each formatted as "kind name". */
function plan(desired: TableState, current: TableState | TableReadback | undefined): string[] {
  return planTable(desired, current).operations.map((operation) => describeOperation(operation).replace(" ip t", ""));
}

/** Returns the operations planned after writing `current` to a fake kernel and reading it back. */
function planFromReadback(desired: TableState, current: TableState): string[] {
  const nft = new FakeNft();
  nft.run(planTable(current, undefined));
  return planTable(desired, nft.readTable("ip", "t")).operations.map((operation) =>
    describeOperation(operation).replace(" ip t", ""),
  );
}

test("planTable() creates all objects of a new table, with chains before references to them", () => {
  const desired = table({
    chains: [chain("a", [inSet, verdict(goB)], INPUT), chain("b", [])],
    sets: [set("s", "10.0.0.1")],
    maps: [map("m", ["x", goB])],
  });
  assert.deepEqual(plan(desired, undefined), [
    "add-table",
    "add-chain a",
    "add-chain b",
    "add-set s",
    "add-map m",
    "add-elements s (1)",
    "add-map-elements m (1)",
    "add-rule a",
    "add-rule a",
  ]);
});

test("planTable() writes only the differences of a set", () => {
  const before = table({ sets: [set("s", "10.0.0.1", "10.0.0.2"), set("same", "10.0.0.1")] });
  const after = table({ sets: [set("s", "10.0.0.2", "10.0.0.3"), set("same", "10.0.0.1")] });
  const expected = ["delete-elements s (1)", "add-elements s (1)"];
  assert.deepEqual(plan(after, before), expected);
  assert.deepEqual(planFromReadback(after, before), expected);
});

test("planTable() appends to a chain without rewriting its existing rules", () => {
  const before = table({ chains: [chain("a", [accept])] });
  const after = table({ chains: [chain("a", [accept, drop])] });
  assert.deepEqual(plan(after, before), ["add-rule a"]);
  assert.deepEqual(planFromReadback(after, before), ["add-rule a"]);
});

test("planTable() rewrites a changed chain, from the first difference if handles are known", () => {
  const before = table({ chains: [chain("a", [accept, drop, accept]), chain("b", [accept])] });
  const after = table({ chains: [chain("a", [accept, accept]), chain("b", [accept])] });
  assert.deepEqual(plan(after, before), ["flush-chain a", "add-rule a", "add-rule a"]);
  assert.deepEqual(planFromReadback(after, before), ["delete-rule a handle 2", "delete-rule a handle 3", "add-rule a"]);
});

test("planTable() rewrites a rule whose comment changed", () => {
  const before = table({ chains: [chain("a", [{ ...accept, comment: "1" }])] });
  const after = table({ chains: [chain("a", [{ ...accept, comment: "2" }])] });
  assert.deepEqual(plan(after, before), ["flush-chain a", "add-rule a"]);
});

test("planTable() removes references before deleting the referenced objects", () => {
  const before = table({
    chains: [
      chain("a", [verdict(goB), inSet], INPUT),
      chain("b", [verdict({ kind: "jump", chain: "c" })]),
      chain("c", []),
    ],
    sets: [set("s")],
    maps: [map("m", ["x", goB])],
  });
  const after = table({ chains: [chain("a", [], INPUT)] });
  assert.deepEqual(plan(after, before), [
    "flush-chain a",
    "flush-chain b",
    "delete-map m",
    "delete-set s",
    "delete-chain b",
    "delete-chain c",
  ]);
});

test("planTable() changes a verdict by a delete and an add", () => {
  const before = table({ chains: [chain("b", [])], maps: [map("m", ["x", goB], ["y", goB])] });
  const after = table({ chains: [chain("b", [])], maps: [map("m", ["x", { kind: "drop" }], ["y", goB])] });
  const expected = ["delete-map-elements m (1)", "add-map-elements m (1)"];
  assert.deepEqual(plan(after, before), expected);
  assert.deepEqual(planFromReadback(after, before), expected);
});

test("planTable() recreates a set and the rules that use it when the set type changes", () => {
  const before = table({ chains: [chain("a", [inSet]), chain("b", [accept])], sets: [set("s", "10.0.0.1")] });
  const after = table({
    chains: [chain("a", [inSet]), chain("b", [accept])],
    sets: [{ ...set("s", "10.0.0.0/8"), interval: true }],
  });
  const expected = ["flush-chain a", "delete-set s", "add-set s", "add-elements s (1)", "add-rule a"];
  assert.deepEqual(plan(after, before), expected);
  assert.deepEqual(planFromReadback(after, before), expected);
});

test("planTable() recreates a set when its size changes", () => {
  const before = table({ sets: [{ ...set("s", "10.0.0.1"), size: 8 }] });
  const after = table({ sets: [{ ...set("s", "10.0.0.1"), size: 16 }] });
  assert.deepEqual(plan(after, before), ["delete-set s", "add-set s", "add-elements s (1)"]);
});

test("planTable() updates a base chain's policy in place but recreates it for a priority change", () => {
  const before = table({ chains: [chain("a", [accept], INPUT)] });
  assert.deepEqual(plan(table({ chains: [chain("a", [accept], { ...INPUT, policy: "drop" })] }), before), [
    "add-chain a",
  ]);
  assert.deepEqual(plan(table({ chains: [chain("a", [accept], { ...INPUT, priority: 1 })] }), before), [
    "flush-chain a",
    "delete-chain a",
    "add-chain a",
    "add-rule a",
  ]);
});

test("planTable() replaces a set that has an unsupported type", () => {
  const desired = table({ sets: [set("s", "10.0.0.1")] });
  const foreign = { name: "s", key: undefined, interval: false, elements: new Set<string>() };
  const current = {
    ...table({}),
    dormant: false,
    chains: new Map(),
    maps: new Map(),
    sets: new Map([["s", foreign]]),
  };
  assert.deepEqual(
    planTable(desired, current).operations.map(({ kind }) => kind),
    ["delete-set", "add-set", "add-elements"],
  );
});

test("planTable() removes a non-CIDR range that another program added", () => {
  const desired = table({ sets: [{ ...set("s", "10.0.0.0/8"), interval: true }] });
  const nft = new FakeNft();
  nft.run(planTable(desired, undefined));
  nft.edit((tx) => tx.addElements(desired, { name: "s", key: ["ipv4_addr"], interval: true }, ["192.0.2.1-192.0.2.3"]));
  nft.run(planTable(desired, nft.readTable("ip", "t")));
  assert.deepEqual([...(nft.readTable("ip", "t")?.sets.get("s")?.elements ?? [])], ["10.0.0.0/8"]);
});

test("planTable() appends to a transaction, so that two tables share one batch", () => {
  const transaction = planTable(table({}), undefined);
  planTable({ ...table({}), family: "ip6" }, undefined, transaction);
  assert.deepEqual(transaction.operations.map(describeOperation), ["add-table ip t", "add-table ip6 t"]);
});

test("planTable() reactivates a dormant table before any other change", () => {
  const desired = table({ chains: [chain("in", [accept], INPUT)] });
  const nft = new FakeNft();
  nft.run(planTable(table({ chains: [chain("in", [drop], INPUT)] }), undefined));
  nft.edit((transaction) => transaction.addTable({ family: "ip", name: "t" }, true));
  const plan = planTable(desired, nft.readTable("ip", "t")).operations;
  assert.deepEqual(plan.map(describeOperation), ["add-table ip t", "flush-chain ip t in", "add-rule ip t in"]);
  assert.deepEqual(plan[0], { kind: "add-table", table: { family: "ip", name: "t" }, dormant: false });
  nft.run(planTable(desired, nft.readTable("ip", "t")));
  assert.deepEqual(planTable(desired, nft.readTable("ip", "t")).operations, []);
});
