/** Checks that every "Cannot" of SECURITY.md is tried on each run of `npm test`. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const read = (file: string): string => readFileSync(join(import.meta.dirname, "..", file), "utf8");

const runsInNpmTest = (file: string): boolean =>
  /^(?:(?:packages\/(?:lib\/|addons\/)?[^/]+|proto)\/src|scripts)\/.*(?<!\.slow|\.vm|\.boot)\.test\.ts$/.test(file);

/** Returns the literal starts of a file's test titles, and the name of the scenario that it defines. */
function titlesOf(source: string): string[] {
  const titles = source.matchAll(/\b(?:(?:test|it)\(|: Scenario = \{\s*name:)\s*(?:"([^"]*)"|`([^`]*)`)/g);
  return Array.from(titles, ([, quoted, template]) => quoted ?? template ?? "");
}

const ROWS = (read("SECURITY.md").match(/^\| *Cannot *\|.*\n(?:\|.*\n)+/gm) ?? [])
  .flatMap((table) => table.trim().split("\n").slice(2))
  .map((row) => {
    const [, guarantee = "", tests = ""] = row.split("|");
    const links = Array.from(tests.matchAll(/\[([^\]]+)\]\(([^)]+)\)/g), ([, title = "", file = ""]) => ({
      title,
      file,
    }));
    return { guarantee: guarantee.trim(), links };
  });

test("each guarantee of the threat model links to a test that runs in npm test", () => {
  assert.ok(ROWS.length > 30, "Cannot find the tables of SECURITY.md");
  const untested = ROWS.filter(({ links }) => !links.some(({ file }) => runsInNpmTest(file)));
  assert.deepEqual(
    untested.map(({ guarantee }) => guarantee),
    [],
  );
});

test("each link of the threat model is the start of a title in its file", () => {
  const broken = ROWS.flatMap(({ links }) => links).filter(
    ({ title, file }) => !titlesOf(read(file)).some((each) => each.startsWith(title)),
  );
  assert.deepEqual(broken, []);
});
