import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AUTHORED_BOUNDS, DEFAULT_BOUNDS } from "./parser.ts";
import { tryParseSelectorCached } from "./parse-cache.ts";
import { tryParseSelector } from "./selector.ts";

/** A selector whose nesting exceeds AUTHORED_BOUNDS but not DEFAULT_BOUNDS. */
const DEEP = `${"(".repeat(150)}a == 'b'${")".repeat(150)}`;

describe("tryParseSelectorCached()", () => {
  it("returns the same result as tryParseSelector() on cache misses and hits", () => {
    for (const text of ["a == 'b'", "", "a ==", "all()", `a == '${"x".repeat(600)}'`, DEEP]) {
      for (const bounds of [DEFAULT_BOUNDS, AUTHORED_BOUNDS, { maxLength: 5, maxDepth: 1 }]) {
        const expected = tryParseSelector(text, bounds);
        for (let i = 0; i < 2; i++) {
          const actual = tryParseSelectorCached(text, bounds);
          if (actual.ok && expected.ok) assert.equal(actual.selector.text, expected.selector.text);
          else assert.deepEqual(actual, expected);
        }
      }
    }
  });

  it("enforces stricter limits on a selector cached under looser limits", () => {
    assert.equal(tryParseSelectorCached(DEEP, DEFAULT_BOUNDS).ok, true);
    assert.equal(tryParseSelectorCached(DEEP, AUTHORED_BOUNDS).ok, false);
  });

  it("returns the same Selector instance for repeated text", () => {
    const [first, second] = [tryParseSelectorCached("has(once)"), tryParseSelectorCached("has(once)")];
    assert.ok(first.ok && second.ok);
    assert.equal(first.selector, second.selector);
  });
});
