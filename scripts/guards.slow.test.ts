/** Runs the repository's import, purity and unused-code rules on small workspaces that violate them. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";

const ROOT = join(import.meta.dirname, "..");
const CONFIGS = [
  ".dependency-cruiser.mjs",
  ".oxlintrc.json",
  "knip.json",
  "pnpm-workspace.yaml",
  "scripts/lint-plugin.mjs",
];

/** Runs a tool in a temporary workspace with the given files, asserts that it fails, and returns its output. */
function violations(tool: string, args: readonly string[], files: Readonly<Record<string, string>>): string {
  const cwd = mkdtempSync(join(tmpdir(), "bulrush-guards-"));
  try {
    for (const name of CONFIGS) cpSync(join(ROOT, name), join(cwd, name));
    for (const [name, text] of Object.entries({ "package.json": "{}", ...files })) {
      mkdirSync(dirname(join(cwd, name)), { recursive: true });
      writeFileSync(join(cwd, name), text);
    }
    const result = spawnSync(join(ROOT, "node_modules/.bin", tool), args, { cwd, encoding: "utf8" });
    assert.notEqual(result.status, 0);
    return result.stdout + result.stderr;
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

test("the import check finds relative, dynamic and type-only violations", () => {
  const rows = [
    ["package-layers", "calc/src/relative.ts", 'import "../../typha/src/server.ts";'],
    ["package-layers", "calc/src/dynamic.ts", 'await import("../../typha/src/server.ts");'],
    ["package-layers", "calc/src/types.ts", 'export type { Server } from "../../typha/src/server.ts";'],
    ["relative-import-across-packages", "agent/src/agent.ts", 'import "../../typha/src/server.ts";'],
    ["io-in-pure-code", "calc/src/io.ts", 'await import("node:fs");'],
    ["io-in-pure-code", "typha/src/cache/io.ts", 'import "fs";'],
    ["folder-layers", "dataplane/src/kernel/table.ts", 'import "../loop/loop.ts";'],
    ["test-code-in-production", "calc/src/index.ts", 'export * from "./testing/fake.ts";'],
    ["add-on-in-core", "agent/src/agent.test.ts", 'import "../../addons/analysis/src/lint.ts";'],
    ["file-cycle", "calc/src/a.ts", 'import type { B } from "./b.ts";'],
  ] as const;
  const output = violations("depcruise", ["packages"], {
    "packages/typha/src/server.ts": "",
    "packages/addons/analysis/src/lint.ts": "",
    "packages/dataplane/src/loop/loop.ts": "",
    "packages/calc/src/testing/fake.ts": "",
    "packages/calc/src/b.ts": 'import "./a.ts";',
    ...Object.fromEntries(rows.map(([, file, text]) => [`packages/${file}`, text])),
  });
  for (const [rule, file] of rows) assert.ok(output.includes(`${rule}: packages/${file}`), `${file}\n${output}`);
});

test("the import check lets only the tests in scripts import from e2e", () => {
  const output = violations("depcruise", ["scripts"], {
    "e2e/src/paths.ts": "",
    "scripts/release/main.ts": 'import "../../e2e/src/paths.ts";',
    "scripts/release/main.test.ts": 'import "../../e2e/src/paths.ts";',
  });
  assert.deepEqual(output.match(/e2e-in-script: \S+/g), ["e2e-in-script: scripts/release/main.ts"]);
});

test("the linter finds clocks, timers, randomness and computed imports in pure code", () => {
  const expressions = ["new Date()", "Math.random()", "setTimeout", "globalThis.process", "import(String(1))"];
  const files = expressions.map(
    (text, index) => [`packages/calc/src/${index}.ts`, `export const x = ${text};`] as const,
  );
  const output = violations("oxlint", ["--format", "unix"], Object.fromEntries(files));
  for (const [file, text] of files) assert.ok(output.includes(file), `${text}\n${output}`);
});

test("the linter rejects spread arguments that can overflow the stack", () => {
  const files = { "packages/calc/src/a.ts": "export const least = (list: number[]) => Math.min(...list);" };
  assert.match(violations("oxlint", ["--format", "unix"], files), /no-spread-arguments/);
});

test("the unused-code check finds a package export that only tests call", () => {
  const output = violations("knip", ["--production", "--include", "exports"], {
    "packages/calc/package.json": JSON.stringify({ name: "calc", exports: "./src/index.ts" }),
    "packages/calc/src/index.ts": 'export { lookup, graph } from "./graph.ts";',
    "packages/calc/src/graph.ts": "export const lookup = 1; export const graph = 2;",
    "packages/calc/src/graph.test.ts": 'import { lookup } from "./index.ts"; console.log(lookup);',
    "packages/calc/bin/main.ts": 'import { graph } from "../src/index.ts"; console.log(graph);',
  });
  assert.match(output, /^lookup /m);
  assert.doesNotMatch(output, /^graph /m);
});
