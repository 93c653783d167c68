/**
 * Runs the steps of .github/actions/connectivity-diff as a runner does, with real Git repositories and bulrushctl. A
 * loopback server stands in for GitHub's releases and https://docs.github.com/en/rest/issues/comments.
 */
import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { cosignBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { parse } from "yaml";
import { REPOSITORY } from "./paths.ts";

export const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

const ACTION = join(REPOSITORY, ".github/actions/connectivity-diff");
const { version: VERSION } = JSON.parse(read(REPOSITORY, "package.json")) as { version: string };
const ARCHIVE = `bulrushctl_${VERSION}_linux_amd64.tar.gz`;
/** The job's token. It differs between test files, which can run at the same time. */
export const TOKEN: string = `secret-${randomUUID()}`;
const BOT = { login: "github-actions[bot]" };
const MAX_COMMENT_LENGTH = 65_536;

/** File contents by path. `undefined` deletes the file. */
export type Files = Readonly<Record<string, string | undefined>>;

export const MAIN: Files = { "manifests/main.yaml": read(REPOSITORY, "deploy/examples/review/main.yaml") };

function writeFiles(directory: string, files: Files): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    if (text === undefined) rmSync(path);
    else writeFileSync(path, text, { mode: 0o755 });
  }
}

interface Release {
  archive: Buffer;
  checksums: string;
  /** The Sigstore bundle for `checksums`. */
  signature: string | undefined;
  publicKey: string;
}

/** Returns a release whose bulrushctl runs this checkout, signed with a new key. Its archive also has `extra`. */
export async function packRelease(extra: Files = {}): Promise<Release> {
  const cwd = tempDirectory();
  const program = join(REPOSITORY, "node_modules/.bin/bulrushctl");
  const cache = process.env["NODE_COMPILE_CACHE"] ?? "";
  writeFiles(cwd, { ...extra, "bin/bulrushctl": `#!/bin/sh\nNODE_COMPILE_CACHE='${cache}' exec '${program}' "$@"\n` });
  const run = execa({ cwd, env: { COSIGN_PASSWORD: "" }, stdin: "ignore" });
  await run`tar -czf ${ARCHIVE} bin`;
  const archive = readFileSync(join(cwd, ARCHIVE));
  const checksums = `${createHash("sha256").update(archive).digest("hex")}  ${ARCHIVE}\n`;
  writeFiles(cwd, { checksums });
  const cosign = await cosignBinary();
  await run`${cosign} generate-key-pair`;
  await run`${cosign} sign-blob --yes --key=cosign.key --use-signing-config=false --tlog-upload=false --bundle=bundle checksums`;
  return { archive, checksums, signature: read(cwd, "bundle"), publicKey: read(cwd, "cosign.pub") };
}

/** The release that every test of a file starts with. */
let genuine: Promise<Release> | undefined;

interface GitHub extends Release {
  url: string;
  readonly comments: { id: number; user: { login: string }; body: string }[];
  canWrite: boolean;
}

