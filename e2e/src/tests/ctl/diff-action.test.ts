/**
 * Runs the step of .github/actions/connectivity-diff as a runner does, with real Git repositories and bulrushctl. A
 * loopback server stands in for GitHub's releases and https://docs.github.com/en/rest/issues/comments.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import { before, test, type TestContext } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { parse } from "yaml";
import { REPOSITORY } from "../../harness/paths.ts";

const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

const ACTION = join(REPOSITORY, ".github/actions/connectivity-diff");
const { version: VERSION } = JSON.parse(read(REPOSITORY, "package.json")) as { version: string };
const ARCHIVE = `bulrushctl_${VERSION}_linux_amd64.tar.gz`;
const TOKEN = "secret-token";
const BOT = { login: "github-actions[bot]" };
const MAX_COMMENT_LENGTH = 65_536;

/** File contents by path. `undefined` deletes the file. */
type Files = Readonly<Record<string, string | undefined>>;

const MAIN: Files = { "manifests/main.yaml": read(REPOSITORY, "deploy/examples/review/main.yaml") };
const OPENS_DATABASE: Files = { "manifests/new.yaml": read(REPOSITORY, "deploy/examples/review/pull-request.yaml") };
const HELM_RELEASE: Files = {
  "manifests/chart.yaml": "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}, spec: {}}",
};

function writeFiles(directory: string, files: Files): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    if (text === undefined) rmSync(path);
    else writeFileSync(path, text, { mode: 0o755 });
  }
}

let archive = Buffer.alloc(0);
before(async () => {
  const cwd = tempDirectory();
  const program = join(REPOSITORY, "node_modules/.bin/bulrushctl");
  writeFiles(cwd, { "bin/bulrushctl": `#!/bin/sh\nenv | grep ${TOKEN} >&2\nexec '${program}' "$@"\n` });
  await execa({ cwd })`tar -czf ${ARCHIVE} bin`;
  archive = readFileSync(join(cwd, ARCHIVE));
});

