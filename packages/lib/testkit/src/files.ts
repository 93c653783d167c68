import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const directories: string[] = [];

/** Creates an empty directory that is removed when the process exits. */
export function tempDirectory(): string {
  if (directories.length === 0) {
    process.once("exit", () => {
      for (const directory of directories) rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
    });
  }
  const directory = mkdtempSync(join(tmpdir(), "bulrush-"));
  directories.push(directory);
  return directory;
}

/** Asserts that `file` contains `actual`. With BULRUSH_REWRITE=1, writes the file instead; review the diff. */
export function assertGolden(file: string | URL, actual: string): void {
  if (process.env["BULRUSH_REWRITE"] === "1") writeFileSync(file, actual);
  else assert.equal(actual, readFileSync(file, "utf8"));
}
