/** Checks that a whole Typha applies its authenticators to its ports. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { must, systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { KubeTransport } from "@bulrush/kube";
import { ADMIN_AUDIENCE, ROUTES } from "@bulrush/proto/admin";
import { createAuth } from "@bulrush/server-runtime";
import { createMetrics, HealthAggregator, silentLogger as logger } from "@bulrush/runtime";
import { ManualClock, tempDirectory, testRandom } from "@bulrush/testkit";
import { loadTyphaConfig, RANDOM_PORT } from "../config/load-typha-config.ts";
import { createTypha } from "../create-typha.ts";
import { API_AUDIENCE, FakeCluster } from "@bulrush/server-runtime/testing";
import { dial, testHello } from "../testing/websocket-client.ts";

const AGENT = "system:serviceaccount:kube-system:agent";
const AUDIENCE = "bulrush-typha";
const TOKENS = { audience: AUDIENCE, setting: "TyphaTokenFile" };
const boundTo = (name: string) => ({ "kubernetes.io": { node: { name } } });

async function start(t: TestContext) {
  const [cluster, clock] = [new FakeCluster(), systemClock({ keepAlive: true })];
  const { values } = loadTyphaConfig({ env: { TYPHA_AGENTSERVICEACCOUNT: "agent", TYPHA_SHUTDOWNTIMEOUTSECS: "0.1" } });
  const typha = createTypha(
    { ...values, ServerHost: "127.0.0.1", ServerPort: RANDOM_PORT, AdminPort: RANDOM_PORT },
    {
      clock,
      random: testRandom,
      newEpoch: () => "epoch",
      logger,
      metrics: createMetrics(),
      health: new HealthAggregator(clock),
      openDatastore: () => openDatastore({ type: "file", directory: tempDirectory() }, { clock, logger }),
      openKubernetes: async () => ({ fetch: cluster.fetch, close() {} }) as KubeTransport,
      isInCluster: true,
      serverName: "typha",
    },
  );
  t.after(() => typha.stop());
  typha.start();
  const [{ port }, admin] = [await typha.listening, must(await typha.adminListening, "the admin API")];
  return { cluster, port, adminPort: admin.port };
}

test("only an agent's token opens a stream, and only as the node that it is bound to", async (t) => {
  const { cluster, port } = await start(t);
  const n1 = boundTo("n1");
  for (const [name, token, expected] of [
    ["its own token", cluster.issue(AGENT, AUDIENCE, n1), /^welcome$/],
    ["a node with a shorter name", cluster.issue(AGENT, AUDIENCE, boundTo("n")), /hostname must be n,/],
    ["a node with a longer name", cluster.issue(AGENT, AUDIENCE, boundTo("n10")), /hostname must be n10,/],
    ["no node", cluster.issue(AGENT, AUDIENCE), /names no node/],
    ["another account", cluster.issue(`${AGENT}2`, AUDIENCE, n1), /belongs to/],
    ["another namespace", cluster.issue("system:serviceaccount:kube-system2:agent", AUDIENCE, n1), /belongs to/],
    ["another audience", cluster.issue(AGENT, API_AUDIENCE, n1), /"aud"/],
    ["an expired token", cluster.issue(AGENT, AUDIENCE, { ...n1, exp: 1 }), /"exp"/],
    ["another key", cluster.forge(AGENT, AUDIENCE, n1), /signature/],
    ["no token", Promise.resolve(""), /token .* is required/],
  ] as const) {
    const hello = { ...testHello("n1"), scope: { allPeers: false, namespaces: [] } };
    const client = dial(port, undefined, hello, undefined, { authorization: `Bearer ${await token}` });
    const answer = await client.when(() => true);
    assert.match(answer.type === "reject" ? answer.reason : answer.type, expected, name);
    client.socket.terminate();
  }
});

test("only the manager's token opens the full stream, and the rollouts and fleet views on the sync port", async (t) => {
  const { cluster, port } = await start(t);
  cluster.allows = () => true;
  const manager = "system:serviceaccount:kube-system:bulrush-manager";
  for (const [name, token, isAccepted] of [
    ["the manager", cluster.issue(manager, AUDIENCE), true],
    ["an agent", cluster.issue(AGENT, AUDIENCE, boundTo("n1")), false],
    ["another account", cluster.issue(`${manager}2`, AUDIENCE), false],
    ["another namespace", cluster.issue(manager.replace("kube-system", "shop"), AUDIENCE), false],
    ["another audience", cluster.issue(manager, ADMIN_AUDIENCE), false],
    ["another key", cluster.forge(manager, AUDIENCE), false],
    ["no token", Promise.resolve(""), false],
  ] as const) {
    const headers = { authorization: `Bearer ${await token}` };
    const client = dial(port, undefined, { ...testHello("n1"), info: "bulrush-manager" }, undefined, headers);
    assert.equal((await client.when(() => true)).type, isAccepted ? "welcome" : "reject", name);
    client.socket.terminate();
    for (const { url, method } of [
      ROUTES.rollout,
      ROUTES.fleet,
      ROUTES.fleetState,
      ROUTES.fleetClients,
      ROUTES.caches,
    ]) {
      const response = await fetch(`http://127.0.0.1:${port}${url}`, { method, headers });
      await response.arrayBuffer();
      assert.equal(response.status, !isAccepted ? 403 : method === "GET" ? 200 : 400, `${name} at ${url}`);
    }
  }
});

test("every route of the admin API needs a token and the permission", async (t) => {
  const { cluster, adminPort } = await start(t);
  cluster.allows = ({ user }) => user === "admin";
  const tokens = ["", cluster.forge("admin", ADMIN_AUDIENCE), cluster.issue("admin2", ADMIN_AUDIENCE)];
  const refusals = [401, 401, 403];
  const routes = Object.values(ROUTES).filter(({ schema }) => schema.tags[0] === "admin");
  assert.ok(routes.length >= 10);
  for (const route of routes) {
    // The body is malformed, so a request that passes authorization gets status 400 at no cost.
    const statusFor = async (token: string | Promise<string>): Promise<number> => {
      const headers = { authorization: `Bearer ${await token}`, "content-type": "application/json" };
      const request = { method: route.method, headers, ...(route.method !== "GET" && { body: "{" }) };
      const response = await fetch(`http://127.0.0.1:${adminPort}${route.url}`, request);
      await response.arrayBuffer();
      return response.status;
    };
    assert.deepEqual(await Promise.all(tokens.map(statusFor)), refusals, route.url);
    if (route === ROUTES.openApi) continue;
    assert.ok([200, 400, 404].includes(await statusFor(cluster.issue("admin", ADMIN_AUDIENCE))), route.url);
  }
});

test("the settings and the environment decide which ports need a token", () => {
  for (const [mode, isInCluster, isProtected] of [
    ["auto", true, true],
    ["auto", false, false],
    ["kubernetes", false, true],
    ["none", true, false],
  ] as const) {
    const { values, errors } = loadTyphaConfig({ env: { TYPHA_ADMINAUTHENTICATION: mode } });
    const { authorizer, identifyNode } = createAuth(values, TOKENS, { clock: systemClock(), isInCluster });
    assert.deepEqual([errors, authorizer !== undefined, identifyNode], [[], isProtected, undefined], mode);
  }
});

test("with node identity, the signing keys are loaded before the first agent connects", async (t) => {
  for (const account of ["agent", ""]) {
    const [clock, stopping, fetch] = [new ManualClock(0), new AbortController(), t.mock.fn(new FakeCluster().fetch)];
    const { values } = loadTyphaConfig({ env: { TYPHA_AGENTSERVICEACCOUNT: account } });
    const openKubernetes = async () => ({ fetch }) as unknown as KubeTransport;
    createAuth(values, TOKENS, { clock, openKubernetes }).start(stopping.signal);
    await clock.advance(0);
    stopping.abort();
    assert.equal(fetch.mock.callCount() > 0, account !== "");
  }
});
