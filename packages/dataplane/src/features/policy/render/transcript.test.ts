import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { assertGolden } from "@bulrush/testkit";
import { rewriteTranscript, runTranscript } from "../../../testing/transcript.ts";

const FOLDER = new URL("../../../../testdata/render/", import.meta.url);

const files = readdirSync(FOLDER).filter((name) => name.endsWith(".txt"));

describe("renderRuleset() matches the golden transcripts", () => {
  it("finds at least one transcript", () => assert.ok(files.length > 0));
  for (const file of files)
    it(file, () => {
      const url = new URL(file, FOLDER);
      const blocks = runTranscript(readFileSync(url, "utf8"));
      assertGolden(url, rewriteTranscript(blocks));
    });
});
