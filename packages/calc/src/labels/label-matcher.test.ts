import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSelector } from "@bulrush/selector";
import fc from "fast-check";
import { labelMatcher } from "./label-matcher.ts";

const label = fc.constantFrom("a", "b", "c");
const value = fc.constantFrom("1", "2", "3");
const labels = fc.array(fc.tuple(label, value), { maxLength: 3 }).map((entries) => new Map(entries));
const term = fc.oneof(
  fc.tuple(label, fc.constantFrom("==", "!="), value).map(([name, operator, text]) => `${name} ${operator} '${text}'`),
  fc
    .tuple(label, fc.constantFrom("in", "not in"), fc.array(value, { minLength: 1 }))
    .map(([name, operator, values]) => `${name} ${operator} {${values.map((text) => `'${text}'`).join(", ")}}`),
  label.map((name) => `has(${name})`),
  label.map((name) => `!has(${name})`),
  fc.constant("all()"),
);
const selector = fc
  .array(fc.tuple(term, fc.constantFrom("&&", "||")), { minLength: 1, maxLength: 4 })
  .map((terms) => terms.map(([text, operator], i) => (i === 0 ? text : `${operator} ${text}`)).join(" "));

test("labelMatcher() agrees with evaluating the selector on every label set", () => {
  fc.assert(
    fc.property(fc.array(labels, { maxLength: 8 }), selector, (members, text) => {
      const parsed = parseSelector(text);
      const expected = members.flatMap((member, i) => (parsed.evaluate(member) ? [i] : []));
      assert.deepEqual(labelMatcher(members)(text), new Set(expected));
    }),
  );
});

test("labelMatcher() returns undefined for an invalid selector", () => {
  assert.equal(labelMatcher([])("a = b"), undefined);
});
