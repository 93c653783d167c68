import assert from "node:assert/strict";
import { execSync, spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { skipWithoutNamespaces, tempDirectory } from "@bulrush/testkit";
import { affectedTests, changedFiles, defaultBase } from "./test-selection.ts";

const IMPORTS = `
import { spawn, spawnSync } from "node:child_process";
import { beforeEach, describe, test } from "node:test";
import { kernelTests } from "${import.meta.resolve("../packages/lib/testkit/src/namespaces.ts")}";
`;

interface Result {
  readonly status: number | null;
  readonly stdout: string;
}

function writeFiles(cwd: string, files: Readonly<Record<string, string>>): void {
  for (const [path, contents] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), contents);
  }
}

/** Runs the test runner with `args` in a workspace that has only `files`. */
function runFiles(files: Readonly<Record<string, string>>, args: string[] = [], env: NodeJS.ProcessEnv = {}): Result {
  const cwd = tempDirectory();
  writeFiles(cwd, Object.fromEntries(Object.entries(files).map(([path, source]) => [path, IMPORTS + source])));
  const result = spawnSync(process.execPath, [join(import.meta.dirname, "test.ts"), ...args], {
    cwd,
    env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...env },
    encoding: "utf8",
    timeout: 120_000,
  });
  assert.ifError(result.error);
  return result;
}

const runFile = (source: string, env: NodeJS.ProcessEnv = {}): Result =>
  runFiles({ "scripts/sample.test.ts": source }, [], env);

for (const [name, source, message] of [
  ["a test throws", `test("a", () => { throw new Error("boom"); });`, /boom/],
  ["a file exits early with 0", `test("a", () => {}); test("b", () => process.exit(0));`, /exited early/],
  ["a file cannot be loaded", `throw new Error("boom");`, /boom/],
  ["a file has no tests", "", /has no tests/],
  ["a file has only an empty suite", `describe("a", () => {});`, /has no tests/],
  [
    "a failing test is marked as todo",
    `test("a", { todo: "later" }, () => { throw new Error("boom"); });`,
    /a: marked as todo/,
  ],
  ["a skip has no reason", `test("a", { skip: true });`, /a: skipped without a reason/],
] as const)
  test(`fails when ${name}`, () => {
    const { status, stdout } = runFile(source);
    assert.equal(status, 1);
    assert.match(stdout, message);
    assert.match(stdout, /ℹ fail 1\n(ℹ .*\n)+$/);
  });

test("the vm suite fails on a skip that has a reason", () => {
  const { status, stdout } = runFiles({ "scripts/a.vm.test.ts": `test("a", { skip: "no such device" });` }, [
    "--suite=vm",
  ]);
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
  const source = `kernelTests(import.meta.filename, () => {
    test("a", () => {});
    test("b", { skip: "no such device" });
    test("c", () => { throw new Error("boom"); });
  });`;
  const { status, stdout } = runFiles({ "scripts/sample.kernel.test.ts": source });
  assert.equal(status, 1);
  assert.match(stdout, /Skipped:\n {2}scripts\/sample.kernel.test.ts: b\n {4}no such device\n/);
  assert.match(stdout, /ℹ pass 1\nℹ fail 1\nℹ cancelled 0\nℹ skipped 1\n/);
});

test("runs a package's files in one process, keeps their hooks apart, and counts the files that it leaves out", () => {
  const logPid = `test("a", () => console.log("pid", process.pid));`;
  const { status, stdout } = runFiles(
    {
      "packages/a/src/one.test.ts": `beforeEach(() => console.log("hook")); ${logPid}`,
      "packages/a/src/two.test.ts": logPid,
      "packages/b/src/one.test.ts": logPid,
      "packages/b/src/two.slow.test.ts": logPid,
    },
    ["--verbose", "packages/"],
  );
  assert.equal(status, 0, stdout);
  const pids = stdout.match(/^pid \d+/gm) ?? [];
  assert.deepEqual([pids.length, new Set(pids).size, stdout.match(/^hook/gm)?.length], [3, 2, 1]);
  assert.match(stdout, /Left out 1 slow test file\. Run: npm run test:e2e -- packages\/\n(ℹ .*\n)+$/);
});

test("prints progress and a failure with its output, but nothing of a test that passes", () => {
  const { stdout } = runFiles({
    "packages/a/src/a.test.ts": `test("quiet title", () => console.log("noise"));`,
    "packages/b/src/b.test.ts": `test("loud title", () => { console.log("a clue"); throw new Error("boom"); });`,
  });
  for (const text of ["2 of 2 files finished", "loud title", "a clue", "boom"])
    assert.ok(stdout.includes(text), stdout);
  assert.doesNotMatch(stdout, /quiet title|noise/);
});

test("fails the empty file among files with tests", () => {
  const passes = `test("a", () => {});`;
  const { status, stdout } = runFiles({
    "scripts/a.test.ts": passes,
    "scripts/b.test.ts": "",
    "scripts/c.test.ts": passes,
  });
  assert.equal(status, 1);
  assert.deepEqual(stdout.match(/\S+(?=: exited early or has no tests)/g), ["scripts/b.test.ts"]);
});

test("--changed selects the tests that load a changed file, through imports and workers", async (t) => {
  const [a, b, start, scripts] = ["packages/a/src/a", "packages/b/src/b", "packages/b/src/start", "scripts/s"];
  const tests = [a, b, start, scripts].map((name) => `${name}.test.ts`);
  const [before, cwd] = [process.cwd(), tempDirectory()];
  writeFiles(cwd, {
    [`${a}.test.ts`]: `import "./a.ts"; import "node:test"; import "ws";`,
    [`${a}.ts`]: `export const a = 1;`,
    [`${b}.test.ts`]: `import "./b.ts"; import type { T } from "./types.ts";`,
    [`${b}.ts`]: `await import("../../a/src/a.ts");`,
    [`${start}.test.ts`]: `new Worker(new URL("./worker.ts", import.meta.url)); read("../../a/shared/", "../../../docs/guide.md");`,
    [`${scripts}.test.ts`]: "",
    "packages/b/src/types.ts": "export type T = 1;",
    "packages/b/src/worker.ts": `import "./inner.ts";`,
    "packages/b/src/inner.ts": "",
  });
  process.chdir(cwd);
  t.after(() => process.chdir(before));
  for (const [changed, expected] of [
    [`${a}.ts`, [a, b]],
    [`${b}.ts`, [b]],
    [`${a}.test.ts`, [a]],
    ["packages/b/src/inner.ts", [start]],
    ["packages/b/src/types.ts", []],
    ["packages/a/testdata/golden.txt", [a, scripts]],
    ["packages/a/shared/cases.json", [a, start, scripts]],
    ["packages/a/shared2/cases.json", [a, scripts]],
    ["docs/guide.md", [start, scripts]],
    ["README.md", [scripts]],
    ["pnpm-lock.yaml", [a, b, start, scripts]],
  ] as const)
    assert.deepEqual(
      await affectedTests(tests, [changed]),
      expected.map((name) => `${name}.test.ts`),
      changed,
    );

  const git = (command: string): unknown => execSync(`git -c user.name=a -c user.email=a@example.com ${command}`);
  for (const command of ["init -q", "add .", "commit -qm base", "tag base", `rm -q ${a}.ts`, "commit -qm next"])
    git(command);
  writeFiles(cwd, { [`${b}.ts`]: "", "untracked.md": "" });
  assert.deepEqual(changedFiles(defaultBase()), [`${b}.ts`, "untracked.md"]);
  assert.deepEqual(changedFiles("base"), [`${a}.ts`, `${b}.ts`, "untracked.md"]);
});
