import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { ValueInterner } from "./value-interner.ts";
import { sortedMap } from "./sorted-map.ts";

const withExtra = (object: Readonly<Record<string, string>>, extra: string): ReadonlyMap<string, string> =>
  sortedMap(object, [["extra", extra]]);

describe("ValueInterner", () => {
  it("returns the same instance only for equal values", () => {
    const interner = new ValueInterner();
    assert.equal(interner.plain(["a", "b"]), interner.plain(["a", "b"]));
    assert.notEqual(interner.plain(["a", "b"]), interner.plain(["a,b"]));
    assert.equal(interner.map({ a: "1" }, "x", withExtra), interner.map({ a: "1" }, "x", withExtra));
    assert.notEqual(interner.map({ a: "1" }, "x", withExtra), interner.map({ a: "1" }, "y", withExtra));
    assert.equal(interner.text("node-1"), "node-1");
  });

  it("never confuses two maps, even if they contain JSON delimiters", () => {
    const interner = new ValueInterner();
    const names = fc.constantFrom("a", "b", '"', ":", "}", "extra");
    const object = fc.dictionary(names, fc.string({ unit: fc.constantFrom("a", '"', ",", ":", "}") }));
    fc.assert(
      fc.property(object, fc.string({ unit: fc.constantFrom("a", "}", '"') }), (labels, extra) => {
        const interned = interner.map(labels, extra, withExtra);
        assert.deepEqual(Array.from(interned), Array.from(withExtra(labels, extra)));
        // Equal labels must hit the cache, both immediately and after another lookup. Key order must not change the
        // contents.
        const reversed = Object.fromEntries(Object.entries(labels).reverse());
        assert.equal(interner.map({ ...labels }, extra, withExtra), interned);
        assert.deepEqual(Array.from(interner.map(reversed, extra, withExtra)), Array.from(interned));
        interner.map({ other: "x" }, extra, withExtra);
        assert.equal(interner.map({ ...labels }, extra, withExtra), interned);
      }),
    );
  });
});