/** Serves a release of example/bulrush, and the comments of pull request 7 of shop/config. */
async function startGitHub(t: TestContext) {
  const github = {
    url: "",
    comments: [] as { id: number; user: { login: string }; body: string }[],
    canWrite: true,
    checksum: createHash("sha256").update(archive).digest("hex"),
  };
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", github.url);
    const route = `${request.method} ${pathname}`;
    const reply = (status: number, body: unknown = {}) => response.writeHead(status).end(JSON.stringify(body));
    const release = `GET /example/bulrush/releases/download/v${VERSION}`;
    if (route === `${release}/SHA256SUMS`) return response.end(`${github.checksum}  ${ARCHIVE}\n`);
    if (route === `${release}/${ARCHIVE}`) return response.writeHead(302, { location: "/storage" }).end();
    if (route === "GET /storage") return response.end(archive);
    if (request.headers.authorization !== `Bearer ${TOKEN}`) return reply(404);
    const issues = "/api/repos/shop/config/issues";
    if (route === `GET ${issues}/7/comments`) {
      const [size, page] = [Number(searchParams.get("per_page") ?? 30), Number(searchParams.get("page") ?? 1)];
      return reply(200, github.comments.slice((page - 1) * size, page * size));
    }
    if (!github.canWrite) return reply(403);
    const { body } = (await json(request)) as { body: string };
    if (body.length > MAX_COMMENT_LENGTH) return reply(422);
    if (route === `POST ${issues}/7/comments`)
      return reply(201, github.comments.push({ id: 5_000_000_000 + github.comments.length, user: BOT, body }));
    const comment = github.comments.find(({ id }) => route === `PATCH ${issues}/comments/${id}`);
    return comment === undefined ? reply(404) : reply(200, Object.assign(comment, { body }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  github.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return github;
}

interface Run {
  readonly base?: Files;
  /** Shell commands that change the pull request's index further. */
  readonly stage?: string;
  readonly inputs?: Readonly<Record<string, string>>;
  readonly fetchDepth?: number;
  readonly eventName?: string;
  readonly headRepository?: string;
}

/** Merges `change` as GitHub does for a pull request, checks out the merge commit, and runs the action. */
async function runAction({ url }: { readonly url: string }, change: Files, run: Run = {}) {
  const temp = tempDirectory();
  const [origin, workspace] = [join(temp, "origin"), join(temp, "workspace")];
  const machine = { PATH: process.env["PATH"], NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"], HOME: temp };
  const shell = (cwd: string, script: string, env = {}) =>
    execa({ cwd, env: { ...machine, ...env }, extendEnv: false, all: true, stdin: "ignore" })`bash -ec ${script}`;
  writeFiles(temp, { ".gitconfig": "[user]\nname = A\nemail = a@example.com\n", output: "", summary: "" });
  writeFiles(origin, run.base ?? MAIN);
  await shell(origin, "git init -qb main; git add -A; git commit -qm base; git switch -qc change");
  writeFiles(origin, change);
  const { stdout: sha } = await shell(
    origin,
    `git add -A; ${run.stage ?? ":"}; git commit -qm change --allow-empty; git rev-parse HEAD
    git switch -q main; git merge -q --no-ff -m merge change
    git clone -q --depth=${run.fetchDepth ?? 2} file://${origin} ${workspace}`,
  );
  const head = { sha, repo: { full_name: run.headRepository ?? "shop/config" } };
  writeFiles(temp, { event: JSON.stringify({ pull_request: { number: 7, head } }) });

  const { inputs, runs } = parse(read(ACTION, "action.yml")) as {
    inputs: Record<string, { default: string }>;
    runs: { steps: [{ run: string; env: Record<string, string> }] };
  };
  const given: Record<string, string> = { path: "manifests", ...run.inputs };
  const context = new Map([
    ["github.token", TOKEN],
    ["github.action_repository", "example/bulrush"],
    ...Object.entries(inputs).map(([name, input]) => [`inputs.${name}`, given[name] ?? input.default] as const),
  ]);
  const expand = (text: string): string =>
    text.replaceAll(/\$\{\{ (\S+) \}\}/g, (_, name: string) => context.get(name) ?? assert.fail(name));
  const [step] = runs.steps;
  const { exitCode, all: log } = await shell(workspace, expand(step.run), {
    ...Object.fromEntries(Object.entries(step.env).map(([name, value]) => [name, expand(value)])),
    GITHUB_ACTION_PATH: ACTION,
    GITHUB_API_URL: `${url}/api`,
    GITHUB_EVENT_NAME: run.eventName ?? "pull_request",
    GITHUB_EVENT_PATH: join(temp, "event"),
    GITHUB_OUTPUT: join(temp, "output"),
    GITHUB_REPOSITORY: "shop/config",
    GITHUB_RUN_ID: "1",
    GITHUB_SERVER_URL: url,
    GITHUB_STEP_SUMMARY: join(temp, "summary"),
    RUNNER_ARCH: "X64",
    RUNNER_OS: "Linux",
    RUNNER_TEMP: temp,
  }).catch((error: { exitCode: number; all: string }) => error);
  assert.ok(!log.includes(TOKEN), "bulrushctl inherited the token, or the log has it");
  const result = /^result=(.*)$/m.exec(read(temp, "output"))?.[1];
  return { outcome: [result, exitCode], log, summary: read(temp, "summary"), workspace };
}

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

test("reports an incomplete comparison, whether or not it also found a change", async (t) => {
  const github = await startGitHub(t);
  const alone = await runAction(github, HELM_RELEASE, { inputs: { "fail-on": "error" } });
  assert.deepEqual(alone.outcome, ["incomplete", 0], alone.log);
  const both = await runAction(github, { ...HELM_RELEASE, ...OPENS_DATABASE });
  assert.deepEqual(both.outcome, ["incomplete", 1], both.log);
  assert.match(github.comments[0]?.body ?? "", /[1-9] opened[^]*incomplete/);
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

const SUBMODULE = `git update-index --add --cacheinfo 160000,${"1".repeat(40)},manifests/vendor`;
const FAILURES: readonly [title: string, state: object, run: Run, error: RegExp][] = [
  ["an archive with another checksum", { checksum: "0".repeat(64) }, {}, /checksum of bulrushctl_/],
  ["a release that does not exist", {}, { inputs: { version: "v9.9.9" } }, /download .*\/v9\.9\.9\/SHA256SUMS/],
  ["a path that does not exist", {}, { inputs: { path: "manifest" } }, /path manifest exists neither/],
  ["a changed submodule", {}, { stage: SUBMODULE }, /submodule/],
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
