import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { Update } from "@bulrush/model";
import type { FleetView } from "@bulrush/proto/admin";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { startTestTypha } from "@bulrush/typha/testing";
import { startTestManager } from "./testing/index.ts";

const CREATED = "2030-01-01T00:00:00Z";
const SLICE = {
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: { name: "web-1", namespace: "default", labels: { "kubernetes.io/service-name": "web" } },
  addressType: "IPv4",
  endpoints: [{ addresses: ["10.0.0.1"] }],
};

function pod(metadata: object = {}, phase = "Running"): object {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "web", namespace: "default", creationTimestamp: CREATED, ...metadata },
    spec: { nodeName: "n1", containers: [{ name: "web", image: "web" }] },
    status: { phase, podIP: "10.0.0.1", podIPs: [{ ip: "10.0.0.1" }] },
  };
}

async function start(t: TestContext, env: Record<string, string> = {}) {
  const [directory, scratch] = [tempDirectory(), join(tempDirectory(), "next")];
  const write = (name: string, object: object): void => {
    writeFileSync(scratch, JSON.stringify(object));
    renameSync(scratch, join(directory, `${name}.json`));
  };
  write("slice", SLICE);
  write("pod", pod());
  const datastore = { type: "file", directory, debounceMs: 1, rescanIntervalMs: 50 } as const;
  const open = () => openDatastore(datastore, { clock: systemClock({ keepAlive: true }) });
  const { typha, port } = await startTestTypha({ openDatastore: open }, env);
  t.after(() => typha.stop());
  return { write, datastore, typha, port, env: { MANAGER_TYPHAADDR: `127.0.0.1:${port}` } };
}

test("the manager learns a pod's lifetime and all EndpointSlices from either source, and an agent learns neither", async (t) => {
  const { write, datastore, port, env } = await start(t);
  const histories = [startTestManager(t, {}, env), startTestManager(t, { datastore })].map(({ state }) => {
    const updates: Update[] = [];
    state.subscribe({ onUpdates: (batch) => void updates.push(...batch), onStatusUpdated() {} });
    return updates;
  });
  const scope = { allPeers: false, namespaces: [] };
  const seenByAgent: Update[] = [];
  const onUpdates = (batch: readonly Update[]): void => void seenByAgent.push(...batch);
  const agent = startTestClient({ servers: [{ host: "127.0.0.1", port }], hostname: "n1", scope }, { onUpdates });
  t.after(() => agent.stop());
  const pods = (updates: readonly Update[]) => updates.filter(({ key }) => key.type === "WorkloadEndpoint");
  const expect = (fields: Partial<Update>) =>
    waitFor(JSON.stringify(fields), () =>
      histories.forEach((each) => assert.partialDeepStrictEqual(pods(each).at(-1), fields)),
    );

  await expect({ createdAtMs: Date.parse(CREATED) });
  await waitFor("the agent has the pod", () => agent.state().status === "in-sync");
  const received = agent.state().counts.receivedKVs;
  write("pod", pod({ deletionTimestamp: CREATED }));
  await expect({ createdAtMs: Date.parse(CREATED), isTerminating: true });
  assert.equal(agent.state().counts.receivedKVs, received);
  write("pod", pod({}, "Succeeded"));
  await expect({ value: undefined, finalAddresses: ["10.0.0.1"] });

  await waitFor("the agent has lost the pod", () => pods(seenByAgent).length === 2);
  assert.doesNotMatch(JSON.stringify(seenByAgent), /createdAtMs|isTerminating|finalAddresses|endpointslices/);
  for (const updates of histories) assert.ok(updates.some(({ path }) => path.includes("endpointslices")));
});

test("a full Typha serves the manager, and counts it neither as an agent nor against its limit", async (t) => {
  const { typha, port, env } = await start(t, { TYPHA_MAXCONNECTIONSUPPERLIMIT: "1" });
  const agent = startTestClient({ servers: [{ host: "127.0.0.1", port }], hostname: "n1", info: "bulrush-agent" });
  t.after(() => agent.stop());
  await waitFor("the agent is in sync", () => agent.state().status === "in-sync");
  const manager = startTestManager(t, {}, env);
  await waitFor("the manager is in sync", () => manager.state.status === "in-sync");
  const url = `http://127.0.0.1:${(await manager.apiListening)?.port}/api/v1/fleet`;
  const { agents, typhas } = (await (await fetch(url)).json()) as FleetView;
  assert.deepEqual([agents.connected, typhas[0]?.report?.streams, agent.state().counts.connects], [1, 1, 1]);

  await typha.stop();
  await waitFor("the manager knows that it may miss changes", () => manager.state.status === "resync");
  assert.equal((await fetch(url)).status, 502);
});
