import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { KINDS } from "@bulrush/model";
import { parseTypes } from "./resource-types.ts";

test("the backup guide's export has every kind of policy, and the tiers and sets that policies use", () => {
  const guide = readFileSync(new URL("../../../../../docs/how-to/upgrade.md", import.meta.url), "utf8");
  const [, kinds = ""] = /bulrushctl get (\S+) -A --export/.exec(guide) ?? [];
  const needed = KINDS.filter(({ kind }) => /(?:Policy|NetworkSet|Tier|HostEndpoint)$/.test(kind));
  assert.ok(needed.some(({ kind }) => kind === "BaselineAdminNetworkPolicy"));
  assert.deepEqual(new Set(needed).difference(new Set(parseTypes(kinds))), new Set());
});
