import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeFetch, KubeTransport } from "@bulrush/kube";
import { ManualClock } from "@bulrush/testkit";
import { createAuth } from "./create-auth.ts";
import type { NodeIdentity } from "./node-identity.ts";
import { API_AUDIENCE, FakeCluster } from "./testing/index.ts";

const AGENT = "system:serviceaccount:ops:agent";
const AUDIENCE = "bulrush-typha";
const SETTINGS = { AdminAuthentication: "none", AgentServiceAccount: "agent", K8sNamespace: "ops" };
const boundTo = (name: string) => ({ "kubernetes.io": { node: { name } } });

/** The server's clock is at the start of Unix time. */
function start(wrap: (fetch: KubeFetch) => KubeFetch = (fetch) => fetch) {
  const [cluster, clock] = [new FakeCluster(), new ManualClock(0)];
  const openKubernetes = async () => ({ fetch: wrap(cluster.fetch) }) as KubeTransport;
  const auth = createAuth(SETTINGS, { audience: AUDIENCE, setting: "TokenFile" }, { clock, openKubernetes });
  const identify = async (token: string | Promise<string>, address = "10.0.0.1"): Promise<NodeIdentity | undefined> =>
    auth.identifyNode?.(`Bearer ${await token}`, address);
  return { cluster, clock, identify };
}

test("a token that passes the local check causes no review", async () => {
  const { cluster, identify } = start();
  assert.deepEqual(await identify(cluster.issue(AGENT, AUDIENCE, boundTo("n1"))), { node: "n1" });
  assert.deepEqual(cluster.reviews, []);
});

for (const [condition, publishesKeys, claims] of [
  ["without a key set", false, {}],
  ["with a slow clock", true, { nbf: 300 }],
] as const)
  test(`${condition}, a review confirms the audience, the account and the node`, async () => {
    const { cluster, identify } = start();
    cluster.publishesKeys = publishesKeys;
    const n1 = { ...claims, ...boundTo("n1") };
    assert.deepEqual(await identify(cluster.issue(AGENT, AUDIENCE, n1)), { node: "n1" });
    for (const [token, refusal] of [
      [cluster.issue(AGENT, API_AUDIENCE, n1), /invalid/],
      [cluster.issue(`${AGENT}2`, AUDIENCE, n1), /belongs to/],
      [cluster.issue(AGENT, AUDIENCE, claims), /names no node/],
      [cluster.forge(AGENT, AUDIENCE, n1), /invalid/],
    ] as const)
      assert.match((await identify(token))?.refusal ?? "accepted", refusal);
  });

test("a review that does not confirm the audience accepts no token", async () => {
  const { cluster, identify } = start((fetch) => async (request) => {
    const response = (await fetch(request)) as { status?: object };
    return { status: { ...response.status, audiences: [API_AUDIENCE] } };
  });
  cluster.publishesKeys = false;
  assert.match((await identify(cluster.issue(AGENT, AUDIENCE, boundTo("n1"))))?.refusal ?? "accepted", /invalid/);
});

test("a flood of invalid tokens causes 32 reviews in 4 s, and locks out no other node", async () => {
  const { cluster, clock, identify } = start();
  cluster.publishesKeys = false;
  for (let i = 0; i < 200; i++) await identify(`invalid-${i}`, "10.0.0.66");
  assert.equal(cluster.reviews.length, 32);
  for (let i = 0; i < 100; i++)
    assert.deepEqual(await identify(cluster.issue(AGENT, AUDIENCE, boundTo(`n${i}`)), `10.0.1.${i}`), {
      node: `n${i}`,
    });
  await clock.advance(4000);
  for (let i = 200; i < 400; i++) await identify(`invalid-${i}`, "10.0.0.66");
  assert.equal(cluster.reviews.length, 32 + 100 + 32);
});

test("without a key set, a reviewed token outlasts the API server by two minutes at most", async () => {
  const { cluster, clock, identify } = start();
  cluster.publishesKeys = false;
  const token = cluster.issue(AGENT, AUDIENCE, boundTo("n1"));
  await identify(token);
  cluster.gate = () => Promise.reject(new Error("connect ECONNREFUSED"));
  await clock.advance(119_999);
  assert.deepEqual(await identify(token), { node: "n1" });
  await clock.advance(1);
  assert.match(
    (await identify(token))?.refusal ?? "accepted",
    /Failed to review the token: .*ECONNREFUSED.*signing keys/,
  );
});

test("a review that fails or is throttled is transient, and one that refuses the token is not", async () => {
  const { cluster, identify } = start();
  cluster.publishesKeys = false;
  assert.equal((await identify("invalid"))?.isTransient, false);
  cluster.gate = () => Promise.reject(new Error("connect ECONNREFUSED"));
  const refusals = new Set<string | undefined>();
  for (let i = 0; i < 40; i++) {
    const identity = await identify(cluster.issue(AGENT, AUDIENCE, boundTo(`n${i}`)));
    assert.equal(identity?.isTransient, true);
    refusals.add(identity.refusal?.split(" ")[0]);
  }
  assert.deepEqual([...refusals], ["Failed", "Too"]);
});
