import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

/**
 * Regression fixtures from public bug reports against network policy implementations. Each fixture is a pair of
 * `NAME.yaml` and `NAME.tests.yaml`; the first line cites the issues as `OWNER/REPO#NUMBER`.
 */
const REPORTS = join(TESTDATA, "reports");
const TESTS = ".tests.yaml";

const names = readdirSync(REPORTS)
  .filter((file) => file.endsWith(TESTS))
  .map((file) => file.slice(0, -TESTS.length))
  .sort();

test("every regression fixture has a manifest file and a test file", () => {
  assert.ok(names.length >= 25, `${names.length} reports`);
  assert.deepEqual(
    readdirSync(REPORTS).sort(),
    names.flatMap((name) => [`${name}${TESTS}`, `${name}.yaml`]),
  );
});

for (const name of names)
  test(`policy verdicts match the regression fixture ${name}`, async () => {
    const { code, out, err } = await runCli(["test", join(REPORTS, `${name}${TESTS}`)]);
    assert.equal(err, "");
    assert.equal(code, 0, out);
    assert.match(out, /^(\d+) tests, \d+ flows: \1 passed, 0 failed$/m);
  });
