import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type NftOperation, type SetShape, Transaction } from "@bulrush/nftables";
import { stageIntervalSets, stageTableActivation, stageTableDeletion } from "./stage-transaction.ts";

const TABLE = { family: "ip", name: "calico" } as const;
const HASH: SetShape = { name: "hash", key: ["ipv4_addr"], interval: false };
const NETS: SetShape = { name: "nets", key: ["ipv4_addr"], interval: true };
const OLD: SetShape = { ...NETS, name: "old" };

/**
 * Splits an nftables transaction with `stageIntervalSets()` and summarizes each part, for example as "add-set nets,
 * add-elements nets".
 */
const parts = (transaction: Transaction): string[] =>
  stageIntervalSets(transaction).map((part) =>
    part.operations
      .map((operation) => {
        const set = "set" in operation ? operation.set : "";
        return `${operation.kind} ${typeof set === "string" ? set : set.name}`.trimEnd();
      })
      .join(", "),
  );

describe("stageIntervalSets()", () => {
  it("moves only new interval sets and their elements to the first transaction", () => {
    const transaction = new Transaction()
      .flushChain(TABLE, "c")
      .deleteSet(TABLE, "gone")
      .addSet(TABLE, HASH)
      .addSet(TABLE, NETS)
      .addElements(TABLE, HASH, ["10.0.0.1"])
      .addElements(TABLE, NETS, ["10.0.0.0/8"])
      .addElements(TABLE, OLD, ["11.0.0.0/8"])
      .addRule(TABLE, "c", { statements: [] });
    assert.deepEqual(parts(transaction), [
      "add-set nets, add-elements nets",
      "flush-chain, delete-set gone, add-set hash, add-elements hash, add-elements old, add-rule",
    ]);
  });

  it("handles 300,000 rules", () => {
    const transaction = new Transaction().addSet(TABLE, NETS);
    for (let i = 0; i < 300_000; i++) transaction.addRule(TABLE, "c", { statements: [] });
    assert.deepEqual(
      stageIntervalSets(transaction).map(({ operations }) => operations.length),
      [1, 300_000],
    );
  });

  const unsplitCases: readonly (readonly [title: string, transaction: Transaction])[] = [
    ["no new interval set", new Transaction().addSet(TABLE, HASH).addElements(TABLE, OLD, ["11.0.0.0/8"])],
    ["a new table that has no interval set", new Transaction().addTable(TABLE).addSet(TABLE, HASH)],
    ["a recreated table", new Transaction().addTable(TABLE).deleteTable(TABLE).addTable(TABLE).addSet(TABLE, NETS)],
    ["a recreated set", new Transaction().deleteSet(TABLE, "nets").addSet(TABLE, NETS)],
    ["no operations", new Transaction()],
  ];
  for (const [title, transaction] of unsplitCases)
    it(`does not split a transaction with ${title}`, () => {
      assert.equal(stageIntervalSets(transaction).length, 1);
    });

  it("creates a new table in the first transaction, with its interval sets", () => {
    const transaction = new Transaction()
      .addTable(TABLE)
      .addChain(TABLE, "c")
      .addSet(TABLE, NETS)
      .addElements(TABLE, NETS, ["10.0.0.0/8"])
      .deleteTable({ family: "ip", name: "another" });
    assert.deepEqual(parts(transaction), ["add-table, add-set nets, add-elements nets", "add-chain, delete-table"]);
  });

  it("distinguishes sets with the same name in different families", () => {
    const ip6 = { family: "ip6", name: "calico" } as const;
    const transaction = new Transaction().deleteSet(ip6, "nets").addSet(ip6, NETS).addSet(TABLE, NETS);
    assert.deepEqual(parts(transaction), ["add-set nets", "delete-set nets, add-set nets"]);
  });
});

const DORMANT = { family: "ip", name: "calico" } as const;
const DORMANT6 = { family: "ip6", name: "calico" } as const;

const familyParts = (transaction: Transaction): string[][] =>
  stageTableActivation(transaction).map(({ operations }) =>
    operations.map((operation: NftOperation) => `${operation.kind} ${operation.table.family}`),
  );

describe("stageTableActivation()", () => {
  it("activates the dormant tables of all families in the first transaction", () =>
    assert.deepEqual(
      familyParts(
        new Transaction()
          .addTable(DORMANT, false)
          .addChain(DORMANT, "a")
          .addTable(DORMANT6, false)
          .addChain(DORMANT6, "a"),
      ),
      [
        ["add-table ip", "add-table ip6"],
        ["add-chain ip", "add-chain ip6"],
      ],
    ));

  it("handles 300,000 rules", () => {
    const transaction = new Transaction().addTable(DORMANT, false);
    for (let i = 0; i < 300_000; i++) transaction.addRule(DORMANT, "c", { statements: [] });
    assert.deepEqual(
      stageTableActivation(transaction).map(({ operations }) => operations.length),
      [1, 300_000],
    );
  });

  it("does not split a transaction that activates no dormant table", () =>
    assert.deepEqual(familyParts(new Transaction().addTable(DORMANT).addChain(DORMANT, "a")), [
      ["add-table ip", "add-chain ip"],
    ]));
});

describe("stageTableDeletion()", () => {
  const OTHER = { family: "ip", name: "another" } as const;
  const stages = (transaction: Transaction) => stageTableDeletion(transaction).map(({ operations }) => operations);
  const recreation = () => new Transaction().addTable(OTHER).deleteTable(OTHER).addTable(OTHER);

  it("makes a table dormant after the other changes, and then deletes it", () =>
    assert.deepEqual(stages(recreation().deleteTable(TABLE)), [
      recreation().operations,
      new Transaction().addTable(TABLE, true).operations,
      new Transaction().deleteTable(TABLE).operations,
    ]));

  it("does not split the recreation of a table", () =>
    assert.deepEqual(stages(recreation()), [recreation().operations]));
});
