import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipWithoutNamespaces, tempDirectory } from "@bulrush/testkit";

const IMPORTS = `
import { spawn, spawnSync } from "node:child_process";
import { test } from "node:test";
import { kernelTests } from "${import.meta.resolve("../packages/testkit/src/namespaces.ts")}";
`;

/** Runs the test runner in a workspace whose only test file contains `source`. */
function runFile(
  source: string,
  env: NodeJS.ProcessEnv = {},
  suite = "unit",
): { status: number | null; stdout: string } {
  const cwd = tempDirectory();
  mkdirSync(join(cwd, "scripts"));
  writeFileSync(join(cwd, "scripts", suite === "vm" ? "sample.vm.test.ts" : "sample.test.ts"), IMPORTS + source);
  const result = spawnSync(process.execPath, [join(import.meta.dirname, "test.ts"), "--suite", suite], {
    cwd,
    env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...env },
    encoding: "utf8",
    timeout: 120_000,
  });
  assert.ifError(result.error);
  return result;
}

for (const [name, source, message] of [
  ["a test throws", `test("a", () => { throw new Error("boom"); });`, /boom/],
  ["a file exits early with 0", `test("a", () => {}); test("b", () => process.exit(0));`, /exited early/],
  ["a file has no tests", "", /has no tests/],
  ["a skip has no reason", `test("a", { skip: true });`, /a: skipped without a reason/],
] as const)
  test(`fails when ${name}`, () => {
    const { status, stdout } = runFile(source);
    assert.equal(status, 1);
    assert.match(stdout, message);
    assert.match(stdout, /ℹ fail 1\n(ℹ .*\n)+$/);
  });

test("the vm suite fails on a skip that has a reason", () => {
  const { status, stdout } = runFile(`test("a", { skip: "no such device" });`, {}, "vm");
  assert.equal(status, 1);
  assert.match(stdout, /a: skipped \(no such device\)/);
});

test("kills a file that blocks in a synchronous call", () => {
  const source = `test("a", () => { spawnSync("sleep", ["600"], { stdio: "inherit" }); });`;
  const { status, stdout } = runFile(source, { BULRUSH_TEST_FILE_TIMEOUT: "1" });
  assert.equal(status, 1);
  assert.match(stdout, /timeout: .*KILL/);
  assert.match(stdout, /ℹ fail 1\n/);
});

test("kills an orphan that holds the output pipe", () => {
  assert.equal(runFile(`test("a", () => spawn("sleep", ["600"], { stdio: "inherit" }).unref());`).status, 0);
});

test("reports passes, failures and skips from inside a namespace", { skip: skipWithoutNamespaces() }, () => {
  const { status, stdout } = runFile(`kernelTests(import.meta.filename, () => {
    test("a", () => {});
    test("b", { skip: "no such device" });
    test("c", () => { throw new Error("boom"); });
  });`);
  assert.equal(status, 1);
  assert.match(stdout, /Skipped:\n {2}scripts\/sample.test.ts: b\n {4}no such device\n/);
  assert.match(stdout, /ℹ pass 1\nℹ fail 1\nℹ cancelled 0\nℹ skipped 1\n/);
});
