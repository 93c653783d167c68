import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { compareCodePoints } from "./compare.ts";

test("compareCodePoints() matches UTF-8 byte order", () => {
  // Include characters whose UTF-16 order differs from their UTF-8 order.
  const text = fc.oneof(
    fc.string({ unit: "grapheme", maxLength: 8 }),
    fc.string({
      unit: fc.constantFrom("a", "b", "-", "/", "\u00e9", "\ud7ff", "\ue000", "\uffff", "\u{10000}"),
      maxLength: 4,
    }),
  );
  fc.assert(
    fc.property(text, text, (a, b) => {
      const want = Math.sign(Buffer.compare(Buffer.from(a), Buffer.from(b)));
      assert.equal(Math.sign(compareCodePoints(a, b)), want);
    }),
  );
});
