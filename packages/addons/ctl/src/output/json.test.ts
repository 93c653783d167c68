import assert from "node:assert/strict";
import { test } from "node:test";
import { formatJson } from "./json.ts";

test("formatJson() writes Maps as sorted objects and Sets as arrays", () => {
  assert.equal(
    formatJson({
      m: new Map<string, unknown>([
        ["b", 1],
        ["a", new Set([2])],
      ]),
    }),
    '{"m":{"a":[2],"b":1}}',
  );
});
