import assert from "node:assert/strict";
import { test } from "node:test";
import type { NftConnection } from "../connection.ts";
import { NftError } from "../errors.ts";
import type { NftOperation } from "../operation.ts";
import type { RuleState } from "../state.ts";
import type { Verdict } from "../statement.ts";
import { Transaction } from "../transaction.ts";
import { ACCEPT, type Build, HASH, INPUT, inSet, MAP, NETS, PORTS, SIZED, T, VMAP } from "./fixture.ts";
import { SET_MAP_CASES } from "./set-map-cases.ts";
import { TABLE_CHAIN_RULE_CASES } from "./table-chain-rule-cases.ts";

const CASES = [...TABLE_CHAIN_RULE_CASES, ...SET_MAP_CASES];

/** All operation kinds. The type keeps this list complete, and a test checks that each kind has a case. */
const KINDS: Readonly<Record<NftOperation["kind"], true>> = {
  "add-table": true,
  "delete-table": true,
  "add-chain": true,
  "delete-chain": true,
  "flush-chain": true,
  "add-rule": true,
  "delete-rule": true,
  "add-set": true,
  "delete-set": true,
  "flush-set": true,
  "add-elements": true,
  "delete-elements": true,
  "add-map": true,
  "delete-map": true,
  "add-map-elements": true,
  "delete-map-elements": true,
};

/**
 * Registers the tests that every {@link NftConnection} must pass. `open` must return a connection to an empty ruleset.
 */
export function connectionCompliance(open: () => NftConnection): void {
  void test("every kind of operation has a case", () => {
    const kinds = new Set(CASES.flatMap(({ run }) => build(run).operations.map(({ kind }) => kind)));
    assert.deepEqual([...kinds].sort(), Object.keys(KINDS).sort());
  });
  for (const { name, before, run, fails, isNoop } of CASES) {
    void test(`run(): ${name}`, () => {
      const nft = open();
      nft.run(build((tx) => tx.addTable(T)));
      if (before !== undefined) nft.run(build(before));
      const generation = nft.generation();
      const state = nft.readTable(T.family, T.name);
      const failures = failuresOf(() => nft.run(build(run)));
      assert.deepEqual(failures, fails ?? []);
      const changes = fails === undefined && isNoop !== true;
      assert.equal(nft.generation(), changes ? generation + 1 : generation);
      // A failed or no-op transaction must leave the table unchanged.
      if (!changes) assert.deepEqual(nft.readTable(T.family, T.name), state);
      nft.close();
    });
  }
  void test("tables() lists the tables of each family", () => {
    const nft = open();
    const tables = [T, { family: "ip6", name: "other" }] as const;
    nft.run(build((tx) => tx.addTable(tables[0]).addTable(tables[1])));
    assert.deepEqual(new Set(nft.tables()), new Set(tables));
    nft.close();
  });
  void test("isActive() is false for a missing or dormant table", () => {
    const nft = open();
    nft.run(build((tx) => tx.addTable(T).addTable({ family: T.family, name: "dormant" }, true)));
    const results = [T.name, "dormant", "missing"].map((name) => nft.isActive(T.family, name));
    assert.deepEqual(results, [true, false, false]);
    nft.close();
  });
  void test("waitForPackets() commits nothing", () => {
    const nft = open();
    const generation = nft.generation();
    nft.waitForPackets();
    assert.equal(nft.generation(), generation);
    nft.close();
  });
  readbackCompliance(open);
}

