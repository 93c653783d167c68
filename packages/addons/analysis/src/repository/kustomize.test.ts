import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { layersOf } from "./kustomize.ts";
import { Tree } from "./tree.ts";

test("omits an external generator in any case of the field's name, which Kustomize ignores", () => {
  const generator = JSON.stringify({ apiVersion: "example.com/v1", kind: "Secrets" });
  for (const field of ["generators", "Generators"]) {
    const tree = Tree.of(tempDirectory(), 0, {}, new Map());
    const file = join(tree.root, "kustomization.yaml");
    writeFileSync(file, JSON.stringify({ [field]: [generator] }));
    const [layer] = layersOf(tree, file);
    assert.deepEqual(layer?.fields, { [field]: [] });
    assert.equal(layer.omitted.length, 1);
  }
});
