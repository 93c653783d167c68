/** Follows the guides that download, verify and unpack a release. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { progress } from "@bulrush/testkit/tools/cache";
import { condaPackage, cosignBinary, jqBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { expectOutput, readStep } from "../../harness/shell-blocks.ts";
import type { Release } from "./build.ts";
import { RELEASE_REGISTRY } from "./registry.ts";

/** Runs the commands as a user with a new home directory under `scratch`. */
export async function checkDownloadGuides(release: Release, publicKey: string, scratch: string): Promise<void> {
  const home = mkdtempSync(join(scratch, "home-"));
  cpSync(publicKey, join(home, "cosign.pub"));
  const tools = [
    dirname(await cosignBinary()),
    dirname(await kubectlBinary()),
    await condaPackage("kubectl-krew", "0.5.0"),
    dirname(await jqBinary()),
  ];
  const env = {
    HOME: home,
    PATH: [`${home}/.local/bin`, `${home}/.krew/bin`, ...tools, "/usr/bin", "/bin"].join(delimiter),
    REGISTRY: RELEASE_REGISTRY,
    RELEASE_URL: pathToFileURL(release.directory).href,
    VERSION: release.version,
  };
  /** Runs a step's blocks in one shell, because they share variables. */
  const runGuide = async (step: string): Promise<string> => {
    progress(`Guide: ${step}`);
    const blocks = readStep(step);
    const shell = execa({ cwd: home, env, extendEnv: false, stdin: "ignore", all: true, timeout: 10 * 60_000 });
    const { all } = await shell`bash --norc -euo pipefail -c ${blocks.map(({ script }) => script).join("\n")}`;
    for (const block of blocks) expectOutput(block, all);
    return all;
  };

  const versions = (await runGuide("download-ctl")).split("\n").filter((line) => line === release.version);
  assert.equal(versions.length, 2, "bulrushctl and kubectl bulrush must both print the version");
  await runGuide("download-manifests");
  const [, digest = assert.fail()] = release.images.agent.split("@");
  await runGuide("select-release");
  const verified = await runGuide("verify-release");
  for (const line of [digest, "Verified OK", `bulrush-manifests_${release.version}.tar.gz: OK`, "\nws ", "gitCommit"])
    assert.ok(verified.includes(line), `Expected "${line}" in:\n${verified}`);
  await runGuide("unpack-manifests");
  assert.ok(readFileSync(join(home, "deploy/manifests/bulrush.yaml"), "utf8").includes(digest));
  await runGuide("unpack-examples");
  assert.ok(existsSync(join(home, "deploy/helm/bulrush/values/k3s.yaml")));
}
