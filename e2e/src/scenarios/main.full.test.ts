import assert from "node:assert/strict";
import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { SCENARIOS } from "./registry.ts";

function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, ["--conditions=bulrush-source", join(import.meta.dirname, "main.ts"), ...args], {
    encoding: "utf8",
    env: { ...process.env, ...env },
  });
}

test("--list names every scenario", () => {
  const { status, stdout } = run(["--list"]);
  assert.equal(status, 0);
  for (const { name } of SCENARIOS) assert.ok(stdout.includes(name));
});

test("rejects an unknown scenario", () => {
  const { status, stderr } = run(["no-such"]);
  assert.equal(status, 2);
  assert.match(stderr, /Unknown scenario 'no-such'/);
});

test("reports a scenario that cannot run as skipped, not as passed", () => {
  // With Go on the PATH, the scenario would build the servers that it lacks.
  const { status, stdout } = run(["direct"], { CI: "", PATH: "", XDG_CACHE_HOME: "/nonexistent" });
  assert.equal(status, 77);
  assert.deepEqual(Object.keys(JSON.parse(stdout) as object), ["scenario", "skipped"]);
});
