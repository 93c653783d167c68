import assert from "node:assert/strict";
import { test } from "node:test";
import type { ManifestFile } from "../../manifest/list-files.ts";
import { parseManifest } from "../../manifest/parse.ts";
import { ManifestFiles } from "./manifest-files.ts";

function file(path: string, stamp: string, bytes = 10): ManifestFile {
  return { path, absolute: `/${path}`, stamp, bytes };
}

function tier(name: string): string {
  return `apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata: {name: ${name}}\n`;
}

/** Returns a ManifestFiles that has loaded a.yaml. The file defines tier "a" and has the stat fingerprint "1". */
function loadedFiles(): ManifestFiles {
  const files = new ManifestFiles({ settleMs: 20, removalMs: 100 });
  const { read } = files.update([file("a.yaml", "1")], 0);
  assert.equal(read.length, 1);
  files.setContents(file("a.yaml", "1"), parseManifest(tier("a"), "a.yaml"));
  return files;
}

function names(files: ManifestFiles): string[] {
  return files.contents().flatMap((resources) => resources.map(({ resource }) => resource.metadata.name));
}

test("ManifestFiles reads a changed file once it has settled", () => {
  const files = loadedFiles();
  assert.deepEqual(files.update([file("a.yaml", "2")], 1000), { read: [], recheckMs: 20 });
  assert.deepEqual(files.update([file("a.yaml", "3")], 1015), { read: [], recheckMs: 20 });
  assert.deepEqual(files.update([file("a.yaml", "3")], 1030), { read: [], recheckMs: 5 });
  assert.deepEqual(files.update([file("a.yaml", "3")], 1035), { read: [file("a.yaml", "3")], recheckMs: undefined });
});

test("ManifestFiles does not reread an unchanged or reverted file", () => {
  const files = loadedFiles();
  assert.deepEqual(files.update([file("a.yaml", "1")], 1000), { read: [], recheckMs: undefined });
  files.update([file("a.yaml", "2")], 1000);
  assert.deepEqual(files.update([file("a.yaml", "1")], 1010), { read: [], recheckMs: undefined });
});

test("ManifestFiles reads an empty file only after the removal grace period", () => {
  const files = loadedFiles();
  assert.deepEqual(files.update([file("a.yaml", "2", 0)], 1000), { read: [], recheckMs: 100 });
  assert.equal(files.update([file("a.yaml", "2", 0)], 1100).read.length, 1);
});

test("ManifestFiles drops a missing file after the removal grace period", () => {
  const files = loadedFiles();
  assert.deepEqual(files.update([], 1000), { read: [], recheckMs: 100 });
  assert.deepEqual(names(files), ["a"]);
  files.update([file("a.yaml", "1")], 1050);
  assert.deepEqual(files.update([], 1060), { read: [], recheckMs: 100 });
  assert.deepEqual(files.update([], 1160), { read: [], recheckMs: undefined });
  assert.deepEqual(names(files), []);
});

test("ManifestFiles keeps the files under an inaccessible path", () => {
  for (const inaccessible of ["a.yaml", "dir"]) {
    const files = new ManifestFiles({ settleMs: 20, removalMs: 100 });
    const path = inaccessible === "dir" ? "dir/a.yaml" : "a.yaml";
    files.update([file(path, "1"), file("director.yaml", "1")], 0);
    files.setContents(file(path, "1"), parseManifest(tier("a"), path));
    files.setContents(file("director.yaml", "1"), parseManifest(tier("b"), "director.yaml"));
    files.update([], 1000, [inaccessible]);
    assert.deepEqual(files.update([], 1100, [inaccessible]), { read: [], recheckMs: undefined });
    assert.deepEqual(names(files), ["a"]);
    files.update([], 1200);
    files.update([], 1300);
    assert.deepEqual(names(files), []);
  }
});

test("ManifestFiles accepts a file that has only warnings", () => {
  const files = loadedFiles();
  const foreign = "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {name: d}\n";
  files.setContents(file("a.yaml", "2"), parseManifest(tier("b") + foreign, "a.yaml"));
  assert.deepEqual([names(files), files.problems().length], [["b"], 1]);
});

test("ManifestFiles requests a postponed file again and keeps its previous contents", () => {
  const files = loadedFiles();
  files.update([file("a.yaml", "2")], 1000);
  assert.equal(files.update([file("a.yaml", "2")], 1020).read.length, 1);
  files.postpone(file("a.yaml", "2"));
  assert.deepEqual(names(files), ["a"]);
  assert.deepEqual(files.update([file("a.yaml", "2")], 1021), { read: [file("a.yaml", "2")], recheckMs: undefined });
  files.setContents(file("a.yaml", "2"), parseManifest(tier("b"), "a.yaml"));
  assert.deepEqual(names(files), ["b"]);
  assert.deepEqual(files.update([file("a.yaml", "2")], 1022), { read: [], recheckMs: undefined });
});

test("ManifestFiles keeps a renamed file until it has been read under its new name", () => {
  const files = loadedFiles();
  const renamed = file("b.yaml", "1");
  for (const nowMs of [1000, 5000]) files.update([renamed], nowMs);
  assert.deepEqual(names(files), ["a"]);
  files.setContents(renamed, parseManifest(tier("b"), "b.yaml"));
  files.update([renamed], 5001);
  assert.deepEqual(names(files), ["b"]);
});
