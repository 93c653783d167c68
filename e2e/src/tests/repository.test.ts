/** Checks the files that GitHub and editors read, and that the repository contains no private key. */
import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { condaPackage } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { parse } from "yaml";
import { REPOSITORY } from "../harness/paths.ts";

const read = (path: string): string => readFileSync(join(REPOSITORY, path), "utf8");
const find = (...patterns: string[]): string[] => globSync(patterns, { cwd: REPOSITORY });
const run = execa({ cwd: REPOSITORY });

const WORKFLOWS = find(".github/workflows/*");
const shellcheck = async (): Promise<string> => join(await condaPackage("shellcheck", "0.11.0"), "shellcheck");

/** Runs actionlint on files, or on `input`. It checks each `run` step with shellcheck. */
async function actionlint(files: readonly string[], input = ""): Promise<void> {
  const program = join(await condaPackage("actionlint", "1.7.12"), "actionlint");
  await run({ input })`${program} -shellcheck=${await shellcheck()} -pyflakes= ${files}`;
}

test("the workflows pass actionlint, and their scripts pass shellcheck", async () => {
  assert.ok(WORKFLOWS.length > 0);
  await actionlint(WORKFLOWS);
  await run`${await shellcheck()} .ci/run .ci/as-user ${find(".github/**/*.sh", "scripts/release/*.sh", "deploy/examples/*.sh")}`;
  // actionlint silently skips shellcheck if it cannot start it.
  await assert.rejects(
    actionlint(["-"], read(".github/workflows/ci.yaml").replace("run: .ci/run", "run: ls $A")),
    /SC2086/,
  );
});

test("the guide's workflow passes actionlint and fits the action's inputs", async () => {
  const [, example = ""] = /^ {3}```yaml\n([^]*?)^ {3}```/m.exec(read("docs/how-to/review-pull-request.md")) ?? [];
  const workflow = example.replace(/OWNER\/bulrush(\S+)@vVERSION/, ".$1");
  const stdin = [`-stdin-filename=${WORKFLOWS[0]}`, "-"];
  await actionlint(stdin, workflow);
  await assert.rejects(actionlint(stdin, workflow.replace("path:", "paths:")), /input "paths" is not defined/);
});

test("the workflows pin each action to a commit, and only the publishing jobs may write", () => {
  const writers = WORKFLOWS.flatMap((file) => {
    const { permissions, jobs } = parse(read(file)) as {
      permissions: unknown;
      jobs: Record<string, { permissions?: unknown; steps?: { uses?: string }[] }>;
    };
    assert.deepEqual(permissions, { contents: "read" }, file);
    for (const { uses } of Object.values(jobs).flatMap(({ steps = [] }) => steps))
      if (uses !== undefined) assert.match(uses, /@[0-9a-f]{40}$/, file);
    return Object.keys(jobs).filter((name) => jobs[name]?.permissions !== undefined);
  });
  assert.deepEqual(writers.sort(), ["pages", "release"]);
});

