import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { crdFiles, fieldChecksFile } from "./generate-crds.ts";

const CRDS = join(import.meta.dirname, "..", "deploy", "crds");

test("deploy/crds matches the output of generate-crds.ts", () => {
  const files = crdFiles();
  assert.deepEqual(globSync("*/*", { cwd: CRDS }).sort(), files.map(({ path }) => path).sort());
  for (const { path, text } of files)
    assert.equal(readFileSync(join(CRDS, path), "utf8"), text, `${path}: run scripts/generate-crds.ts`);
});

test("the chart's field checks match the output of generate-crds.ts", () => {
  const { path, text } = fieldChecksFile();
  assert.ok(readFileSync(path, "utf8") === text, `${path}: run scripts/generate-crds.ts`);
});
