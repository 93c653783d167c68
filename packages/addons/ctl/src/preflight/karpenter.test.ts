import assert from "node:assert/strict";
import { test } from "node:test";
import { judgeKarpenter } from "./karpenter.ts";

const pool = (name: string, ...keys: string[]) => ({
  metadata: { name },
  spec: { template: { spec: { startupTaints: keys.map((key) => ({ key, effect: "NoSchedule" })) } } },
});
const karpenter = (version: string) => [
  { metadata: { labels: { "app.kubernetes.io/name": "karpenter", "app.kubernetes.io/version": version } } },
];
const LISTING = pool("listing", "readiness.k8s.io/bulrush");
const POOLS = [LISTING, pool("spot", "other"), pool("default")];

test("names the NodePools that need startupTaints, unless Karpenter is known to be 1.13 or later", () => {
  for (const deployments of [karpenter("1.12.3"), karpenter("1.2.0"), karpenter("v0.37.0"), []]) {
    const { status, message } = judgeKarpenter(POOLS, deployments);
    assert.equal(status, "warn");
    assert.match(message, /: spot, default$/);
    assert.equal(judgeKarpenter([LISTING], deployments).status, "pass");
  }
  for (const version of ["1.13.0", "v1.100.1", "2.0.0"])
    assert.equal(judgeKarpenter(POOLS, karpenter(version)).status, "pass");
});
