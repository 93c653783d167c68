import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { SavedManifests } from "./saved-manifests.ts";

const SAMPLES = join(import.meta.dirname, "../../../testdata/stored");

test("the last good manifests that release 0.3.0 saved have the same resources", async () => {
  const stateDirectory = tempDirectory();
  cpSync(join(SAMPLES, "last-good"), stateDirectory, { recursive: true });
  // The sample's name is a hash of this path, which is never opened.
  const directory = "/run/lab/policy";
  const saved = new SavedManifests({ directory, stateDirectory, isInherited: true, onProblems: () => {} });
  assert.deepEqual(await saved.load(), []);
  const versions = Object.fromEntries(saved.paths().map((path) => [path, saved.get(path)]));
  const expected = JSON.parse(readFileSync(join(SAMPLES, "last-good.json"), "utf8"));
  assert.partialDeepStrictEqual(versions, expected);
});