function readbackCompliance(open: () => NftConnection): void {
  void test("run() of an empty transaction does nothing", () => {
    const nft = open();
    const generation = nft.generation();
    nft.run(new Transaction());
    assert.equal(nft.generation(), generation);
    nft.close();
  });

  void test("run() fails with NFT_STALE_GENERATION when the generation has changed", () => {
    const nft = open();
    const generation = nft.generation();
    nft.run(
      build((tx) => tx.addTable(T)),
      { expectedGeneration: generation },
    );
    assert.throws(
      () =>
        nft.run(
          build((tx) => tx.addChain(T, "a")),
          { expectedGeneration: generation },
        ),
      (error) => error instanceof NftError && error.code === "NFT_STALE_GENERATION",
    );
    assert.equal(nft.readTable("ip", "t")?.chains.size, 0);
    nft.close();
  });

  void test("run() rejects invalid input before changing the ruleset", () => {
    const nft = open();
    nft.run(build((tx) => tx.addTable(T).addSet(T, HASH)));
    const generation = nft.generation();
    for (const bad of ["10.0.0.0/33", "10.0.0", "::1", "10.0.0.0/24"])
      assert.throws(
        () => nft.run(build((tx) => tx.addChain(T, "a").addElements(T, HASH, [bad]))),
        (error) => error instanceof NftError && error.code === "NFT_INVALID",
        bad,
      );
    assert.equal(nft.generation(), generation);
    nft.close();
  });

  void test("readTable() returns undefined for a missing table", () => {
    const nft = open();
    assert.equal(nft.readTable("ip", "t"), undefined);
    nft.run(build((tx) => tx.addTable(T)));
    assert.equal(nft.readTable("ip6", "t"), undefined);
    nft.close();
  });

  void test("rules() returns rules in order with their comments, targets and counters", () => {
    const nft = open();
    assert.deepEqual(nft.rules("ip", "t"), []);
    nft.run(
      build((tx) =>
        tx
          .addTable(T)
          .addChain(T, "a")
          .addChain(T, "in", INPUT)
          .addRule(T, "a", {
            statements: [{ kind: "counter" }, { kind: "verdict", verdict: { kind: "drop" } }],
            comment: "no",
          })
          .addRule(T, "in", { statements: [{ kind: "verdict", verdict: { kind: "jump", chain: "a" } }] })
          .addRule(T, "in", { statements: [{ kind: "verdict", verdict: { kind: "return" } }] }),
      ),
    );
    const rules = nft.rules("ip", "t").sort((a, b) => (a.chain < b.chain ? -1 : 1));
    assert.deepEqual(rules, [
      { chain: "a", comment: "no", counter: { packets: 0n, bytes: 0n } },
      { chain: "in", target: "a" },
      { chain: "in" },
    ]);
    assert.deepEqual(nft.rules("ip6", "t"), []);
    assert.deepEqual(
      nft.rules("ip", "t", "a"),
      rules.filter(({ chain }) => chain === "a"),
    );
    assert.deepEqual([nft.rules("ip", "t", "missing"), nft.rules("ip", "missing", "a")], [[], []]);
    nft.close();
  });

  void test("readTable() returns chains, rules, sets and maps as they were written", () => {
    const nft = open();
    const commented: RuleState = { ...inSet("hash"), comment: "cali:abc; why not" };
    nft.run(
      build((tx) =>
        tx
          .addTable(T)
          .addSet(T, HASH)
          .addSet(T, NETS)
          .addSet(T, PORTS)
          .addSet(T, SIZED)
          .addMap(T, MAP)
          .addChain(T, "in", { ...INPUT, priority: -5, policy: "drop" })
          .addChain(T, "a")
          .addElements(T, HASH, ["10.0.0.2", "10.0.0.1"])
          .addElements(T, NETS, ["10.0.0.0/8", "11.0.0.1", "192.0.2.1-192.0.2.3"])
          .addElements(T, PORTS, ["10.0.0.1 . sctp . 65535"])
          .addMapElements(T, MAP, [
            ["cali1", { kind: "goto", chain: "a" }],
            ["cali123456789ab", { kind: "drop" }],
          ])
          .addRule(T, "in", commented)
          .addRule(T, "in", VMAP),
      ),
    );
    const table = nft.readTable("ip", "t");
    assert.ok(table !== undefined);
    assert.deepEqual([...table.chains.keys()].sort(), ["a", "in"]);
    const chain = table.chains.get("in");
    assert.deepEqual(chain?.base, { ...INPUT, priority: -5, policy: "drop" });
    assert.deepEqual(
      chain?.rules.map(({ comment, key }) => ({ comment, key })),
      [
        { comment: "cali:abc; why not", key: "payload load 1 network 12 4; lookup 1 @hash" },
        { comment: undefined, key: "meta load 6 1; lookup 1 @map map" },
      ],
    );
    const sorted = (name: string): string[] => [...(table.sets.get(name)?.elements ?? [])].sort();
    assert.deepEqual(sorted("hash"), ["10.0.0.1", "10.0.0.2"]);
    assert.deepEqual(sorted("nets"), ["10.0.0.0/8", "11.0.0.1", "192.0.2.1-192.0.2.3"]);
    assert.deepEqual(sorted("ports"), ["10.0.0.1 . sctp . 65535"]);
    assert.deepEqual(
      ["hash", "nets", "sized"].map((name) => {
        const { key, interval, size } = table.sets.get(name) ?? {};
        return { key, interval, size };
      }),
      [
        { key: ["ipv4_addr"], interval: false, size: undefined },
        { key: ["ipv4_addr"], interval: true, size: undefined },
        { key: ["ipv4_addr"], interval: false, size: 2 },
      ],
    );
    assert.deepEqual(
      table.maps.get("map")?.elements,
      new Map<string, Verdict>([
        ["cali1", { kind: "goto", chain: "a" }],
        ["cali123456789ab", { kind: "drop" }],
      ]),
    );
    nft.close();
  });

  void test("rules are appended in order and deleted by handle", () => {
    const nft = open();
    const marked = (value: number): RuleState => ({ ...ACCEPT, comment: String(value) });
    const comments = (): (string | undefined)[] =>
      nft
        .readTable("ip", "t")
        ?.chains.get("a")
        ?.rules.map((entry) => entry.comment) ?? [];
    const handle = (index: number): number => nft.readTable("ip", "t")?.chains.get("a")?.rules[index]?.handle ?? -1;
    nft.run(build((tx) => tx.addTable(T).addChain(T, "a").addRule(T, "a", marked(1)).addRule(T, "a", marked(2))));
    assert.deepEqual(comments(), ["1", "2"]);
    nft.run(build((tx) => tx.deleteRule(T, "a", handle(0))));
    assert.deepEqual(comments(), ["2"]);
    nft.close();
  });
}

function build(fill: Build): Transaction {
  const transaction = new Transaction();
  fill(transaction);
  return transaction;
}

/** Runs a transaction and returns "index errno" for each failed operation. */
function failuresOf(run: () => void): string[] {
  try {
    run();
    return [];
  } catch (error) {
    if (!(error instanceof NftError) || error.code !== "NFT_REFUSED") throw error;
    return error.failures.map(({ index, errnoName }) => `${index} ${errnoName}`);
  }
}
