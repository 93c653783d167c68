import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { readYamlDocument } from "./read.ts";
import { formatYaml } from "./schema.ts";

test("readYamlDocument() parses YAML and JSON and reports the line of each field", () => {
  const document = readYamlDocument("a:\n- b: 1\n- b: [2,\n    3]\n");
  assert.ok("value" in document);
  assert.deepEqual(document.value, { a: [{ b: 1 }, { b: [2, 3] }] });
  assert.deepEqual(
    [
      document.lineOf([]),
      document.lineOf(["a", 1]),
      document.lineOf(["a", 1, "b", 1]),
      document.lineOf(["a", 0, "none"]),
    ],
    [1, 3, 4, 2],
  );
  const json = readYamlDocument('{"a": [1]}');
  assert.deepEqual("value" in json && json.value, { a: [1] });
});

test("readYamlDocument() reports the error and its line number", () => {
  const rows: readonly (readonly [text: string, problem: RegExp, line: number])[] = [
    ["a: 1\nb: [", /flow|end/i, 2],
    ["a: 1\na: 2\n", /unique/i, 2],
    ["a: 1\n---\nb: 2\n", /multiple documents/i, 3],
    [BOMB, /alias/i, 4],
    ["a: &a [*a]", /recursive/, 1],
    [`a: &a ${"x".repeat(10_000)}\nb: [${"*a,".repeat(200)}]`, /alias/, 2],
  ];
  for (const [text, problem, line] of rows) {
    const document = readYamlDocument(text);
    assert.ok("problem" in document, text);
    assert.match(document.problem, problem);
    assert.equal(document.line, line, text);
  }
});

/** A YAML alias bomb: four lines that expand to 10,000 nodes. */
const BOMB = [
  `a: &a [${Array.from({ length: 10 }, () => "x").join(", ")}]`,
  `b: &b [${Array.from({ length: 10 }, () => "*a").join(", ")}]`,
  `c: &c [${Array.from({ length: 10 }, () => "*b").join(", ")}]`,
  `d: &d [${Array.from({ length: 10 }, () => "*c").join(", ")}]`,
].join("\n");

test("formatYaml() writes block style and quotes only ambiguous strings", () => {
  const value = { a: ["two words", "y", "0100", "0o7", ".5", "1:30"], b: {}, c: null };
  assert.equal(
    formatYaml(value),
    'a:\n  - two words\n  - "y"\n  - "0100"\n  - "0o7"\n  - ".5"\n  - "1:30"\nb: {}\nc: null\n',
  );
});

test("formatYaml() output round-trips through both parsers", () => {
  const text = fc.string({ unit: fc.constantFrom(..."01_.exoyn-+:#<?'\" \t\n\r\u0085\u2028".split("")), maxLength: 5 });
  fc.assert(
    fc.property(fc.dictionary(text, fc.oneof(text, fc.jsonValue())), (data) => {
      const value: unknown = JSON.parse(JSON.stringify({ data }));
      // Test both YAML parsers: appending a merge key makes the reader fall back from `js-yaml` to `yaml`.
      for (const suffix of ["", "<<: {}\n"]) {
        const document = readYamlDocument(formatYaml(value) + suffix);
        assert.deepEqual("value" in document ? document.value : document, value);
      }
    }),
    { numRuns: 300 },
  );
});
