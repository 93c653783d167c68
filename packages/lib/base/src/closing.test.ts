import assert from "node:assert/strict";
import { test } from "node:test";
import { closing } from "./closing.ts";

test("closing() closes the resource once when its block ends, even after an exception", () => {
  let closes = 0;
  assert.throws(() => {
    using resource = closing({ name: "socket", close: () => void closes++ });
    assert.equal(closes, 0);
    throw new Error(resource.name);
  }, /socket/);
  assert.equal(closes, 1);
});
