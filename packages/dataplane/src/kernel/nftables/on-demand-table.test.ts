import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ChainState } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { ManualClock } from "@bulrush/testkit";
import { zeroCounters } from "../../api/status.ts";
import { DesiredTable } from "./desired-table.ts";
import { RulesetProgrammer } from "./ruleset-programmer.ts";

const TABLE = { family: "inet", name: "on-demand" } as const;
const baseChain = (hook: "input" | "output"): ChainState => ({
  name: hook,
  rules: [],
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
  const chains = (): string[] | undefined => nft.readTable(TABLE.family, TABLE.name)?.chains.keys().toArray();

  beforeEach(async () => {
    nft = new FakeNft();
    clock = new ManualClock();
    table = new DesiredTable(TABLE.family, TABLE.name, { onDemand: true });
    const { signal } = new AbortController();
    programmer = new RulesetProgrammer({
      nft,
      clock,
      signal,
      tables: [table],
      counters: zeroCounters(),
      log: () => undefined,
    });
    await apply();
    table.registerBaseChain(baseChain("input"));
    await apply();
  });

  it("exists only while it has a base chain", async () => {
    assert.deepEqual(chains(), ["input"]);
    table.unregisterBaseChain("input");
    await apply();
    assert.equal(chains(), undefined);
    table.registerBaseChain(baseChain("output"));
    await apply();
    assert.deepEqual(chains(), ["output"]);
  });

  it("is not written when an update changes nothing", async () => {
    const before = nft.transactions.length;
    table.registerBaseChain(baseChain("input"));
    await apply();
    assert.equal(nft.transactions.length, before);
  });

  it("is restored in full by the next write after another process deletes it", async () => {
    nft.edit((transaction) => transaction.deleteTable(TABLE));
    table.registerBaseChain(baseChain("output"));
    await apply();
    assert.deepEqual(chains(), ["input", "output"]);
  });
});
