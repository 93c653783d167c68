import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseSelector } from "./selector.ts";

type Labels = Readonly<Record<string, string>>;

function labelsOf(labels: Labels): ReadonlyMap<string, string> {
  return new Map(Object.entries(labels));
}

describe("evaluate() against labels", () => {
  const cases: readonly (readonly [text: string, matching: readonly Labels[], other: readonly Labels[]])[] = [
    ['a == "b"', [{ a: "b" }, { a: "b", c: "d" }], [{}, { a: "c" }, { b: "b" }, { a: "" }]],
    ['a != "a"', [{}, { a: "b" }, { a: "" }], [{ a: "a" }]],
    ['a contains "eu"', [{ a: "x-eu-1" }, { a: "eu" }, { a: "x-eu" }], [{}, { a: "" }, { a: "e-u" }, { b: "eu" }]],
    ['a starts with "eu"', [{ a: "eu-1" }, { a: "eu" }], [{}, { a: "x-eu" }, { a: "" }]],
    ['a ends with "eu"', [{ a: "x-eu" }, { a: "eu" }], [{}, { a: "eu-1" }, { a: "" }]],
    ["a == ''", [{ a: "" }], [{}, { a: "a" }]],
    ["", [{}, { a: "b" }], []],
    [" ", [{}, { a: "b" }], []],
    ["all()", [{}, { a: "b" }], []],
    ["global()", [{}, { a: "b" }], []],
    ["!all()", [], [{}, { a: "b" }]],
    ["has(a)", [{ a: "b" }, { a: "" }], [{}, { b: "a" }]],
    ["!has(a)", [{}, { b: "a" }], [{ a: "b" }, { a: "" }]],
    ["! ! has(a)", [{ a: "b" }], [{}]],
    ["a in {}", [], [{}, { a: "" }]],
    ["a in {'b','c'}", [{ a: "b" }, { a: "c" }], [{}, { a: "d" }]],
    ["a not in {'b','c'}", [{}, { a: "d" }, { a: "" }], [{ a: "b" }, { a: "c" }]],
    ["a not in {}", [{}, { a: "b" }], []],
    ["!(has(gpu) || !has(zone))", [{ zone: "eu" }], [{}, { gpu: "1" }, { zone: "eu", gpu: "1" }]],
    ["a=='web'||b=='db'", [{ a: "web" }, { b: "db" }, { a: "web", b: "db" }], [{}, { a: "db", b: "web" }]],
    ["! a=='web' || ! b=='db'", [{}, { a: "web" }, { b: "db" }], [{ a: "web", b: "db" }]],
    ["!a=='b'", [{}, { a: "c" }], [{ a: "b" }]],
    ["has(a) || has(b) && has(c)", [{ a: "" }, { b: "", c: "" }], [{ b: "" }, { c: "" }]],
    [
      "has(a) && has(b) && has(c)",
      [{ a: "", b: "", c: "" }],
      [
        { a: "", b: "" },
        { b: "", c: "" },
      ],
    ],
  ];
  for (const [text, matching, nonMatching] of cases) {
    it(`${JSON.stringify(text)}`, () => {
      const selector = parseSelector(text);
      for (const labels of matching) assert.equal(selector.evaluate(labelsOf(labels)), true, JSON.stringify(labels));
      for (const labels of nonMatching)
        assert.equal(selector.evaluate(labelsOf(labels)), false, JSON.stringify(labels));
    });
  }
});
