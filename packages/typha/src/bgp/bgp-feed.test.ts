import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { NodeResource, Update } from "@bulrush/model";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { startTestTypha } from "../testing/index.ts";
import { BgpFeed } from "./bgp-feed.ts";

test("the stream is in sync only after the felix syncer's Nodes have been delivered", async () => {
  const calls: string[] = [];
  const delivery = Promise.withResolvers<void>();
  const feed = new BgpFeed({
    onStatusUpdated: (status) => void calls.push(status),
    onUpdates: (updates) => delivery.promise.then(() => void calls.push(...updates.map(({ path }) => path))),
  });
  const felix = feed.wrap({ onStatusUpdated() {}, onUpdates() {} });
  const key = { type: "Resource", kind: "Node", namespace: "", name: "a" } as const;
  const node: Update = { key, path: "node", value: {}, revision: "1", type: "new" };
  await felix.onUpdates([node]);
  await feed.onStatusUpdated("in-sync");
  await felix.onStatusUpdated("in-sync");
  await settle();
  assert.deepEqual(calls, ["resync"]);
  delivery.resolve();
  await settle();
  assert.deepEqual(calls, ["resync", "node", "in-sync"]);
});

const manifests = (ready: boolean): string => `
{apiVersion: v1, kind: Node, metadata: {name: a, labels: {rack: r1}, annotations: {projectcalico.org/ASNumber: "65001"}}, spec: {podCIDR: 10.0.0.0/24}}
---
{apiVersion: v1, kind: Node, metadata: {name: b}, spec: {podCIDR: 10.0.0.0/25}}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPConfiguration
metadata: {name: default, annotations: {bulrush.io/bfd: "true"}}
spec: {serviceClusterIPs: [{cidr: 10.96.0.0/16}]}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {clusterIP: 10.96.0.1, externalTrafficPolicy: Local}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, labels: {kubernetes.io/service-name: web}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.5], nodeName: a, conditions: {ready: ${ready}}}]
`;

test("a client receives annotations, Nodes without conflicting claims, and changes of readiness", async (t) => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "all.yaml"), manifests(true));
  const clock = systemClock({ keepAlive: true });
  const { typha, port } = await startTestTypha({
    openDatastore: () => openDatastore({ type: "file", directory, debounceMs: 1 }, { clock }),
  });
  const values = new Map<string | undefined, unknown>();
  const client = startTestClient(
    { servers: [{ host: "127.0.0.1", port }], hostname: "a", syncer: "bgp" },
    {
      onUpdates(updates) {
        for (const { path, value } of updates) values.set(path.split("/").at(-1), value);
      },
    },
  );
  t.after(() => client.stop().then(() => typha.stop()));
  await waitFor("the stream", () => values.size === 4);
  assert.partialDeepStrictEqual(Object.fromEntries(values), {
    a: {
      metadata: { labels: { rack: "r1" } },
      spec: { bgp: { asNumber: "65001" } },
      status: { podCIDRs: ["10.0.0.0/24"] },
    },
    default: { metadata: { annotations: { "bulrush.io/bfd": "true" } } },
    "10.96.0.1-32": { nodes: ["a"] },
  });
  assert.deepEqual((values.get("b") as NodeResource).status?.podCIDRs, []);
  writeFileSync(join(directory, "all.yaml"), manifests(false));
  await waitFor("the withdrawal", () => values.get("10.96.0.1-32") === undefined);
});
