import assert from "node:assert/strict";
import { test } from "node:test";
import { internLabel, lookupLabel, makeLabelSet } from "./label-set.ts";

test("makeSet() returns one instance for equal labels", () => {
  assert.equal(makeLabelSet(new Map([["app", "web"]])), makeLabelSet(new Map([["app", "web"]])));
});

test("makeSet() keeps labels apart whose hashes collide", () => {
  // The hash covers neither the names nor the start of the values.
  for (const [name, value] of [
    ["app", "a-suffix"],
    ["app", "b-suffix"],
    ["role", "b-suffix"],
  ] as const)
    assert.equal(lookupLabel(makeLabelSet(new Map([[name, value]])), internLabel(name)), value);
});
