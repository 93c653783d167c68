import assert from "node:assert/strict";
import { test } from "node:test";
import { LabelKeys, labelValue } from "./label-set.ts";

test("makeSet() returns one instance for equal labels", () => {
  const keys = new LabelKeys();
  assert.equal(keys.makeSet(new Map([["app", "web"]])), keys.makeSet(new Map([["app", "web"]])));
});

test("makeSet() keeps labels apart whose hashes collide", () => {
  const keys = new LabelKeys();
  // The hash covers neither the names nor the start of the values.
  for (const [name, value] of [
    ["app", "a-suffix"],
    ["app", "b-suffix"],
    ["role", "b-suffix"],
  ] as const)
    assert.equal(labelValue(keys.makeSet(new Map([[name, value]])), keys.idOf(name)), value);
});
