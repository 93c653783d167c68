import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const pathOf = (path: string): URL => new URL(path, import.meta.url);
const captures = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, name = ""]) => name);

test("the support matrix has a row with a status for every feature folder, reconciler and ruleset manager", () => {
  const parts = [
    ...readdirSync(pathOf("../features")),
    ...captures(readFileSync(pathOf("reconcilers.ts"), "utf8"), /\bname: "([^"]+)"/g),
    ...readdirSync(pathOf("../features/policy/managers")).flatMap((file) => captures(file, /^(.+)-manager\.ts$/g)),
  ];
  // A row names its parts in a comment.
  const row = /^\| [^|]+<!-- (.+) --> \| (?:Supported|Experimental) \|/gm;
  const listed = captures(readFileSync(pathOf("../../../../docs/reference/features.md"), "utf8"), row).flatMap((text) =>
    text.split(" "),
  );
  assert.deepEqual(new Set(listed), new Set(parts));
});
