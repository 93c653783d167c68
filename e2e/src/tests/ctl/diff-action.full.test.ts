/** Checks the comments, results and errors of .github/actions/connectivity-diff. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Files, MAIN, packRelease, read, type Run, runAction, startGitHub } from "../../harness/diff-action.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const OPENS_DATABASE: Files = { "manifests/new.yaml": read(REPOSITORY, "deploy/examples/review/pull-request.yaml") };
const HELM_RELEASE: Files = {
  "manifests/chart.yaml": "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}, spec: {}}",
};

test("keeps one comment up to date, and never edits another user's copy of it", async (t) => {
  const github = await startGitHub(t);
  const first = await runAction(github, OPENS_DATABASE);
  assert.deepEqual(first.outcome, ["changed", 0], first.log);
  const [own = assert.fail("No comment")] = github.comments;
  assert.match(own.body, /^\| \*\*opened\*\* \| to <code>shop\/db<\/code> \| TCP 5432 \|/m);

  // The copies fill the first page of comments.
  const copies = Array.from({ length: 100 }, (_, id) => ({ id, user: { login: "author" }, body: own.body }));
  github.comments.unshift(...structuredClone(copies));
  const second = await runAction(github, { "README.md": "Text" }, { inputs: { "fail-on": "changed" } });
  assert.deepEqual(second.outcome, ["unchanged", 0], second.log);
  assert.match(own.body, /^### Network connectivity: no changes$/m);

  const third = await runAction(github, {}, { fetchDepth: 1, inputs: { "fail-on": "error" } });
  assert.deepEqual(third.outcome, ["error", 1]);
  assert.match(third.log, /^::error::.*fetch-depth: 2/m);
  assert.match(own.body, /^### Network connectivity: unknown$/m);
  assert.deepEqual(github.comments, [...copies, own]);
});

test("reports a broken connection from the base branch's flow record", async (t) => {
  const github = await startGitHub(t);
  const base = { ...MAIN, "flows.json": read(REPOSITORY, "deploy/examples/review-flows.jsonl") };
  const change = { "flows.json": "", "manifests/main.yaml": MAIN["manifests/main.yaml"]?.replaceAll("5432", "5433") };
  const { outcome, log } = await runAction(github, change, {
    base,
    inputs: { flows: "flows.json", "fail-on": "broken" },
  });
  assert.deepEqual(outcome, ["broken", 1], log);
  assert.match(github.comments[0]?.body ?? "", /^\| breaks \| <code>shop\/web.* TCP 5432 \| 1200 times /m);
});

test("does not comment on a pull request that changes no connection", async (t) => {
  const github = await startGitHub(t);
  // `git archive` would leave the manifest out.
  const { outcome, log } = await runAction(github, { ".gitattributes": "*.yaml export-ignore" });
  assert.deepEqual([outcome, github.comments], [["unchanged", 0], []], log);
});

for (const [keyword, isRefused] of [
  ["$Id$", false],
  ["$Id: hidden $", true],
] as const)
  test(`${isRefused ? "refuses" : "accepts"} a blob with ${keyword} that has the attribute ident`, async (t) => {
    const blob = `$(echo '# ${keyword}' | git hash-object -w --stdin)`;
    const stage = `git update-index --add --cacheinfo 100644,${blob},manifests/id.yaml`;
    const { outcome, log } = await runAction(await startGitHub(t), { ".gitattributes": "id.yaml ident" }, { stage });
    assert.deepEqual([outcome[1], log.includes("attribute ident")], [isRefused ? 1 : 0, isRefused], log);
  });

const SUBMODULE = `git update-index --add --cacheinfo 160000,${"1".repeat(40)},manifests/vendor`;
for (const [title, change, run, name] of [
  ["a remote chart", HELM_RELEASE, {}, /HelmRelease/],
  ["a submodule", {}, { stage: SUBMODULE }, /manifests\/vendor/],
] as const)
  test(`a change to ${title} is a note in the job summary, and fails only in strict mode`, async (t) => {
    const github = await startGitHub(t);
    const usual = await runAction(github, change, run);
    assert.deepEqual(usual.outcome, ["unchanged", 0], usual.log);
    assert.match(usual.summary, name);
    assert.equal(github.comments.length, 0);
    // With a change, bulrushctl exits with 1.
    const strict = await runAction(github, { ...change, ...OPENS_DATABASE }, { ...run, inputs: { strict: "true" } });
    assert.deepEqual(strict.outcome, ["incomplete", 1], strict.log);
    assert.match(github.comments[0]?.body ?? "", /[1-9] opened[^]*incomplete/);
  });

test("compares only the roots that the job declares", async (t) => {
  const inputs = { roots: "roots: [{type: manifests, path: main.yaml}]" };
  const { outcome, log, summary } = await runAction(await startGitHub(t), OPENS_DATABASE, { inputs });
  assert.deepEqual(outcome, ["unchanged", 0], log);
  assert.match(summary, /new\.yaml.*outside the declared roots/);
});

test("a render command that fails only on the change is incomplete", async (t) => {
  const inputs = { path: ".", render: "cat manifests/main.yaml", "fail-on": "error" };
  const change = { "manifests/main.yaml": undefined, "README.md": "Text" };
  const { outcome, log } = await runAction(await startGitHub(t), change, { inputs });
  assert.deepEqual(outcome, ["incomplete", 0], log);
});

test("on a fork's pull request, reports a deleted directory in the job summary and still fails on it", async (t) => {
  const github = Object.assign(await startGitHub(t), { canWrite: false });
  const { outcome, log, summary } = await runAction(
    github,
    { "manifests/new.yaml": undefined },
    {
      base: { ...OPENS_DATABASE, "other/main.yaml": MAIN["manifests/main.yaml"] },
      headRepository: "stranger/config",
      inputs: { path: "manifests\nother\n", "fail-on": "changed" },
    },
  );
  assert.deepEqual(outcome, ["changed", 1], log);
  assert.match(log, /^::warning::.*fork/m);
  assert.match(summary, /^Removed: <code>shop\/reports<\/code>$/m);
});

test("a report of more changes than fit is shortened to one comment", async (t) => {
  const github = await startGitHub(t);
  const list = (length: number, item: (index: number) => object): string =>
    Array.from({ length }, (_, index) => JSON.stringify(item(index))).join("\n---\n");
  // Each policy causes one row, which names all clients in about 2,000 characters.
  const clients = list(10, (index) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `${"a".repeat(200)}${index}`, namespace: "shop", labels: { app: "client" } },
    spec: { containers: [{ name: "client", image: "client" }] },
  }));
  const policies = list(35, (index) => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: `port-${index}`, namespace: "shop" },
    spec: {
      podSelector: { matchLabels: { app: "db" } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app: "client" } } }], ports: [{ port: 1000 + index }] }],
    },
  }));
  const base = { ...MAIN, "manifests/clients.yaml": clients };
  const { outcome, log } = await runAction(github, { "manifests/policies.yaml": policies }, { base });
  assert.deepEqual(outcome, ["changed", 0], log);
  assert.match(github.comments[0]?.body ?? "", /changes are not shown/);
});

test("neither an input nor a file name runs as a shell or workflow command", async (t) => {
  const path = '$(touch injected) "a';
  const change = { [`${path}/##[error]forged.yaml`]: "kind: NetworkPolicy\n]" };
  const { log, workspace } = await runAction(await startGitHub(t), change, { inputs: { path: `manifests\n${path}` } });
  assert.ok(!existsSync(join(workspace, "injected")));
  assert.match(log, /##\[error\]forged/);
  assert.doesNotMatch(log.replace(/^::stop-commands::(\w{32})$[^]*^::\1::$/m, ""), /forged/);
});

const { archive, checksums, signature } = await packRelease({ "bin/backdoor": "" });
const FAILURES: readonly [title: string, state: object, run: Run, error: RegExp][] = [
  ["a replaced archive", { archive }, {}, /checksum of bulrushctl_/],
  ["a replaced archive with matching checksums", { archive, checksums }, {}, /verify the signature/],
  ["a release that another key signed", { archive, checksums, signature }, {}, /verify the signature/],
  ["a release that the release workflow did not sign", {}, { inputs: { "public-key": "" } }, /verify the signature/],
  ["a release without a signature", { signature: undefined }, {}, /download .*SHA256SUMS\.sigstore\.json/],
  ["a release that does not exist", {}, { inputs: { version: "v9.9.9" } }, /download .*\/v9\.9\.9\/SHA256SUMS/],
  ["a path that does not exist", {}, { inputs: { path: "manifest" } }, /path manifest exists neither/],
  ["an unknown value of strict", {}, { inputs: { strict: "yes" } }, /strict must be/],
  ["a job without write permission", { canWrite: false }, { fetchDepth: 1 }, /pull-requests: write/],
  ["the event pull_request_target", {}, { eventName: "pull_request_target" }, /needs the event pull_request/],
  ["an unknown value of fail-on", {}, { inputs: { "fail-on": "never" } }, /fail-on must be/],
];
for (const [title, state, run, error] of FAILURES)
  test(`fails before it runs bulrushctl for ${title}`, async (t) => {
    const { outcome, log } = await runAction(Object.assign(await startGitHub(t), state), {}, run);
    assert.equal(outcome[1], 1);
    assert.match(log, new RegExp(`^::error::.*${error.source}`, "m"));
    assert.doesNotMatch(log, /stop-commands/);
  });
