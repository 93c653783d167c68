/** Tests bulrushctl as a user installs it: bundled with Node.js, and as on macOS without native addons. */
import assert from "node:assert/strict";
import { existsSync, globSync, realpathSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { before, test } from "node:test";
import { execa } from "execa";
import { installCtl } from "../../harness/bundle.ts";
import { citedPage } from "../../harness/cited-page.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { readStep } from "../../harness/shell-blocks.ts";

let executable = "";
before(async () => {
  executable = await installCtl();
});

/** Runs a program in the directory of the test manifests, with only bulrushctl added to the PATH. */
function run(program: string, args: readonly string[], input = "") {
  const env = { PATH: [dirname(executable), "/usr/bin", "/bin"].join(delimiter) };
  return execa(program, args, {
    cwd: join(REPOSITORY, "packages/addons/ctl/testdata"),
    env,
    extendEnv: false,
    input,
    reject: false,
  });
}

test("the installation contains no native code", () => {
  assert.deepEqual(globSync("**/*.node", { cwd: join(realpathSync(executable), "../..") }), []);
});

test("without a URL of the documentation, a message cites a file of the installation or of the clone", async () => {
  const page = "docs/reference/configuration.md";
  const installed = join(realpathSync(executable), "../..", page);
  assert.equal(await citedPage(executable), installed);
  assert.ok(existsSync(installed));
  assert.equal(await citedPage(join(REPOSITORY, "node_modules/.bin/bulrushctl")), join(REPOSITORY, page));
});

const commands: readonly [line: string, output: RegExp][] = [
  ["--version", /^\d+\.\d+\.\d+$/],
  ["--help", /^Fleet:\n {2}status /m],
  ["validate -f shop", /valid/],
  ["explain -f shop --from shop/web --to shop/db --port 5432", /allow/i],
  ["test policy-tests/shop.yaml", /passed/],
  ["diff --against shop -f shop", /no flow changes/i],
  ["connectivity -f shop", /shop\/db/],
  ["debug convert -f shop", /\/calico\/v1\//],
  ["debug calc -f shop --hostname node-1", /in-?sync/i],
  ["debug render -f shop --hostname node-1", /table ip calico/],
  ["debug selector format a=='b'", /a == "b"/],
  ["rules -f shop", /shop/],
  ["limits --nodes 1000 --typhas 7", /limit/],
  ["debug counters --help", /--node/],
  ["console --help", /--no-browser/],
  ["diagnostics --help", /--max-nodes/],
];
for (const [line, output] of commands)
  test(`bulrushctl ${line} works without native code`, async () => {
    const { exitCode, stdout, stderr } = await run("bulrushctl", line.split(" "));
    assert.equal(exitCode, 0, stderr);
    assert.match(stdout, output);
  });

const BASH_COMPLETION = "/usr/share/bash-completion/bash_completion";
const completions: readonly [typed: string, completed: string][] = [
  ["--bulrush-namespace x statu", "--bulrush-namespace x status"],
  ["diagn", "diagnostics"],
  ["--context prod debug drift --no", "--context prod debug drift --node"],
  ["debug cou", "debug counters"],
  ["status -o ya", "status -o yaml"],
  ["validate -f shop/pol", "validate -f shop/policy.yaml"],
];

test("Bash completes commands, options, formats and files", {
  skip: !existsSync(BASH_COMPLETION) && "bash-completion is not installed",
}, async () => {
  const setup = `source ${BASH_COMPLETION}; ${readStep("enable-completion")[0]?.script}\n`;
  // After Tab, Ctrl-A moves to the start of the line, so that the line is printed instead of run.
  const keys = completions.map(([typed]) => `bulrushctl ${typed}\t\x01echo \n`).join("");
  const { stdout, stderr } = await run("bash", ["--norc", "-i"], setup + keys);
  assert.deepEqual(
    stdout.split("\n"),
    completions.map(([, completed]) => `bulrushctl ${completed}`),
    stderr,
  );
});
