import assert from "node:assert/strict";
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { REPOSITORY } from "../../harness/paths.ts";
import { readBuildContext } from "../../harness/real-cluster/images.ts";

const TEST_PATH = /\b(testkit|testing|bench|fake|fixtures?|harness|scripted)\b|\.test\.js$/;
const TEST_IMPORT = /(from |import\(?\s*)"(node:(test|assert)|fast-check|[^"]*\/(testkit|testing|bench)\b)/;

const context = readBuildContext();

test("the Dockerfile's compile step emits no test code and nothing that imports test code", async () => {
  const cwd = tempDirectory();
  for (const [path, contents] of context) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), contents);
  }
  symlinkSync(join(REPOSITORY, "node_modules"), join(cwd, "node_modules"));
  const [compile] = /\S+\/tsc [^\\\n]+/.exec(String(context.get("Dockerfile"))) ?? assert.fail("No compile step");
  await execa(compile, { cwd, shell: true });

  const shipped = globSync("{packages/*,proto}/dist/**/*.js", { cwd });
  assert.ok(shipped.includes("packages/agent/dist/bin/bulrush-agent.js"));
  const isTestCode = (path: string): boolean =>
    TEST_PATH.test(path) || TEST_IMPORT.test(readFileSync(join(cwd, path), "utf8"));
  assert.deepEqual(shipped.filter(isTestCode), []);
});

test("no package has a production dependency on the test kit", () => {
  for (const [path, contents] of context) {
    if (!path.endsWith("package.json")) continue;
    const { dependencies = {} } = JSON.parse(String(contents)) as { dependencies?: object };
    assert.ok(!("@bulrush/testkit" in dependencies), path);
  }
});
