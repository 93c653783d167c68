/** Reads repositories whose author tries to hide a policy, or to have a build read the files of the CI machine. */
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { readRepository } from "@bulrush/analysis/repository";
import { loadAppliedManifests } from "@bulrush/datastore/manifests";
import { tempDirectory } from "@bulrush/testkit";
import { FOUND_BY_KUBECTL, writeKubectlDirectory } from "../testing/kubectl-directory.ts";

test("a directory yields the objects that kubectl finds in it, and the last definition of each", async () => {
  const directory = writeKubectlDirectory();
  mkdirSync(join(directory, ".github"));
  writeFileSync(join(directory, ".github/ci.yml"), "on: push\njobs: {a: {run: 'echo apiVersion'}}");
  for (const { resources, problems } of [await readRepository([directory]), await loadAppliedManifests(directory)]) {
    const read = resources.map(({ resource: { metadata } }) => [metadata.name, metadata.labels?.["from"]]);
    assert.deepEqual(Object.fromEntries(read), FOUND_BY_KUBECTL);
    assert.deepEqual(new Set(problems.map(({ code }) => code)), new Set(["duplicate-definition"]));
  }
});

const generator = (path: string): object => ({ name: "c", files: [`key=${path}`] });
const plugin = (path: string): string =>
  JSON.stringify({ apiVersion: "builtin", kind: "ConfigMapGenerator", ...generator(path) });

/** The ways in which a kustomization names a file. */
const REFERENCES: readonly ((path: string) => object)[] = [
  ...["resources", "Resources", "bases", "crds", "configurations", "patchesStrategicMerge"].map(
    (field) => (path: string) => ({ [field]: [path] }),
  ),
  ...["patches", "patchesJson6902", "replacements"].map((field) => (path: string) => ({ [field]: [{ path }] })),
  (path) => ({ openapi: { path } }),
  (path) => ({ configMapGenerator: [generator(path)] }),
  (path) => ({ secretGenerator: [{ name: "s", envs: [path] }] }),
  ...["generators", "transformers", "validators"].map((field) => (path: string) => ({ [field]: [plugin(path)] })),
];

test("no build starts that could read a file outside the repository", async () => {
  const parent = tempDirectory();
  const write = (path: string, value: object): void => {
    mkdirSync(dirname(join(parent, path)), { recursive: true });
    writeFileSync(join(parent, path), JSON.stringify(value));
  };
  // The name of the other directory starts with that of the repository.
  for (const path of [
    "repo/.git/HEAD",
    "repo/prod/own.env",
    "repo/base/own.env",
    "repo2/secret.env",
    "repo2/kustomization.yaml",
  ])
    write(path, {});
  write("repo/inside/kustomization.yaml", { resources: ["../base/own.env"] });
  write("repo/leaky/kustomization.yaml", { resources: ["../../repo2/secret.env"] });
  symlinkSync("../base/own.env", join(parent, "repo/prod/inner.env"));
  symlinkSync("../../repo2/secret.env", join(parent, "repo/prod/outer.env"));
  /** Kustomize is not on the PATH, so a build that was attempted is reported as unbuilt. */
  const reasonFor = async (fields: object): Promise<unknown> => {
    write("repo/prod/kustomization.yaml", fields);
    const { skipped } = await readRepository([join(parent, "repo/prod")], { env: { PATH: "/nonexistent" } });
    return skipped[0]?.reason;
  };
  for (const reference of REFERENCES) {
    for (const path of ["own.env", "inner.env"])
      assert.equal(await reasonFor(reference(path)), "unbuilt", JSON.stringify(reference(path)));
    for (const path of ["../../repo2/secret.env", join(parent, "repo2/secret.env"), "outer.env", "../.git/HEAD"])
      assert.equal(await reasonFor(reference(path)), "failed", JSON.stringify(reference(path)));
  }
  for (const [path, expected] of [
    ["../inside", "unbuilt"],
    ["../leaky", "failed"],
    ["../../repo2", "failed"],
  ] as const)
    assert.equal(await reasonFor({ resources: [path] }), expected, path);
  write("repo/chart/Chart.yaml", { name: "c" });
  const chartReason = async (): Promise<unknown> =>
    (await readRepository([join(parent, "repo/chart")], { env: { PATH: "/nonexistent" } })).skipped[0]?.reason;
  assert.equal(await chartReason(), "chart");
  write("repo/chart/Chart.yaml", { name: "c", dependencies: [{ name: "d", repository: "file://../../repo2" }] });
  assert.equal(await chartReason(), "failed");
  write("repo/chart/Chart.yaml", { name: "c" });
  symlinkSync("../../repo2/secret.env", join(parent, "repo/chart/secret"));
  assert.equal(await chartReason(), "failed");
});
