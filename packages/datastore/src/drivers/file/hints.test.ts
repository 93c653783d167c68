import assert from "node:assert/strict";
import { test } from "node:test";
import { Hints } from "./hints.ts";

test("Hints requests a full scan at first, and then returns the added paths", () => {
  const hints = new Hints();
  assert.equal(hints.take(), undefined);
  assert.deepEqual(hints.take(), new Set());
  assert.equal(hints.add("/d/a.yaml"), true);
  assert.equal(hints.add("/d/a.yaml"), true);
  assert.equal(hints.add("/d/x"), true);
  assert.deepEqual(hints.take(), new Set(["/d/a.yaml", "/d/x"]));
  assert.deepEqual(hints.take(), new Set());
});

test("Hints ignores the writer's lock and temporary files", () => {
  const hints = new Hints();
  hints.take();
  for (const name of [".bulrush.lock", ".bulrush-0a1b.tmp", ".bulrush-lock-0a1b.tmp"])
    assert.equal(hints.add(`/d/${name}`), false);
  assert.deepEqual(hints.take(), new Set());
});

const FULL_SCAN_CASES: readonly (readonly [title: string, paths: readonly (string | undefined)[]])[] = [
  ["an event without a path", [undefined]],
  ["a ConfigMap symlink swap", ["/d/..data"]],
  ["too many changed paths", Array.from({ length: 1001 }, (_, i) => `/d/${i}.yaml`)],
];
for (const [title, paths] of FULL_SCAN_CASES) {
  test(`Hints requests a full scan after ${title}`, () => {
    const hints = new Hints();
    hints.take();
    for (const path of paths) assert.equal(hints.add(path), true);
    hints.add("/d/a.yaml");
    assert.equal(hints.take(), undefined);
  });
}
