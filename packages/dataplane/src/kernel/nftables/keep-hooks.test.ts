import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { type ChainState, planTable, type TableState } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { COUNTER } from "../../features/policy/render/statements.ts";
import { planSync } from "./keep-hooks.ts";

const SOURCES = new URL("../../", import.meta.url);
/** The modules that may plan the deletion of a chain or table, with the reason. All others use keep-hooks.ts. */
const EXEMPT = {
  "features/iptables/accept-rules.ts": "deletes only regular chains",
  "features/iptables/felix-rules.ts": "takeover",
  "features/policy/startup-block.ts": "only on a kernel that cannot enforce policy",
  "kernel/nftables/keep-hooks.ts": "the mechanism",
  "kernel/nftables/probe.ts": "uses a dormant table",
  "kernel/nftables/ruleset-programmer.ts": "hand-over, and the last resort of a rebuild",
  "kernel/nftables/table-swap.ts": "plans for the programmer",
};

test("no feature plans its own deletion of chains or tables, which could drop queued packets", () => {
  const deletion = /\b(?:planTable|planDeletion|deleteTables?|deleteChain)\(/;
  const files = readdirSync(SOURCES, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !/^(?:cleanup|testing)\/|\.test\.ts$/.test(path))
    .filter((path) => deletion.test(readFileSync(new URL(path, SOURCES), "utf8")));
  assert.deepEqual(files.sort(), Object.keys(EXEMPT));
});

function chain(name: string, priority: number, policy: "accept" | "drop" = "accept"): ChainState {
  return { name, base: { type: "filter", hook: "input", priority, policy }, rules: [{ statements: [COUNTER] }] };
}

function table(...chains: ChainState[]): TableState {
  const byName = new Map(chains.map((each) => [each.name, each]));
  return { family: "ip", name: "t", chains: byName, sets: new Map(), maps: new Map() };
}

test("an unused base chain loses its rules and its drop policy, and is deleted only by a change of layout", () => {
  const nft = new FakeNft();
  nft.run(planTable(table(chain("used", 0), chain("unused", 1, "drop")), undefined));
  nft.run(planSync(table(chain("used", 0)), nft.readTable("ip", "t")));
  assert.deepEqual(nft.readTable("ip", "t")?.chains.get("unused"), { ...chain("unused", 1), rules: [] });
  assert.ok(planSync(table(chain("used", 0)), nft.readTable("ip", "t")).isEmpty);
  nft.run(planSync(table(chain("used", 5)), nft.readTable("ip", "t")));
  assert.equal(nft.readTable("ip", "t")?.chains.has("unused"), false);
});