test("the job that signs as the identity that users verify neither installs nor builds", () => {
  const [signer = ""] = /\.github\/workflows\/[^@]+/.exec(read("docs/how-to/kubernetes.md")) ?? [];
  assert.ok(read(".github/actions/connectivity-diff/step.sh").includes(`/${signer}@refs/tags/`));
  const { jobs } = parse(read(signer)) as { jobs: { release: { steps: { uses?: string; run?: string }[] } } };
  const actions = jobs.release.steps.flatMap(({ uses }) => uses?.split("@")[0] ?? []);
  assert.deepEqual(actions, ["actions/checkout", "actions/download-artifact"]);
  const commands = jobs.release.steps.map((step) => step.run).join("\n");
  const scripts = (commands.match(/\S+\.sh\b/g) ?? []).map(read);
  const code = [commands, ...scripts].join("\n").replaceAll(/^ *#.*/gm, "");
  assert.match(code, /cosign sign /);
  assert.doesNotMatch(code, /\b(p?npm|npx|node|go|pip|make|micromamba|apt(-get)?|buildah|docker)\s/);
});

test("the base images are pinned to the digests that Dependabot maintains, and the workflows use the same Go", () => {
  const dockerfile = read("deploy/docker/Dockerfile");
  const maintained = dockerfile.match(/(?<=^FROM (--\S+ )?)\w\S*:\S+/gm) ?? assert.fail("No stage for Dependabot");
  for (const image of maintained) assert.match(image, /@sha256:[0-9a-f]{64}$/);
  assert.deepEqual(dockerfile.match(/(?<=^ARG \w+_IMAGE=)\w\S+/gm), maintained);
  const text = [dockerfile, ...WORKFLOWS.map(read)].join("\n");
  assert.equal(new Set(text.match(/(?<=golang:|go-version: ")\d+\.\d+/g)).size, 1);
});

test("release notes are the version's section of the changelog, with absolute links", async () => {
  const cwd = tempDirectory();
  const env = { GITHUB_SERVER_URL: "https://git.example.com", GITHUB_REPOSITORY: "a/b" };
  const notes = async (tag: string, version: string): Promise<string> => {
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ version }));
    return (await run({ cwd, env })`${REPOSITORY}/.github/release-notes.sh ${tag}`).stdout;
  };
  writeFileSync(
    join(cwd, "CHANGELOG.md"),
    "## Unreleased\nNo\n## 1.2.0 - 2027-01-02\n### Added\n[A](docs/a.md#b), [C](https://c.example)\n## 1.2.0-rc.1 - 2027-01-01\nNo\n",
  );
  assert.equal(
    await notes("v1.2.0", "1.2.0"),
    "### Added\n[A](https://git.example.com/a/b/blob/v1.2.0/docs/a.md#b), [C](https://c.example)",
  );
  await assert.rejects(notes("v1.2.0", "1.1.0"), /package.json has version 1.1.0/);
  await assert.rejects(notes("v1.3.0", "1.3.0"), /CHANGELOG.md has no section/);
});

test(".editorconfig agrees with Biome", () => {
  const { formatter } = JSON.parse(read("biome.json")) as { formatter: Record<string, string | number> };
  const settings = { indent_style: "indentStyle", indent_size: "indentWidth", max_line_length: "lineWidth" };
  for (const [setting, option] of Object.entries(settings))
    assert.equal(new RegExp(`^${setting} = (.*)`, "m").exec(read(".editorconfig"))?.[1], String(formatter[option]));
});

function isDerKey(key: Buffer): boolean {
  const SEQUENCE = 0x30;
  if (key[0] !== SEQUENCE) return false;
  return (["pkcs8", "sec1", "pkcs1"] as const).some((type) => {
    try {
      return createPrivateKey({ key, format: "der", type }).type === "private";
    } catch {
      return false;
    }
  });
}

/** Finds a private key in PEM or DER form, also in a string literal or in base64. A PEM header alone is not a key. */
function hasPrivateKey(bytes: Buffer): boolean {
  const text = bytes.toString("latin1").replaceAll(/(?:\n|\\n)\s*/g, "");
  if (isDerKey(bytes) || /PRIVATE KEY-----[\w+/]{60}/.test(text)) return true;
  return (text.match(/(?<![\w+/])[\w+/]{60,}/g) ?? []).some((encoded) => hasPrivateKey(Buffer.from(encoded, "base64")));
}

const skipWithoutGit = !existsSync(join(REPOSITORY, ".git")) && "not a Git checkout";

test("no private key is committed", { skip: skipWithoutGit }, async () => {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const pem = Buffer.from(privateKey.export({ format: "pem", type: "sec1" }));
  const der = privateKey.export({ format: "der", type: "pkcs8" });
  const encoded = [pem, der].map((key) => `tls.key: ${key.toString("base64")}\nkind: Secret`);
  for (const form of [pem, der, JSON.stringify(pem.toString()), ...encoded])
    assert.ok(hasPrivateKey(Buffer.from(form)), form.toString());
  assert.ok(!hasPrivateKey(Buffer.from(publicKey.export({ format: "pem", type: "spki" }))));

  const files = (await run`git ls-files -z`).stdout.split("\0").slice(0, -1);
  assert.ok(files.includes("package.json"));
  const found = files
    .map((file) => join(REPOSITORY, file))
    .filter((file) => existsSync(file) && hasPrivateKey(readFileSync(file)));
  assert.deepEqual(found, [], "Generate keys at test time, with CertificateAuthority from @bulrush/testkit");
});

test("only base/tls builds a TLS context", async () => {
  const pattern = "createSecureContext|setSecureContext|createSsl";
  const sources = ["packages/*.ts", "proto/*.ts", ":!*.test.ts", ":!*/testing/*", ":!*/bench/*"];
  const { stdout } = await run`git grep --untracked -lE ${pattern} -- ${sources}`;
  assert.equal(stdout, "packages/lib/base/src/tls.ts");
});
