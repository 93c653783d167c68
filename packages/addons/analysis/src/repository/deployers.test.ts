import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { readRepository } from "./read.ts";

test("a Flux Kustomization is noted as skipped only if it has patches or its directory was not read", async () => {
  const root = tempDirectory();
  mkdirSync(join(root, "apps"));
  writeFileSync(join(root, "apps/shop.yaml"), "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");
  const specs = {
    followed: { path: "./apps" },
    missing: { path: "./app" },
    patched: { path: "./apps", patches: [{}] },
  };
  for (const [name, fields] of Object.entries(specs)) {
    const spec = { ...fields, sourceRef: { kind: "GitRepository", name: "own" } };
    const object = { apiVersion: "kustomize.toolkit.fluxcd.io/v1", kind: "Kustomization", metadata: { name }, spec };
    writeFileSync(join(root, `${name}.yaml`), JSON.stringify(object));
  }
  const { notes } = await readRepository([root]);
  assert.deepEqual(notes.join().match(/(?<=Kustomization )\w+/g), ["missing", "patched"]);
});
