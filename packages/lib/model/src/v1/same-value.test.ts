import assert from "node:assert/strict";
import { test } from "node:test";
import { sameValue } from "./same-value.ts";

const CASES: readonly [name: string, a: unknown, b: unknown, same: boolean][] = [
  ["ignores field order", { a: 1, b: 2 }, { b: 2, a: 1 }, true],
  ["treats an undefined field as absent", { a: 1, b: undefined }, { a: 1 }, true],
  ["distinguishes an absent field from null", { a: null }, {}, false],
  ["detects an extra field", { a: 1 }, { a: 1, b: 2 }, false],
  ["detects different field names", { a: 1 }, { b: 1 }, false],
  ["detects a different list order", [1, 2], [2, 1], false],
  ["detects a different list length", [1], [1, 2], false],
  ["distinguishes a list from an object", [], {}, false],
  [
    "ignores the order of Map entries",
    new Map([
      ["a", "1"],
      ["b", "2"],
    ]),
    new Map([
      ["b", "2"],
      ["a", "1"],
    ]),
    true,
  ],
  ["detects a different Map value", new Map([["a", "1"]]), new Map([["a", "2"]]), false],
  ["distinguishes a Map from an object", new Map(), {}, false],
  ["detects a nested difference", { rules: [{ ports: [1, 2] }] }, { rules: [{ ports: [1, 3] }] }, false],
  ["accepts equal nested values", { rules: [{ ports: [1, 2] }] }, { rules: [{ ports: [1, 2] }] }, true],
  ["distinguishes a string from a number", "1", 1, false],
  ["distinguishes undefined from null", undefined, null, false],
  ["does not treat inherited properties as fields", { toString: "x" }, {}, false],
];

for (const [name, a, b, same] of CASES) {
  test(`sameValue() ${name}`, () => {
    assert.equal(sameValue(a, b), same);
    assert.equal(sameValue(b, a), same);
  });
}
