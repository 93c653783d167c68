import assert from "node:assert/strict";
import { test } from "node:test";
import { formatList } from "./format-list.ts";

test("formatList() counts only the names beyond the limit", () => {
  assert.equal(formatList([]), "");
  assert.equal(formatList(["a", "b"], 2), "a, b");
  assert.equal(formatList(["a", "b", "c"], 2), "a, b and 1 more");
  assert.equal(formatList(["a", "b", "c", "d", "e", "f", "g"]), "a, b, c, d, e and 2 more");
});
