import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { kernelTests, skipWithoutDscp } from "@bulrush/testkit";
import { ruleKey } from "../compile/rule-key.ts";
import { formatRuleset } from "../format/format-ruleset.ts";
import { planTable } from "../plan/plan-table.ts";
import type { TableReadback } from "../readback.ts";
import type { TableFamily, TableState } from "../state.ts";
import { catalogTable } from "../testing/catalog-table.ts";
import { Transaction } from "../transaction.ts";
import { openNftConnection } from "./open-nft-connection.ts";

function runNft(args: readonly string[], input = ""): string {
  return execFileSync("nft", args, { input, encoding: "utf8" });
}

function keys(table: TableReadback | undefined): Record<string, readonly string[]> {
  return Object.fromEntries(
    Array.from(table?.chains.values() ?? [], ({ name, rules }) => [name, rules.map(({ key }) => key)]),
  );
}

function desiredKeys(table: TableState): Record<string, readonly string[]> {
  return Object.fromEntries(
    Array.from(table.chains.values(), ({ name, rules }) => [name, rules.map((rule) => ruleKey(rule, table.family))]),
  );
}

function defineTests(): void {
  for (const family of ["ip", "ip6", "inet", "arp"] as const satisfies readonly TableFamily[]) {
    const table = catalogTable(family);
    const text = formatRuleset(table);
    const skip = text.includes("dscp set") && skipWithoutDscp();

    test(`netlink and formatRuleset() produce the same ${family} table`, { skip }, () => {
      const nft = openNftConnection();
      nft.run(planTable(table, undefined));
      const byNetlink = runNft(["list", "ruleset"]);
      const readback = nft.readTable(family, table.name);
      assert.deepEqual(keys(readback), desiredKeys(table));
      assert.deepEqual(planTable(table, readback).operations, [], "no changes are planned after readback");

      nft.run(new Transaction().deleteTable({ family, name: table.name }));
      runNft(["-c", "-f", "-"], text);
      runNft(["-f", "-"], text);
      assert.equal(runNft(["list", "ruleset"]), byNetlink);
      // nft must compile the formatted ruleset to the same expressions.
      assert.deepEqual(keys(nft.readTable(family, table.name)), desiredKeys(table));
      assert.deepEqual(planTable(table, nft.readTable(family, table.name)).operations, []);
      nft.run(new Transaction().deleteTable({ family, name: table.name }));
      nft.close();
    });

    test(`nft can reload its listing of the ${family} table`, { skip }, () => {
      const nft = openNftConnection();
      nft.run(planTable(table, undefined));
      const listed = runNft(["list", "ruleset"]);
      nft.run(new Transaction().deleteTable({ family, name: table.name }));
      runNft(["-c", "-f", "-"], listed);
      nft.close();
    });
  }
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
