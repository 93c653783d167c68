import assert from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { formatProblem } from "@bulrush/convert";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import type { DatastoreDriver, Item } from "../../api/driver.ts";
import { parseManifest } from "../../manifest/parse.ts";
import { openDatastore } from "../../open.ts";
import { SavedManifests } from "./saved-manifests.ts";

const clock = systemClock({ keepAlive: true });

const tier = (name: string, order: number | string): string =>
  `apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata: {name: t-${name}}\nspec: {order: ${order}}\n---\n`;

/** Lists the tiers of the tests as `name order`, with `!` after one whose errors are reported. */
async function tiersOf(driver: DatastoreDriver): Promise<string[]> {
  const all: Item[] = [];
  for await (const { items } of driver.list({ kind: "Tier", signal: new AbortController().signal })) all.push(...items);
  return all
    .filter(({ name }) => name.startsWith("t-"))
    .map(({ name, value, issues }) => `${name.slice(2)} ${Object(value?.spec).order}${issues?.length ? "!" : ""}`);
}

function fixture(keepsLastPolicy = false) {
  const [directory, stateDirectory] = [tempDirectory(), join(tempDirectory(), "state")];
  const open = () =>
    openDatastore({ type: "file", directory, stateDirectory, keepsLastPolicy, debounceMs: 1 }, { clock });
  /** Opens and closes a driver, as a process does that starts and stops. */
  const run = async (): Promise<{ tiers: string[]; problems: string }> => {
    const driver = await open();
    const result = {
      tiers: await tiersOf(driver),
      problems: (driver.problems?.() ?? []).map(formatProblem).join("\n"),
    };
    await driver.close();
    return result;
  };
  const savedFiles = (): string[] =>
    readdirSync(stateDirectory, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name));
  const write = (text: string, name = "a.yaml"): void => writeFileSync(join(directory, name), text);
  return { directory, stateDirectory, open, run, savedFiles, write };
}

test("an invalid or unreadable file keeps its saved version and its problem across restarts", async () => {
  const { run, write } = fixture();
  for (const [text, tiers, problems] of [
    [tier("a", 1) + tier("b", 2), ["a 1", "b 2"], /^$/],
    [tier("a", "x") + tier("b", 3), ["a 1!", "b 3"], /^$/],
    [`${tier("c", 4)}kind: [`, ["c 4", "a 1", "b 3"], /Cannot read.*keeping the last valid contents/],
    ["kind: [", ["c 4", "a 1", "b 3"], /Cannot read.*keeping the last valid contents/],
    [tier("a", "y"), ["a 1!"], /^$/],
    [tier("b", 5), ["b 5"], /^$/],
    ["kind: [", ["b 5"], /Cannot read/],
  ] as const) {
    write(text);
    for (const result of [await run(), await run()]) {
      assert.deepEqual(result.tiers, tiers, text);
      assert.match(result.problems, problems);
    }
  }
});

test("deleting a file drops its saved version, whether or not a driver is running", async () => {
  const { directory, open, run, savedFiles, write } = fixture();
  write(tier("a", 1));
  write(tier("b", 2), "b.yaml");
  const driver = await open();
  rmSync(join(directory, "b.yaml"));
  await waitFor(async () => assert.deepEqual(await tiersOf(driver), ["a 1"]));
  await driver.close();
  assert.equal(savedFiles().length, 1);
  rmSync(join(directory, "a.yaml"));
  await run();
  assert.deepEqual(savedFiles(), []);
});

test("the files of a directory that is inaccessible at startup keep their saved versions", async () => {
  const { directory, run, write } = fixture();
  mkdirSync(join(directory, "team"));
  write(tier("a", 1), "team/a.yaml");
  await run();
  rmSync(join(directory, "team"), { recursive: true });
  // A link to itself is inaccessible even to root.
  symlinkSync("team", join(directory, "team"));
  assert.deepEqual((await run()).tiers, ["a 1"]);
});

