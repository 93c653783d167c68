/** Opens the state directories that earlier releases wrote. See docs/reference/version-skew.md#stored-data. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { recordingLogger, tempDirectory } from "@bulrush/testkit";
import { Spool, type SpoolContents } from "./flows/spool.ts";
import { SpoolFile } from "./flows/spool-file.ts";
import { FLOWS_DIRECTORY, readState } from "./state/state-files.ts";

const SAMPLES = join(import.meta.dirname, "../testdata/stored");

for (const release of readdirSync(SAMPLES)) {
  const answer = (name: string): unknown => JSON.parse(readFileSync(join(SAMPLES, release, name), "utf8"));

  test(`the state that release ${release} saved has the same keys and values`, async () => {
    const values: Record<string, unknown> = {};
    await readState(join(SAMPLES, release, "state"), "web-1", (updates) => {
      for (const { path, value } of updates) values[path] = value;
    });
    const json = JSON.stringify(values, (_, value) => (value instanceof Map ? Object.fromEntries(value) : value));
    assert.partialDeepStrictEqual(JSON.parse(json), answer("state.json"));
  });

  test(`the spool that release ${release} saved uploads the same flows`, () => {
    // Reading a spool removes its file.
    const directory = tempDirectory();
    cpSync(join(SAMPLES, release, "state", FLOWS_DIRECTORY), directory, { recursive: true });
    const saved = new SpoolFile<{ spool: SpoolContents }>(directory, recordingLogger()).take();
    assert.ok(saved);
    const spool = new Spool();
    spool.restore(saved.spool);
    assert.deepEqual(JSON.parse(gunzipSync(spool.take().data).toString()), answer("spool.json"));
  });
}