/** Serves a release of example/bulrush, and the comments of pull request 7 of shop/config. */
export async function startGitHub(t: TestContext): Promise<GitHub> {
  genuine ??= packRelease();
  const github: GitHub = { ...(await genuine), url: "", comments: [], canWrite: true };
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", github.url);
    const route = `${request.method} ${pathname}`;
    const reply = (status: number, body: unknown = {}) => response.writeHead(status).end(JSON.stringify(body));
    const release = `GET /example/bulrush/releases/download/v${VERSION}`;
    if (route === `${release}/SHA256SUMS`) return response.end(github.checksums);
    if (route === `${release}/SHA256SUMS.sigstore.json` && github.signature !== undefined)
      return response.end(github.signature);
    if (route === `${release}/${ARCHIVE}`) return response.writeHead(302, { location: "/storage" }).end();
    if (route === "GET /storage") return response.end(github.archive);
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

export interface Run {
  readonly base?: Files;
  /** Shell commands that change the pull request's index further. */
  readonly stage?: string;
  readonly inputs?: Readonly<Record<string, string>>;
  readonly fetchDepth?: number;
  readonly eventName?: string;
  readonly headRepository?: string;
  /** Directories before the rest of PATH. `WORKSPACE` stands for the checkout. */
  readonly path?: readonly string[];
  /** Leaves the token in the checkout, as actions/checkout does by default. */
  readonly persistCredentials?: boolean;
}

interface Finished {
  /** The output `result`, and 1 if a step failed or else 0. */
  readonly outcome: [result: string | undefined, exitCode: number];
  readonly log: string;
  readonly summary: string;
  readonly workspace: string;
}

/** Merges `change` as GitHub does for a pull request, checks out the merge commit, and runs the action. */
export async function runAction({ url, publicKey }: GitHub, change: Files, run: Run = {}): Promise<Finished> {
  const temp = tempDirectory();
  const [origin, workspace] = [join(temp, "origin"), join(temp, "workspace")];
  const machine = { PATH: process.env["PATH"], HOME: temp };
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
  if (run.persistCredentials === true)
    await shell(workspace, `git config http.${url}/.extraheader "AUTHORIZATION: ${TOKEN}"`);
  const head = { sha, repo: { full_name: run.headRepository ?? "shop/config" } };
  writeFiles(temp, { event: JSON.stringify({ pull_request: { number: 7, head } }) });

  const { inputs, outputs, runs } = parse(read(ACTION, "action.yml")) as {
    inputs: Record<string, { default: string }>;
    outputs: { result: { value: string } };
    runs: { steps: { id: string; if?: string; run: string; env: Record<string, string> }[] };
  };
  const given: Record<string, string> = { path: "manifests", "public-key": publicKey, ...run.inputs };
  const context = new Map<string, string>([
    ["github.token", TOKEN],
    ["github.action_repository", "example/bulrush"],
    ...Object.entries(inputs).map(([name, input]) => [`inputs.${name}`, given[name] ?? input.default] as const),
  ]);
  const expand = (text: string, unset?: string): string =>
    text.replaceAll(/\$\{\{ (\S+) \}\}/g, (_, name: string) => context.get(name) ?? unset ?? assert.fail(name));
  const job = {
    PATH: [...(run.path ?? []), dirname(await cosignBinary()), machine.PATH]
      .join(delimiter)
      .replaceAll("WORKSPACE", workspace),
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: TOKEN,
    GITHUB_ACTION_PATH: ACTION,
    GITHUB_API_URL: `${url}/api`,
    GITHUB_EVENT_NAME: run.eventName ?? "pull_request",
    GITHUB_EVENT_PATH: join(temp, "event"),
    GITHUB_OUTPUT: join(temp, "output"),
    GITHUB_REPOSITORY: "shop/config",
    GITHUB_RUN_ID: "1",
    GITHUB_SERVER_URL: url,
    GITHUB_STEP_SUMMARY: join(temp, "summary"),
    GITHUB_WORKSPACE: workspace,
    RUNNER_ARCH: "X64",
    RUNNER_OS: "Linux",
    RUNNER_TEMP: temp,
  };
  let [log, failed] = ["", false];
  for (const step of runs.steps) {
    const [, needed = ""] = /^\$\{\{ !cancelled\(\) && (\S+) \}\}$/.exec(step.if ?? "") ?? [];
    if (step.if === undefined ? failed : !context.has(needed)) continue;
    writeFiles(temp, { output: "" });
    const env = Object.fromEntries(Object.entries(step.env).map(([name, value]) => [name, expand(value)]));
    const ended = await shell(workspace, expand(step.run), { ...job, ...env }).catch(
      (error: { exitCode: number; all: string }) => error,
    );
    log += `${ended.all}\n`;
    failed ||= ended.exitCode !== 0;
    for (const [, name, value = ""] of read(temp, "output").matchAll(/^(\w+)=(.*)$/gm))
      context.set(`steps.${step.id}.outputs.${name}`, value);
  }
  const summary = read(temp, "summary");
  assert.ok(!(log + summary).includes(TOKEN), "The log or the report has the token");
  return { outcome: [expand(outputs.result.value, "") || undefined, Number(failed)], log, summary, workspace };
}
