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

/** Returns a deployer that builds the directory `prod` with the given components. */
const DEPLOYERS = {
  Flux: (components: readonly string[]) => ({
    apiVersion: "kustomize.toolkit.fluxcd.io/v1",
    kind: "Kustomization",
    spec: { path: "prod", sourceRef: { kind: "GitRepository", name: "flux-system" }, components },
  }),
  "Argo CD": (components: readonly string[]) => ({
    apiVersion: "argoproj.io/v1alpha1",
    kind: "Application",
    spec: { source: { repoURL: "https://example.com/r", path: "prod", kustomize: { components } } },
  }),
};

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

for (const [name, deployer] of Object.entries(DEPLOYERS))
  test(`no build starts that could read a file outside the repository, with ${name}`, async () => {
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
    const reasonFor = async (fields: object, components: readonly string[] = []): Promise<unknown> => {
      write("repo/prod/kustomization.yaml", fields);
      write("repo/deployer.yaml", { metadata: { name: "d" }, ...deployer(components) });
      const { skipped } = await readRepository([join(parent, "repo/deployer.yaml")], { env: { PATH: "/nonexistent" } });
      return skipped[0]?.reason;
    };
    for (const reference of REFERENCES) {
      for (const path of ["own.env", "inner.env"])
        assert.equal(await reasonFor(reference(path)), "unbuilt", JSON.stringify(reference(path)));
      for (const path of ["../../repo2/secret.env", join(parent, "repo2/secret.env"), "outer.env"])
        assert.equal(await reasonFor(reference(path)), "external", JSON.stringify(reference(path)));
    }
    for (const [path, expected] of [
      ["../inside", "unbuilt"],
      ["../leaky", "external"],
      ["../../repo2", "external"],
    ] as const)
      assert.deepEqual(
        [await reasonFor({ resources: [path] }), await reasonFor({}, [path])],
        [expected, expected],
        path,
      );
  });
