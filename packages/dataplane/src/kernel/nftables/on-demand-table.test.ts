import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ChainState, Transaction } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { ManualClock } from "@bulrush/testkit";
import { zeroCounters } from "../../api/status.ts";
import { address, inSet } from "../../features/policy/render/statements.ts";
import { transactionError } from "../../testing/single-pod-fixture.ts";
import { LARGE_SET_ELEMENTS } from "./desired-set.ts";
import { DesiredTable } from "./desired-table.ts";
import { RulesetProgrammer } from "./ruleset-programmer.ts";

const TABLE = { family: "inet", name: "on-demand" } as const;
const MANY_ADDRESSES = Array.from({ length: LARGE_SET_ELEMENTS }, (_, i) => `10.0.${i >> 8}.${i & 255}`);
const baseChain = (hook: "input" | "output", set?: string): ChainState => ({
  name: hook,
  rules: set === undefined ? [] : [{ statements: [inSet(address("src", 4), set)] }],
  base: { type: "filter", hook, priority: 0, policy: "accept" },
});

describe("an on-demand table", () => {
  let nft: FakeNft;
  let table: DesiredTable;
  let clock: ManualClock;
  let programmer: RulesetProgrammer;

  const apply = async (): Promise<void> => {
    table.renderPending();
    // Advance past the backoff that follows a rejected write.
    await Promise.all([programmer.apply(), clock.advance(100)]);
  };
  const chains = (): string[] | undefined =>
    nft
      .readTable(TABLE.family, TABLE.name)
      ?.chains.values()
      .filter(({ base }) => base !== undefined)
      .map(({ name }) => name)
      .toArray();

  const deleteTable = (): void => nft.edit((transaction) => transaction.addTable(TABLE).deleteTable(TABLE));
  const beforeEachWrite = (action: (transaction: Transaction) => void): void => {
    const run = nft.run.bind(nft);
    nft.run = (transaction, options): void => {
      action(transaction);
      run(transaction, options);
    };
  };
  const start = (): void => {
    table = new DesiredTable(TABLE.family, TABLE.name, { onDemand: true });
    const { signal } = new AbortController();
    programmer = new RulesetProgrammer({
      nft,
      clock,
      signal,
      tables: [new DesiredTable("ip", "policy"), table],
      counters: zeroCounters(),
      log: () => undefined,
    });
  };

  beforeEach(async () => {
    nft = new FakeNft();
    clock = new ManualClock();
    start();
    await apply();
    table.registerBaseChain(baseChain("input"));
    await apply();
  });

  it("is emptied with its last base chain, and can be filled again", async () => {
    table.replaceSet("nets", "ipv4_addr", false, []);
    for (let round = 0; round < 2; round++) {
      table.registerBaseChain(baseChain("input", "nets"));
      await apply();
      assert.equal(nft.rules(TABLE.family, TABLE.name, "input").length, 1);
      table.unregisterBaseChain("input");
      await apply();
      const actual = nft.readTable(TABLE.family, TABLE.name);
      assert.deepEqual([actual?.chains.get("input")?.rules, actual?.sets.size], [[], 0]);
    }
  });

  it("is not written when an update changes nothing", async () => {
    const before = nft.transactions.length;
    table.registerBaseChain(baseChain("input"));
    await apply();
    assert.equal(nft.transactions.length, before);
  });

  it("is restored in full by the next write after another process deletes it", async () => {
    deleteTable();
    table.registerBaseChain(baseChain("output"));
    await apply();
    assert.deepEqual(chains(), ["input", "output"]);
  });

  it("is restored in full by a write that adds a large set", async () => {
    deleteTable();
    table.replaceSet("large", "ipv4_addr", false, MANY_ADDRESSES);
    table.registerBaseChain(baseChain("output", "large"));
    await apply();
    assert.deepEqual(chains(), ["input", "output"]);
  });

  for (const [when, prepare] of Object.entries({
    "an update": (): void => undefined,
    "its first write": async (): Promise<void> => {
      table.unregisterBaseChain("input");
      await apply();
    },
    startup: start,
  }))
    for (const set of ["interval", "large"])
      it(`is not regarded as unsupported when another process keeps deleting it during ${when} (${set} set)`, async () => {
        await prepare();
        let deletions = 5;
        beforeEachWrite(({ operations }) => {
          if (operations.some(({ kind }) => kind === "add-chain" || kind === "add-rule") && deletions-- > 0)
            deleteTable();
        });
        // Either set is written in a transaction of its own, before the chains.
        table.replaceSet("nets", "ipv4_addr", set === "interval", set === "interval" ? ["10.0.0.0/8"] : MANY_ADDRESSES);
        table.registerBaseChain(baseChain("input"));
        table.registerBaseChain(baseChain("output", "nets"));
        await apply();
        assert.deepEqual([programmer.programs(table), chains()], [true, ["input", "output"]]);
      });

  it("leaves no standby copy if a restarted process rebuilds the ruleset without it", async () => {
    table.replaceSet("nets", "ipv4_addr", false, []);
    table.registerBaseChain(baseChain("input", "nets"));
    await apply();
    programmer.moveToStandby();
    start();
    let failures = 6;
    beforeEachWrite(() => {
      if (failures-- > 0) throw transactionError();
    });
    await apply();
    programmer.queueRefresh();
    await apply();
    assert.equal(nft.readTable(TABLE.family, `${TABLE.name}-standby`), undefined);
  });
});
