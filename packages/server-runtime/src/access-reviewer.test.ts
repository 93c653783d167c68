import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { ManualClock } from "@bulrush/testkit";
import { FakeCluster } from "./testing/index.ts";
import { AccessReviewer, tenantOf } from "./access-reviewer.ts";

const ALICE = { username: "alice", uid: "1", groups: ["dev"], extra: { scopes: ["all"] } };
const ADMIN = { verb: "get", group: "bulrush.io", resource: "typha-admin" };
const listPods = (namespace?: string): object => ({ verb: "list", resource: "pods", ...(namespace && { namespace }) });

/** Returns a reviewer for a cluster in which only `ALICE` has a permission, and only this one. */
function start(resourceAttributes: object) {
  const [cluster, clock] = [new FakeCluster(), new ManualClock(0)];
  const { username: user, ...rest } = ALICE;
  cluster.allows = (spec) => isDeepStrictEqual(spec, { user, ...rest, resourceAttributes });
  return { cluster, clock, reviewer: new AccessReviewer(cluster.fetch, clock) };
}

test("an answer for one namespace is not reused for another, in either order", async () => {
  const scopes = ["shop", "shop2", "sho", undefined];
  for (const order of [scopes, scopes.toReversed()]) {
    const { reviewer } = start(listPods("shop"));
    for (const scope of order) assert.equal(await reviewer.canReadFlows(ALICE, scope), scope === "shop", scope);
  }
});

test("an answer for one user is not reused for a user that differs in any field", async () => {
  const { reviewer } = start(ADMIN);
  assert.equal(await reviewer.isAdmin(ALICE), true);
  for (const change of [{ username: "alice2" }, { uid: "10" }, { groups: [] }, { extra: { scopes: ["read"] } }])
    assert.equal(await reviewer.isAdmin({ ...ALICE, ...change }), false, JSON.stringify(change));
});

test("an administrator may read all flows, but a user who may list all pods is no administrator", async () => {
  const [admin, lister] = [start(ADMIN).reviewer, start(listPods()).reviewer];
  assert.deepEqual([await admin.canReadFlows(ALICE, "shop"), await admin.canReadFlows(ALICE, undefined)], [true, true]);
  assert.deepEqual([await lister.canReadFlows(ALICE, undefined), await lister.isAdmin(ALICE)], [true, false]);
});

test("a revoked permission lasts for less than 10 seconds", async () => {
  const { cluster, clock, reviewer } = start(ADMIN);
  await reviewer.isAdmin(ALICE);
  cluster.allows = () => false;
  await clock.advance(9999);
  assert.equal(await reviewer.isAdmin(ALICE), true);
  await clock.advance(1);
  assert.equal(await reviewer.isAdmin(ALICE), false);
});

test("a failed review is an error that names the user, and is not cached", async () => {
  const { cluster, reviewer } = start(ADMIN);
  cluster.gate = () => Promise.reject(new Error("etcd is down"));
  await assert.rejects(reviewer.isAdmin(ALICE), { statusCode: 503, message: /alice: etcd is down/ });
  cluster.gate = async () => {};
  assert.equal(await reviewer.isAdmin(ALICE), true);
});

test("the ServiceAccounts of one namespace cannot take the reviews that another user needs", async () => {
  const { cluster, reviewer } = start(ADMIN);
  const release = cluster.stall();
  const flood = Array.from({ length: 100 }, (_, i) => reviewer.isAdmin({ username: `system:serviceaccount:a:${i}` }));
  const results = Promise.allSettled(flood);
  const alice = reviewer.isAdmin(ALICE);
  release();
  assert.equal(await alice, true);
  assert.equal((await results).filter(({ status }) => status === "fulfilled").length, 63);
  // A finished review frees its slot.
  for (let i = 0; i < 70; i++) await reviewer.isAdmin({ username: `system:serviceaccount:a:later-${i}` });
  assert.ok(cluster.reviews.every(({ skipRateLimit }) => skipRateLimit));
});

test("tenantOf() joins only the ServiceAccounts of one namespace", () => {
  const accounts = ["a:x", "a:y", "ab:x"].map((name) => `system:serviceaccount:${name}`);
  const tenants = [...accounts, "oidc:system:serviceaccount:a:x", "oidc:x", "oidc:y"].map(tenantOf);
  assert.deepEqual(
    tenants.map((tenant) => tenants.indexOf(tenant)),
    [0, 0, 2, 3, 4, 5],
  );
});
