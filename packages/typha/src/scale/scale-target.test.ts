import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeFetch } from "@bulrush/kube";
import { deploymentTarget } from "./scale-target.ts";

const NODES = ["a", "b", "c"].map((name) => ({ metadata: { name, labels: { name } } }));

function pod(revision: number, spec: object): object {
  const labels = { "pod-template-hash": String(revision) };
  return { metadata: { labels, creationTimestamp: `202${revision}-01-01T00:00:00Z` }, spec };
}

const SERVING = [pod(1, { nodeName: "a" }), pod(1, { nodeName: "b" })];
const CASES = [
  { when: "a rollout's pods fit on no node", pending: pod(2, { nodeSelector: { name: "typo" } }), want: 3 },
  { when: "a rollout's pods wait for an occupied node", pending: pod(2, { nodeSelector: { name: "a" } }), want: 2 },
  { when: "every node is being drained", pending: pod(1, {}), unschedulable: true, want: 2 },
];

for (const { when, pending, unschedulable = false, want } of CASES)
  test(`keeps ${want} of 3 replicas if ${when}`, async (t) => {
    const nodes = NODES.map((node) => ({ ...node, spec: { unschedulable } }));
    const fetch: KubeFetch = async ({ path }) => ({ items: path.includes("/pods") ? [...SERVING, pending] : nodes });
    const target = deploymentTarget(fetch, "kube-system", "calico-typha", t.signal);
    const { capacity } = await target.place({ replicas: 3, resourceVersion: "1", selector: "" }, 3);
    assert.equal(capacity, want);
  });
