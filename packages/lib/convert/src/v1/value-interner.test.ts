import assert from "node:assert/strict";
import { test } from "node:test";
import { ValueInterner } from "./value-interner.ts";

test("ValueInterner returns the same instance only for equal values", () => {
  const interner = new ValueInterner();
  const map = (name: string, value: string) => interner.map(new Map([[name, value]]));
  assert.equal(interner.plain(["a", "b"]), interner.plain(["a", "b"]));
  assert.notEqual(interner.plain(["a", "b"]), interner.plain(["a,b"]));
  assert.equal(map("a", "1"), map("a", "1"));
  assert.deepEqual([...map("b", "1")], [["b", "1"]], "the hash does not cover the names");
  assert.equal(interner.text("node-1"), "node-1");
});
