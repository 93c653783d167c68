import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { TYPHA_ERROR_CODES } from "./errors.ts";

test("the README lists every code in TYPHA_ERROR_CODES", () => {
  const readme = readFileSync(new URL("../README.md", import.meta.url), "utf8");
  const listed = [...readme.matchAll(/^\| `(TYPHA_[A-Z_]+)` \|/gm)].map(([, code]) => code);
  assert.deepEqual(listed, TYPHA_ERROR_CODES);
});
