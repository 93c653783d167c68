import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type DirectoryListing, listManifestFiles } from "./list-files.ts";
import { refreshListing } from "./refresh-listing.ts";

const root = tempDirectory();
let count = 0;

const MAX_FILES = 100;

interface Change {
  readonly title: string;
  /** Modifies a directory that contains `a.yaml`, `b.yaml` and `sub/c.yaml`. Returns the names to report as changed. */
  readonly mutate: (pathOf: (name: string) => string) => readonly string[];
  /** Names of manifest files to recheck even though no file system event reported them. */
  readonly pending?: readonly string[];
  /** True if the change requires a full directory listing. */
  readonly needsFullListing?: boolean;
}

const write = (pathOf: (name: string) => string, ...names: readonly string[]): readonly string[] => {
  for (const name of names) writeFileSync(pathOf(name), `# ${name} was modified\n`);
  return names;
};

const CHANGES: readonly Change[] = [
  { title: "no change", mutate: () => [] },
  { title: "a modified file", mutate: (pathOf) => write(pathOf, "b.yaml") },
  { title: "a modified file in a subdirectory", mutate: (pathOf) => write(pathOf, "sub/c.yaml") },
  { title: "new files", mutate: (pathOf) => write(pathOf, "aa.json", "sub/b.yml", "sub.yaml") },
  { title: "non-manifest files", mutate: (pathOf) => write(pathOf, "x.txt", "sub/README") },
  { title: "a removed file", mutate: (pathOf) => (unlinkSync(pathOf("a.yaml")), ["a.yaml"]) },
  {
    title: "a renamed file",
    mutate: (pathOf) => (renameSync(pathOf("a.yaml"), pathOf("z.yaml")), ["a.yaml", "z.yaml"]),
  },
  { title: "a file that was removed earlier", mutate: () => [], pending: ["gone.yaml", "a.yaml"] },
  { title: "the removal of an untracked entry", mutate: () => ["x"], needsFullListing: true },
  {
    title: "a new directory",
    mutate: (pathOf) => (mkdirSync(pathOf("more")), ["more", ...write(pathOf, "more/d.yaml")]),
    needsFullListing: true,
  },
  {
    title: "a removed directory",
    mutate: (pathOf) => (rmSync(pathOf("sub"), { recursive: true }), ["sub"]),
    needsFullListing: true,
  },
  {
    title: "a file that became a directory",
    mutate: (pathOf) => (unlinkSync(pathOf("a.yaml")), mkdirSync(pathOf("a.yaml")), ["a.yaml"]),
    needsFullListing: true,
  },
  {
    title: "a symlink loop",
    mutate: (pathOf) => (symlinkSync(pathOf("l.yaml"), pathOf("l.yaml")), ["l.yaml"]),
    needsFullListing: true,
  },
];

function sorted({ files, directories }: DirectoryListing): unknown {
  return { files, directories: [...directories] };
}

for (const { title, mutate, pending = [], needsFullListing = false } of CHANGES) {
  test(`refreshListing() ${needsFullListing ? "requires" : "matches"} a full listing after ${title}`, async () => {
    const directory = join(root, String(count++));
    const pathOf = (name: string): string => join(directory, name);
    mkdirSync(join(directory, "sub"), { recursive: true });
    for (const name of ["a.yaml", "b.yaml", "sub/c.yaml"]) writeFileSync(pathOf(name), "");
    const before = await listManifestFiles(directory, MAX_FILES);
    const hinted = new Set(mutate(pathOf).map(pathOf));
    const found = await refreshListing(directory, before, hinted, pending.map(pathOf));
    if (needsFullListing) assert.equal(found, undefined);
    else assert.deepEqual(found && sorted(found), sorted(await listManifestFiles(directory, MAX_FILES)));
  });
}

test("refreshListing() requires a full listing when the previous listing had problems", async () => {
  const directory = join(root, String(count++));
  mkdirSync(directory);
  for (const name of ["a.yaml", "b.yaml"]) writeFileSync(join(directory, name), "");
  const found = await listManifestFiles(directory, 1);
  assert.equal(found.problems.length, 1);
  assert.equal(await refreshListing(directory, found, new Set(), []), undefined);
});
