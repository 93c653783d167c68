/** Checks the plain manifests, which are generated from the chart, for keys that the manager shares with Typha. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { DEPLOY } from "../packages/lib/testkit/src/tools/paths.ts";
import { parseObjects, secretsOf } from "../e2e/src/tests/deploy/chart.ts";

test("the manager mounts none of Typha's Secrets", () => {
  const objects = parseObjects(readFileSync(join(DEPLOY, "manifests/bulrush.yaml"), "utf8"));
  const typha = secretsOf(objects, "calico-typha");
  assert.deepEqual(typha, new Set(["typha-certs", "typha-webhook-certs", "typha-webhook-token"]));
  assert.deepEqual(secretsOf(objects, "bulrush-manager").intersection(typha), new Set());
});
