import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSelector } from "@bulrush/selector";
import { makeLabelSet } from "./label-set.ts";
import { compileSelector, matches } from "./match-node.ts";

const values = (count: number): string => Array.from({ length: count }, (_, i) => `'v${i}'`).join(", ");

/** Evaluates a selector against an item's own labels and the labels of its profiles, in order of precedence. */
function evaluate(text: string, ownLabels: Record<string, string>, ...profiles: Record<string, string>[]): boolean {
  const node = compileSelector(parseSelector(text).root);
  const labels = (map: Record<string, string>) => makeLabelSet(new Map(Object.entries(map)));
  return matches(node, { labels: labels(ownLabels), parents: profiles.map((map) => ({ labels: labels(map) })) });
}

test("matches() prefers an item's own label, then the first profile with that label", () => {
  assert.equal(evaluate("a == '1'", { a: "1" }, { a: "2" }), true);
  assert.equal(evaluate("a == '2'", { a: "1" }, { a: "2" }), false);
  assert.equal(evaluate("a == '2'", {}, { b: "1" }, { a: "2" }, { a: "3" }), true);
  assert.equal(evaluate("has(a)", {}, { b: "1" }), false);
});

test("matches() finds a value in sets of any size", () => {
  for (const count of [1, 2, 8, 9, 40]) {
    for (const [value, isIn] of [
      ["v0", true],
      [`v${count - 1}`, true],
      [`v${count}`, false],
      ["", false],
    ] as const) {
      assert.equal(evaluate(`a in {${values(count)}}`, { a: value }), isIn, `${value} in ${count}`);
      assert.equal(evaluate(`a not in {${values(count)}}`, { a: value }), !isIn, `${value} not in ${count}`);
    }
    assert.equal(evaluate(`a in {${values(count)}}`, {}), false);
    assert.equal(evaluate(`a not in {${values(count)}}`, {}), true);
  }
});

test("matches() evaluates nested, mixed and negated groups", () => {
  const abc = { a: "", b: "", c: "" };
  const without = (name: "a" | "b" | "c"): Record<string, string> => {
    const { [name]: _, ...rest } = abc;
    return rest;
  };
  for (const text of ["(has(a) && has(b)) && has(c)", "has(a) && (has(b) && has(c))"]) {
    assert.equal(evaluate(text, abc), true, text);
    for (const name of ["a", "b", "c"] as const)
      assert.equal(evaluate(text, without(name)), false, `${text} without ${name}`);
  }
  for (const text of ["(has(a) || has(b)) || has(c)", "has(a) || (has(b) || has(c))"]) {
    assert.equal(evaluate(text, {}), false, text);
    for (const name of ["a", "b", "c"]) assert.equal(evaluate(text, { [name]: "" }), true, `${text} with ${name}`);
  }
  assert.equal(evaluate("(has(a) || has(b)) && has(c)", { a: "" }), false);
  assert.equal(evaluate("(has(a) || has(b)) && has(c)", { b: "", c: "" }), true);
  assert.equal(evaluate("!(has(a) && has(b)) && has(c)", abc), false);
  assert.equal(evaluate("!(has(a) && has(b)) && has(c)", { b: "", c: "" }), true);
  assert.equal(evaluate("!(has(a) || has(b)) || (has(c) && !has(a))", { a: "" }), false);
});

test("matches() evaluates all() and global(), alone and in groups", () => {
  for (const text of ["all()", "global()", "all() && global()", "has(a) || all()"])
    assert.equal(evaluate(text, {}), true);
  assert.equal(evaluate("!all()", { a: "" }), false);
  assert.equal(evaluate("has(a) && all()", {}), false);
});
