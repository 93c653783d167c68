import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { DATAPLANE_ERROR_CODES } from "./errors.ts";

it("the README lists exactly the codes in DATAPLANE_ERROR_CODES", () => {
  const readme = readFileSync(new URL("../../README.md", import.meta.url), "utf8");
  const listed = [...readme.matchAll(/^\| `(DATAPLANE_[A-Z_]+)` \|/gm)].map(([, code]) => code);
  assert.deepEqual(
    listed.sort((a = "", b = "") => (a < b ? -1 : 1)),
    [...DATAPLANE_ERROR_CODES].sort((a, b) => (a < b ? -1 : 1)),
  );
});
