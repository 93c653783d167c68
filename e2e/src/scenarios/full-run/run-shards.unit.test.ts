import assert from "node:assert/strict";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type FullRun, runShards, summarize } from "./run-shards.ts";

const SHARDS = ["a", "b/1", "b/2", "c"].map((name) => ({ name, args: [] }));

/** Gives the shards that start these exit codes, and is interrupted when there are no more. Returns their names. */
async function runWith(run: FullRun, ...exitCodes: number[]): Promise<string[]> {
  const started: string[] = [];
  const interruption = new Error("Interrupted");
  await runShards(SHARDS, run, async ({ name }) => {
    started.push(name);
    const exitCode = exitCodes.shift();
    if (exitCode === undefined) throw interruption;
    return { exitCode, durationMs: 0 };
  }).catch((error: unknown) => assert.equal(error, interruption));
  return started;
}

test("a run resumes with the shards that have not passed, and succeeds only once all have", async () => {
  const run = { directory: tempDirectory(), source: "one", seed: 1 };
  await runWith(run, 0, 1, 75);
  assert.match(summarize(SHARDS, run).table, /^1 passed, 1 failed, 1 inconclusive, 1 not run$/m);
  assert.equal(summarize(SHARDS, run).exitCode, 1);
  assert.deepEqual(await runWith(run, 0, 75, 77), ["b/1", "b/2", "c"]);
  assert.equal(summarize(SHARDS, run).exitCode, 75);
  assert.deepEqual(await runWith(run, 0, 77), ["b/2", "c"]);
  assert.equal(summarize(SHARDS, run).exitCode, 77);
  assert.deepEqual(await runWith(run, 0), ["c"]);
  assert.equal(summarize(SHARDS, run).exitCode, 0);
});

for (const change of [{ source: "two" }, { seed: 2 }])
  test(`a pass does not count after a change to ${JSON.stringify(change)}`, async () => {
    const run = { directory: tempDirectory(), source: "one", seed: 1 };
    await runWith(run, 0, 0, 0, 0);
    const next = { ...run, ...change };
    assert.equal(summarize(SHARDS, next).exitCode, 75);
    assert.equal((await runWith(next, 0, 0, 0, 0)).length, 4);
  });
