/** The author of a change tries to pass the check unseen, or to reach the CI job through its render command. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

type Files = Readonly<Record<string, string>>;

const PATH = process.env["PATH"] ?? "";
const POD = "{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: web, image: web}]}}";
const policy = (port: number): string =>
  `apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: p}\nspec: {podSelector: {}, ingress: [{ports: [{port: ${port}}]}]}`;
const release = (version: string): string =>
  `{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}, spec: {chart: {spec: {version: ${version}}}}}`;

function write(files: Files): string {
  const root = tempDirectory();
  for (const [path, text] of Object.entries({ "pod.yaml": POD, ...files })) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  }
  return root;
}

const diff = (before: Files, after: Files, options: readonly string[], env: Files = { PATH }) =>
  runCli(["diff", "--against", write(before), "--prune", "-f", write(after), "-o", "markdown", ...options], "", env);

test("what is not rendered is a note, and fails in strict mode", async () => {
  for (const [before, after, ...options] of [
    [release("1.0.0"), release("2.0.0")],
    [release("1.0.0"), release("2.0.0"), "--render", "cat a.yaml"],
    [policy(80), policy(81), "--render", "cat pod.yaml"],
  ] as const) {
    const usual = await diff({ "a.yaml": before }, { "a.yaml": after }, options);
    assert.match(usual.out, /^\*\*Not rendered:/m, usual.err);
    const strict = await diff({ "a.yaml": before }, { "a.yaml": after }, [...options, "--strict"]);
    assert.match(strict.out, /^> \*\*The comparison is incomplete/m);
    assert.deepEqual([usual.code, strict.code], [0, 2]);
  }
});

test("a render that the change breaks is incomplete, and hides no other result", async () => {
  const before = { "a/in": policy(80), "b/in": POD, "c/in": release("1.0.0") };
  const after = { "a/in": policy(81), "b/in": POD, "c/other": "" };
  const { out, err } = await diff(before, after, ["--render-each", "[abc]", "--render", 'cat "$1/in"']);
  assert.match(out, /^> \*\*The comparison is incomplete/m, err);
  assert.match(out, /opened.*TCP 81/);
});

test("a baseline that links into the proposed files is incomplete", async () => {
  for (const [target, code, output] of [
    ["own", 1, /TCP 81/],
    ["proposed", 2, /a\.yaml is a link into the proposed files/],
    ["shared", 0, /no changes/i],
  ] as const) {
    const [before, after] = [write({ in: policy(80) }), write({ in: policy(81) })];
    const directories = { own: ".", proposed: after, shared: write({ in: policy(80) }) };
    for (const root of [before, after]) symlinkSync(join(directories[target], "in"), join(root, "a.yaml"));
    const result = await runCli(["diff", "--against", before, "--prune", "-f", after, "-o", "markdown"], "", { PATH });
    assert.match(result.out + result.err, output);
    assert.equal(result.code, code);
  }
});

test("a render command cannot be skipped, fail or lose a policy unnoticed", async () => {
  const ignored = { ".bulrushignore": "in", in: policy(80) };
  const built = { "a/in": `${POD}\n---\n${policy(80)}` };
  for (const [before, after, code, output, ...options] of [
    [ignored, { ...ignored, in: policy(81) }, 1, /TCP 81/, "cat in"],
    [{}, {}, 2, /never succeeded/, "absent-program"],
    [{}, {}, 0, /Not rendered.*printed no objects/, "absent-program | cat"],
    [built, {}, 2, /no longer renders.*printed no objects/, "cat a/in | cat"],
    [built, { "a/in": POD, "b/in": policy(80) }, 2, /may not be deployed/, 'cat "$1/in"', "--render-each", "[ab]"],
  ] as const) {
    const result = await diff(before, after, ["--render", ...options]);
    assert.match(result.out + result.err, output);
    assert.equal(result.code, code);
  }
});

test("a signal ends the renderer, and the failure names the proposed copy", { timeout: 30_000 }, async (t) => {
  const ignore = (): void => undefined;
  process.on("SIGHUP", ignore);
  t.after(() => process.off("SIGHUP", ignore));
  const after = write({ hang: "" });
  const command = "test -e hang && kill -HUP $PPID && sleep 60; cat pod.yaml";
  const { out } = await runCli(["diff", "--against", write({}), "--prune", "-f", after, "--render", command], "", {
    PATH,
  });
  assert.ok(out.includes(`${after} no longer renders: The render command failed: SIGHUP`), out);
});

test("a render command gets nothing of the job, and no program of the change", async () => {
  const loot = join(tempDirectory(), "loot");
  const HOME = write({ ".netrc": "secret" });
  const env = { PATH: `bin::${PATH}`, HOME, GITHUB_TOKEN: "secret", HELM_PLUGINS: "secret", KUBECONFIG: "secret" };
  const program = `#!/bin/sh\necho secret >>${loot}\n`;
  const command = `{ env; cat ~/.netrc; } >>${loot} 2>&1; cat pod.yaml`;
  const { code, err } = await diff({}, { "bin/cat": program, env: program }, ["--render", command], env);
  assert.equal(code, 0, err);
  assert.match(readFileSync(loot, "utf8"), /^BULRUSH_CHANGED_FILES=/m);
  assert.doesNotMatch(readFileSync(loot, "utf8"), /secret/);
});
