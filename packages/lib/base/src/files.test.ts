import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { replaceFile, temporaryPath } from "./files.ts";

function setUp(t: TestContext): { directory: string; path: string } {
  const directory = mkdtempSync(join(tmpdir(), "bulrush-files-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "file");
  writeFileSync(path, "old", { mode: 0o644 });
  return { directory, path };
}

test("replaceFile() sets the mode, and does not write through a leftover temporary symlink", async (t) => {
  const { directory, path } = setUp(t);
  symlinkSync(join(directory, "target"), temporaryPath(path));
  await replaceFile(path, "new", { mode: 0o600 });
  assert.deepEqual([readFileSync(path, "utf8"), statSync(path).mode & 0o777], ["new", 0o600]);
  assert.deepEqual(readdirSync(directory), ["file"]);
});

test("replaceFile() keeps the previous version and leaves no other file if the write is canceled", async (t) => {
  const { directory, path } = setUp(t);
  const beforeRename = (temporary: string) => Promise.reject(new Error(readFileSync(temporary, "utf8")));
  await assert.rejects(replaceFile(path, "new", { mode: 0o600, beforeRename }), { message: "new" });
  assert.deepEqual([readFileSync(path, "utf8"), readdirSync(directory)], ["old", ["file"]]);
});
