import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { translateUid } from "./uid.ts";

test("translateUid() keeps a value that is not a UUID", () => {
  assert.equal(translateUid("not-a-uid"), "not-a-uid");
});

test("translateUid() is its own inverse and keeps version and variant", () => {
  fc.assert(
    fc.property(fc.uuid(), (uid) => {
      const other = translateUid(uid);
      assert.equal(translateUid(other), uid);
      assert.equal(other[14], uid[14]);
      assert.equal(other[19], uid[19]);
    }),
  );
});
