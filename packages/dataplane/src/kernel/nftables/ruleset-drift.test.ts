import assert from "node:assert/strict";
import { test } from "node:test";
import { Transaction } from "@bulrush/nftables";
import { rulesetDrift } from "./ruleset-drift.ts";

test("a missing table covers only its own objects, not those of another table in its family", () => {
  const dns = { family: "inet", name: "calico-dns" } as const;
  const hold = { family: "inet", name: "calico-hold" } as const;
  const repair = new Transaction().addTable(dns).addChain(dns, "a").addChain(hold, "a").addChain(hold, "b");
  assert.deepEqual(rulesetDrift(repair).items, [
    { kind: "table", name: "inet calico-dns", state: "missing", detail: "1 chain" },
    { kind: "chain", name: "inet a", state: "missing", detail: "" },
    { kind: "chain", name: "inet b", state: "missing", detail: "" },
  ]);
});
