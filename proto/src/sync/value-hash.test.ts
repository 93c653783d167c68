import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import fc from "fast-check";
import { hashValue } from "./value-hash.ts";

const V1 = "/calico/v1/netset/a";
const NODE = "/calico/resources/v3/projectcalico.org/nodes/n";

test("hashValue() returns 16 Latin-1 characters", () => {
  assert.match(hashValue(V1, { a: 1 }), /^[\0-\xff]{16}$/);
});

const SAME: readonly (readonly [string, string, unknown, unknown])[] = [
  ["order of fields", V1, { a: 1, b: 2 }, { b: 2, a: 1 }],
  [
    "order of labels",
    V1,
    new Map([
      ["a", "1"],
      ["b", "2"],
    ]),
    new Map([
      ["b", "2"],
      ["a", "1"],
    ]),
  ],
  ["difference between a Map and an object", V1, { labels: new Map([["a", "1"]]) }, { labels: { a: "1" } }],
  ["presence of an undefined field", V1, { a: 1, b: undefined }, { a: 1 }],
  [
    "revision of a resource",
    NODE,
    { metadata: { name: "n", resourceVersion: "1" } },
    { metadata: { name: "n", resourceVersion: "2" } },
  ],
];
for (const [name, path, a, b] of SAME)
  test(`hashValue() ignores the ${name}`, () => {
    assert.equal(hashValue(path, a), hashValue(path, b));
  });

const DIFFERENT: readonly (readonly [string, string, unknown, unknown])[] = [
  ["type of a scalar", V1, "1", 1],
  ["boolean and text", V1, true, "true"],
  ["nil and absent", V1, { a: null }, {}],
  ["order of a list", V1, ["a", "b"], ["b", "a"]],
  ["nesting", V1, [["a"], "b"], [["a", "b"]]],
  ["string boundaries", V1, ["ab", "c"], ["a", "bc"]],
  ["boundary between key and value", V1, { ab: "c" }, { a: "bc" }],
  ["a string that resembles an encoded value", V1, ["s1:a"], ["a"]],
  ["empty list and empty map", V1, [], {}],
  ["generation of a resource", NODE, { metadata: { generation: 1 } }, { metadata: { generation: 2 } }],
  [
    "resourceVersion outside a resource path",
    V1,
    { metadata: { resourceVersion: "1" } },
    { metadata: { resourceVersion: "2" } },
  ],
];
for (const [name, path, a, b] of DIFFERENT)
  test(`hashValue() distinguishes: ${name}`, () => {
    assert.notEqual(hashValue(path, a), hashValue(path, b));
  });

test("hashValue() hashes the documented canonical form", () => {
  const form = [
    "06 02000000 04 02000000 2f61",
    "07 04 01000000 61 06 05000000 00 01 02 03 04 03000000 2d3135 04 02000000 6869",
    "04 01000000 62 07 05 02000000 fc00 3dd8 04 00000000 08",
    "08",
  ];
  const bytes = Buffer.from(form.join("").replaceAll(" ", ""), "hex");
  const expected = createHash("sha256").update(bytes).digest().subarray(0, 16).toString("latin1");
  assert.equal(hashValue("/a", { b: new Map([["\u00fc\ud83d", ""]]), a: [null, false, true, -15, "hi"] }), expected);
});

test("hashValue() differs for equal values under different paths", () => {
  assert.notEqual(hashValue(V1, { a: 1 }), hashValue(`${V1}b`, { a: 1 }));
});

test("hashValue() handles a value larger than its buffer without affecting later hashes", () => {
  const small = hashValue(V1, { a: "small" });
  const large = { ["k".repeat(3_000_000)]: "\u20ac".repeat(3_000_000) };
  assert.equal(hashValue(V1, large), hashValue(V1, { ...large }));
  assert.notEqual(hashValue(V1, large), small);
  assert.equal(hashValue(V1, { a: "small" }), small);
});

test("hashValue() is equal for two values if and only if their key-sorted JSON is equal", () => {
  const json = fc.jsonValue({ maxDepth: 3 });
  fc.assert(
    fc.property(json, json, (a, b) => {
      assert.equal(hashValue(V1, a) === hashValue(V1, b), toSortedJson(a) === toSortedJson(b));
      assert.equal(hashValue(V1, a), hashValue(V1, JSON.parse(toSortedJson(a))));
    }),
  );
});

function toSortedJson(value: unknown): string {
  return JSON.stringify(value, (_name, field: unknown) =>
    typeof field === "object" && field !== null && !Array.isArray(field)
      ? Object.fromEntries(Object.entries(field).sort(([a], [b]) => (a < b ? -1 : 1)))
      : Object.is(field, -0)
        ? 0
        : field,
  );
}
