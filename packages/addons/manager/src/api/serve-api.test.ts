import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { convertResources } from "@bulrush/convert";
import type { KubeTransport } from "@bulrush/kube";
import { formatKey, type Update } from "@bulrush/model";
import { decodeServerMessage, type ServerMessage } from "@bulrush/proto";
import { ADMIN_AUDIENCE, type ManagerStatus, ROUTES, TENANT_PREFIX, TOKEN_HEADER } from "@bulrush/proto/admin";
import { FakeCluster } from "@bulrush/server-runtime/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { startTestManager } from "../testing/index.ts";

async function start(t: TestContext, env: Record<string, string> = {}, cluster?: FakeCluster) {
  const openKubernetes = async () => ({ fetch: cluster?.fetch, close() {} }) as KubeTransport;
  const manager = startTestManager(t, cluster && { openKubernetes, isInCluster: true }, env);
  await waitFor("the state", () => manager.state.status === "in-sync");
  return { state: manager.state, url: `http://127.0.0.1:${(await manager.apiListening)?.port}` };
}

/** Returns NetworkSets with one label each. */
function sets(count: number, label: string): Update[] {
  return Array.from({ length: count }, (_, i) => {
    const key = { type: "NetworkSet", name: `set-${i}` } as const;
    const value = { nets: ["10.0.0.0/8"], labels: new Map([["label", label]]) };
    return { key, path: formatKey(key), value, revision: "1", type: "new" } as Update;
  });
}

test("every route but the console's files needs a token, and all but the flows need the permission", async (t) => {
  const cluster = new FakeCluster();
  cluster.allows = ({ user }) => user === "admin";
  const site = tempDirectory();
  writeFileSync(join(site, "index.html"), "the page");
  const { url } = await start(t, { MANAGER_CONSOLEDIR: site }, cluster);
  const tokens = [
    "",
    cluster.forge("admin", ADMIN_AUDIENCE),
    cluster.issue("admin2", ADMIN_AUDIENCE),
    cluster.issue("admin", ADMIN_AUDIENCE),
  ];
  const { status, managerStatus, snapshot, flows, fleet, fleetState, fleetClients, caches } = ROUTES;
  for (const [route, tenant, admin] of [
    ...[status, managerStatus, snapshot, ROUTES.isolation].map((each) => [each, 403, 200] as const),
    ...[fleet, fleetState, fleetClients, caches].map((each) => [each, 403, 404] as const),
    // A request without a body is invalid.
    [flows, 400, 400] as const,
  ]) {
    const codes = tokens.map(async (token) => {
      const response = await fetch(url + route.url, {
        method: route.method,
        headers: { authorization: `Bearer ${await token}` },
      });
      await response.arrayBuffer();
      return response.status;
    });
    assert.deepEqual(await Promise.all(codes), [401, 401, tenant, admin], route.url);
  }
  const page = await fetch(url);
  assert.equal(await page.text(), "the page");
  assert.match(page.headers.get("content-security-policy") ?? "", /default-src 'none'/);
});

test("the snapshot has the state at the sequence number that the status reports", async (t) => {
  const { state, url } = await start(t);
  state.onUpdates(sets(600, "a"));
  const response = await fetch(url + ROUTES.snapshot.url);
  const body = Buffer.from(await response.arrayBuffer());
  const messages: ServerMessage[] = [];
  for (let offset = 0; offset < body.length; offset += 4 + body.readUInt32BE(offset))
    messages.push(decodeServerMessage(body.subarray(offset + 4, offset + 4 + body.readUInt32BE(offset))));
  const kvs = messages.flatMap((message) => (message.type === "snapshot" ? message.kvs : []));
  assert.deepEqual(
    kvs.slice(-600).map(({ value }) => value),
    sets(600, "a").map(({ value }) => value),
  );
  const { epoch, sequence, hasTypha } = (await (await fetch(url + ROUTES.status.url)).json()) as ManagerStatus;
  assert.deepEqual([response.headers.get("x-bulrush-epoch"), hasTypha], [epoch, false]);
  assert.deepEqual(messages.slice(-2), [
    { type: "snapshot-end", sequence, count: kvs.length },
    { type: "status", sequence, status: "in-sync" },
  ]);
  assert.match(await (await fetch(url)).text(), /MANAGER_CONSOLEDIR/);
});

test("two snapshots are downloaded at a time, and a client that disconnects frees its slot", async (t) => {
  const { state, url } = await start(t);
  // Far more than the socket buffers hold, so that a download that is not read stays in progress.
  state.onUpdates(sets(2000, "x".repeat(100_000)));
  const begin = (): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      const request = get(url + ROUTES.snapshot.url, { agent: false }, (response) =>
        resolve(response.on("error", () => {})),
      );
      t.after(() => request.on("error", reject).destroy());
    });
  const [first, second, third] = [await begin(), await begin(), await begin()];
  assert.deepEqual([first.statusCode, second.statusCode, third.statusCode], [200, 200, 429]);
  first.destroy();
  await waitFor("a free slot", async () => (await begin()).statusCode === 200);
});

test("a tenant gets the isolation counts and rollouts of its own namespace only", async (t) => {
  const cluster = new FakeCluster();
  cluster.allows = ({ resourceAttributes }) => resourceAttributes?.namespace === "shop";
  const openKubernetes = async () => ({ fetch: cluster.fetch, close() {} }) as KubeTransport;
  const manager = startTestManager(t, { openKubernetes, isInCluster: true }, { MANAGER_TYPHAADDR: "127.0.0.1:1" });
  const url = `http://127.0.0.1:${(await manager.uploadsListening).port}`;
  const token = await cluster.issue("system:serviceaccount:shop:viewer", ADMIN_AUDIENCE);
  const send = async (path: string, bearer: string, body?: object) => {
    const headers = { [TOKEN_HEADER]: `Bearer ${bearer}`, "content-type": "application/json" };
    const response = await fetch(url + path, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
    return { status: response.status, text: await response.text() };
  };
  for (const [namespace, status] of [
    ["shop", 200],
    ["shop2", 403],
    ["", 400],
  ] as const) {
    const kind = namespace === "" ? "GlobalNetworkPolicy" : "NetworkPolicy";
    const policies = [{ path: formatKey({ type: "Policy", kind, namespace, name: "db" }), revision: "1" }];
    assert.equal((await send(ROUTES.tenantRollout.url, token, { policies })).status, status, namespace);
  }
  assert.equal((await send(TENANT_PREFIX + ROUTES.snapshot.url, token)).status, 403);
  const isolation = TENANT_PREFIX + ROUTES.isolation.url;
  for (const path of [isolation, `${TENANT_PREFIX}/`]) assert.equal((await send(path, "forged")).status, 401, path);

  const pods = ["shop", "shop2"].map((namespace, i) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { namespace, name: "web" },
    spec: { nodeName: "a", containers: [] },
    status: { podIP: `10.0.0.${i + 1}` },
  }));
  manager.state.onUpdates(convertResources(pods).updates);
  manager.state.onStatusUpdated("in-sync");
  // The manager has no Typha here, and would reset the status at its next poll or connection attempt.
  t.mock.method(manager.state, "onStatusUpdated", () => {});
  assert.deepEqual((await send(isolation, token)).text.match(/shop\w*/g), ["shop"]);
});
