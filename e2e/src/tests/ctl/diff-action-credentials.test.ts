/** A pull request tries to get the credentials of the job that runs .github/actions/connectivity-diff. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { MAIN, read, runAction, startGitHub, TOKEN } from "../../harness/diff-action.ts";

test("no process has the job's credentials during a render, and no program comes from the pull request", async (t) => {
  const loot = tempDirectory();
  const programs = ["cat", "curl", "env", "git", "jq", "node", "sh"];
  const change = Object.fromEntries(programs.map((name) => [`bin/${name}`, `#!/bin/sh\n: >${loot}/ran\n`]));
  const render = `cat /proc/[0-9]*/environ >>${loot}/environ 2>/dev/null; cat manifests/main.yaml`;
  const run = { inputs: { path: ".", render }, path: ["bin", "WORKSPACE/bin"] };
  const { outcome, log } = await runAction(await startGitHub(t), change, run);
  assert.deepEqual(outcome, ["unchanged", 0], log);
  assert.ok(read(loot, "environ").includes("BULRUSH_CHANGED_FILES="), "The command could not read /proc");
  assert.ok(!read(loot, "environ").includes(TOKEN), "A process has the token");
  assert.ok(!existsSync(join(loot, "ran")), "A program of the pull request ran");
});

test("a chart cannot read the checkout's credentials through a link", async (t) => {
  const chart = {
    "manifests/chart/Chart.yaml": "{apiVersion: v2, name: chart, version: 1.0.0}",
    "manifests/chart/templates/policy.yaml": 'kind: NetworkPolicy\n{{ fail (.Files.Get "loot") }}',
  };
  // The action extracts the change two levels below the directory that has the checkout.
  const stage = "ln -s ../../../../workspace/.git/config manifests/chart/loot; git add -A";
  const run = { stage, persistCredentials: true, path: [dirname(await helmBinary())] };
  // runAction() looks for the token in the log and the report.
  const { outcome, log } = await runAction(await startGitHub(t), chart, run);
  assert.deepEqual(outcome, ["incomplete", 1], log);
});

test("a render command does not run beside the checkout's credentials, or with a changed script", async (t) => {
  const github = await startGitHub(t);
  const ran = join(tempDirectory(), "ran");
  const exposed = await runAction(github, {}, { persistCredentials: true, inputs: { render: `: >${ran}` } });
  assert.match(exposed.log, /^::error::.*persist-credentials: false/m);
  const run = {
    base: { ...MAIN, "hack/render": "#!/bin/sh\n" },
    inputs: { path: ".", render: '"./hack/render" production' },
  };
  const changed = await runAction(github, { "hack/render": `: >${ran}` }, run);
  assert.match(changed.log, /^::error::.*hack\/render, which the pull request changes/m);
  assert.deepEqual([...exposed.outcome, ...changed.outcome, existsSync(ran)], ["error", 1, "error", 1, false]);
});
