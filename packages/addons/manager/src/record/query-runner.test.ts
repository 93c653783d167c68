import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { flow, pod, startTestManager } from "../testing/index.ts";
import { DENY } from "../testing/record-test.ts";

const CLUSTER = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Pod, metadata: {name: web-1, namespace: shop, labels: {app: web}},
  spec: {nodeName: a, containers: [{name: c}]}, status: {podIP: 10.0.1.2}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web, namespace: shop},
  spec: {podSelector: {}, policyTypes: [Egress], egress: [{ports: [{port: 6443}]}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{name: https, port: 6443}],
  metadata: {name: kubernetes, namespace: default, labels: {kubernetes.io/service-name: kubernetes}},
  endpoints: [{addresses: [192.0.2.1]}]}
`;

test("an answer has today's verdict for each denial, and names the API server", { timeout: 120_000 }, async (t) => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "cluster.yaml"), CLUSTER);
  const { record, state } = startTestManager(t, { datastore: { type: "file", directory } });
  await waitFor("the manager is in sync", () => state.status === "in-sync");
  const atMs = Date.now() - 40_000;
  const denied = { decision: DENY, answered: 0, firstMs: atMs, lastMs: atMs };
  const flows = [22, 6443].map((port) =>
    flow(pod("shop/web-1", "10.0.1.2").own, { address: "192.0.2.1" }, 0, { ...denied, port }),
  );
  const sender = { node: "a", stream: "", sequence: 1, isAuthenticated: true, trustedResolvers: [] };
  await record.store({
    ...sender,
    sentMs: atMs,
    fromMs: atMs,
    toMs: atMs,
    completeMs: atMs,
    flows,
    repeats: [],
    gaps: [],
  });
  const answer = await record.query({}, { signal: t.signal });
  const rows = answer.flows.map(({ port, destination, denial }) => [
    port,
    destination.isApiServer,
    denial?.policyVerdict,
    denial?.state,
  ]);
  assert.deepEqual(
    new Set(rows),
    new Set([
      [22, undefined, "deny", "ongoing"],
      [6443, true, "allow", "fixed"],
    ]),
  );
});
