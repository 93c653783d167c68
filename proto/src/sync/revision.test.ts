import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRevision } from "./revision.ts";

test("parseRevision() reads one number per resource type, and an opaque part as 0", () => {
  for (const [text, expected] of [
    ["17", [17]],
    ["999999999999999", [999_999_999_999_999]],
    ["1000000000000000", [0]],
    ["17@cdf818194e3a8c32", [17]],
    ["12/345", [12, 345]],
    ["12/", [12, 0]],
    ["", [0]],
    ["-1", [0]],
    ["1e3", [0]],
    ["7f", [0]],
  ] as const)
    assert.deepEqual(parseRevision(text), expected, text);
});
