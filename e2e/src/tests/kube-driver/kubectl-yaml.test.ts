import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { formatYaml, readYamlDocument } from "@bulrush/kube/yaml";
import fc from "fast-check";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";

const kubectl = await kubectlBinary();
const HEADER = "apiVersion: example.com/v1\nkind: Sample\nmetadata: {name: a, labels: {a: b}}\n";

/** Checks that kubectl and Bulrush agree on a manifest, and returns its `spec`. */
function readWithBoth(body: string): unknown {
  const input = HEADER + body;
  const args = ["label", "--local", "--overwrite", "--filename=-", "--output=json", "a=b"];
  const output = execFileSync(kubectl, args, { input, encoding: "utf8", stdio: "pipe" });
  const expected = JSON.parse(output) as { spec: unknown };
  const document = readYamlDocument(input);
  assert.deepEqual("value" in document ? document.value : document, expected);
  return expected.spec;
}

/** Returns every string of 1 to `length` characters from `alphabet`. */
function allStrings(alphabet: string, length: number): string[] {
  const tails = length === 1 ? [""] : ["", ...allStrings(alphabet, length - 1)];
  return alphabet.split("").flatMap((char) => tails.map((tail) => char + tail));
}

const SCALARS = [
  ..."y Y yes Yes YES yEs n N no NO on On ON oN off OFF true True tRUE FALSE ~ null Null nULL = <<".split(" "),
  ..."0777 0o17 0O17 0X1f -0x1F 0b101 -0b11 1_000 1e+3 1.5E-3 1e999 0x1p4 0x1ffffffffffffffff".split(" "),
  ..."2001-01-01 2001-01-01T10:00:00Z 1:30 80:90 190:20:30.15 10.0.0.1 10.0.0.0/8 inf NaN".split(" "),
  ...allStrings("018._-ex", 4).filter((word) => word !== "-"),
];

test("both parsers resolve unquoted scalars as kubectl does", () => {
  const body = `spec:\n${SCALARS.map((scalar) => `  "${scalar}": ${scalar}\n`).join("")}`.replace('"<<"', "merge");
  readWithBoth(body);
  // A merge key forces the full YAML parser instead of the fast path.
  readWithBoth(`${body}<<: {}\n`);
});

test("converts non-string keys to strings as kubectl does", () => {
  const body = "spec: {y: a, off: b, 0x10: c, 010: d, 1.0: e, 2.50: f, 2001-01-01: g, __proto__: h}\n";
  readWithBoth(body);
  readWithBoth(`${body}<<: {}\n`);
});

test("resolves aliases, merge keys and tags as kubectl does", () => {
  readWithBoth(`spec:
  base: &base {a: 1, b: 2}
  alias: *base
  keyAfterMerge: {<<: *base, a: 3}
  keyBeforeMerge: {a: 3, <<: *base}
  mergeList: {<<: [{a: 4}, *base]}
  twoMerges: {<<: {a: 4, c: 5}, <<: *base}
  quotedMerge: {"<<": *base}
  tags: [!!str yes, !!int "010", !!float 1, !!bool "on", !!binary aGk=, !other 1, !!set {a}, !!timestamp 2001-01-01]
  closingBracket: [
    1,
  ]
  empty:
`);
});

test("formatYaml() output round-trips through kubectl", () => {
  const unit = fc.constantFrom(..."a0-:#?<%*'\"\\[, \t\n\r\0\u007f\u0085\u00a0\u2028\ufeff".split(""), "😀", "---");
  fc.assert(
    fc.property(fc.array(fc.string({ unit, maxLength: 5 }), { minLength: 2000 }), (random) => {
      const strings = [...SCALARS, ".inf", ".NaN", ...random];
      const spec = { strings: Object.fromEntries(strings.map((text) => [text, text])), numbers: [1e21, 1e-7, -0.5] };
      assert.deepEqual(readWithBoth(formatYaml({ spec })), spec);
    }),
    { numRuns: 1, endOnFailure: true },
  );
});