test("a directory that was recreated while no driver ran does not get the saved versions of the old one", async () => {
  const { directory, run, savedFiles, write } = fixture();
  write(tier("a", 1));
  await run();
  // The old directory remains, because a new one could get its inode within the same tick of the file system's clock.
  renameSync(directory, join(tempDirectory(), "old"));
  mkdirSync(directory);
  write("kind: [");
  assert.deepEqual([(await run()).tiers, savedFiles()], [[], []]);
});

test("with keepsLastPolicy, only a readable manifest replaces the saved versions", async () => {
  const { directory, run, write } = fixture(true);
  const expectKept = async (problem: RegExp): Promise<void> => {
    for (const { tiers, problems } of [await run(), await run()]) {
      assert.deepEqual(tiers, ["a 1"]);
      assert.match(problems, problem);
    }
  };
  assert.deepEqual(await run(), { tiers: [], problems: "" });
  write(tier("a", 1));
  await run();
  for (const blank of ["", " \n"]) {
    write(blank);
    await expectKept(/^a\.yaml: The file is empty/);
  }
  renameSync(directory, join(tempDirectory(), "old"));
  mkdirSync(directory);
  await expectKept(/The directory has no manifests/);
  writeFileSync(join(directory, "new.yaml"), "");
  await expectKept(/The directory has no manifests/);
  write("kind: [");
  await expectKept(/^a\.yaml/);
  write("# No policy.\n");
  assert.deepEqual(await run(), { tiers: [], problems: "" });
});

test("a restart changes nothing after the directory was replaced under a running driver", async () => {
  const { directory, open, run, write } = fixture();
  write(tier("a", 1));
  const driver = await open();
  renameSync(directory, join(tempDirectory(), "old"));
  mkdirSync(directory);
  write(tier("a", "x"));
  await waitFor(async () => assert.deepEqual(await tiersOf(driver), ["a 1!"]));
  await driver.close();
  assert.deepEqual((await run()).tiers, ["a 1!"]);
});

test("a symbolic link keeps its saved versions when it moves to a new release", async () => {
  const { directory, run, write } = fixture();
  for (const order of [1, "x"]) {
    rmSync(directory, { recursive: true });
    symlinkSync(tempDirectory(), directory);
    write(tier("a", order));
    assert.deepEqual((await run()).tiers, [order === 1 ? "a 1" : "a 1!"]);
  }
});

test("a damaged saved version is ignored and removed", async () => {
  const { run, savedFiles, write } = fixture();
  write(tier("a", 1));
  await run();
  for (const file of savedFiles()) writeFileSync(file, "damaged");
  write("kind: [");
  assert.deepEqual([(await run()).tiers, savedFiles()], [[], []]);
});

test("a driver reports that it cannot save, keeps the versions in memory, and saves them once it can", async (t) => {
  const { open, savedFiles, stateDirectory, write } = fixture();
  writeFileSync(stateDirectory, "");
  write(tier("a", 1));
  const driver = await open();
  t.after(() => driver.close());
  const problems = (): string => (driver.problems?.() ?? []).map(formatProblem).join("\n");
  await waitFor(() => assert.match(problems(), /Cannot save the last good version: ENOTDIR in .*Set StateDir/));
  rmSync(stateDirectory);
  write(tier("a", "x"));
  await waitFor(async () => assert.deepEqual([await tiersOf(driver), problems()], [["a 1!"], ""]));
  assert.equal(savedFiles().length, 1);
});

test("a version that exceeds the size limit is reported, and replaces no other", () => {
  const saved = new SavedManifests({ directory: "d", stateDirectory: undefined, onProblems: () => {}, maxBytes: 300 });
  for (const path of ["a.yaml", "b.yaml"]) saved.set(path, parseManifest(tier("a", 1), path).resources);
  assert.deepEqual([saved.get("a.yaml").length, saved.get("b.yaml").length], [1, 0]);
  assert.match(saved.problems().map(formatProblem).join(), /^b\.yaml: Cannot save .* size limit/);
});
