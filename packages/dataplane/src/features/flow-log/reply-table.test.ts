import assert from "node:assert/strict";
import { test } from "node:test";
import { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { ReplyTable } from "./reply-table.ts";

test("needs its table only while there may be pods, so that a restart finds nothing to remove", () => {
  const table = new DesiredTable("inet", "flows", { onDemand: true });
  const replies = new ReplyTable(table);
  replies.setUnknownPods({ prefixes: ["veth"], bridges: [] });
  assert.equal(table.shouldExist, true);
  replies.setUnknownPods(undefined);
  assert.equal(table.shouldExist, false);
  replies.update(new Set(["10.0.0.1"]));
  assert.equal(table.shouldExist, true);
  replies.update(new Set());
  assert.equal(table.shouldExist, false);
});
