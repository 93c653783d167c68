import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { DEFERRED_TESTS } from "./deferred-tests.ts";

const ROOT = join(import.meta.dirname, "..");
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

test("each deferred test exists, and neither a security claim nor an invariant links to it", () => {
  const claims = read("SECURITY.md") + read("DESIGN.md");
  const wrong = [...DEFERRED_TESTS].filter((file) => !existsSync(join(ROOT, file)) || claims.includes(file));
  assert.deepEqual(wrong, []);
});

test("the gate runs the deferred tests", () => {
  assert.match(read(".ci/run"), /^step test -- --all$/m);
});
