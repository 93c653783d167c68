import assert from "node:assert/strict";
import { test } from "node:test";
import { ADMIN_AUDIENCE } from "@bulrush/proto/admin";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { API_AUDIENCE, FakeCluster } from "./testing/index.ts";
import { AccessReviewer } from "./access-reviewer.ts";
import { AdminAuthorizer } from "./admin-authorizer.ts";
import { TokenVerifier } from "./token-verifier.ts";

const ADMIN = "system:serviceaccount:ops:admin";
const ADDRESS = "127.0.0.1";

function start() {
  const [cluster, clock] = [new FakeCluster(), new ManualClock(0)];
  cluster.allows = ({ user }) => user === ADMIN;
  const { fetch } = cluster;
  const [verifier, reviewer] = [new TokenVerifier(fetch, clock), new AccessReviewer(fetch, clock)];
  const authorizer = new AdminAuthorizer({ fetch, verifier, reviewer, clock, namespace: "ops" });
  /** Returns the name of the accepted user, or the HTTP status. */
  const check = async (
    method: "authorize" | "authenticate" | "authenticateSigned",
    header: string,
    address = ADDRESS,
  ): Promise<unknown> => {
    const decision = await authorizer[method](header, address);
    return "user" in decision ? decision.user.username : decision.status;
  };
  return { cluster, clock, check };
}

for (const publishesKeys of [true, false])
  test(`each check accepts only the tokens that it is meant for, ${publishesKeys ? "with" : "without"} a key set`, async () => {
    const { cluster, check } = start();
    cluster.publishesKeys = publishesKeys;
    const token = await cluster.issue(ADMIN, ADMIN_AUDIENCE);
    const other = `${ADMIN}2`;
    for (const [name, header, ...expected] of [
      ["the administrator", `Bearer ${token}`, ADMIN, ADMIN, ADMIN],
      ["a scheme in lower case", `bearer ${token}`, ADMIN, ADMIN, ADMIN],
      ["another user", `Bearer ${await cluster.issue(other, ADMIN_AUDIENCE)}`, 403, other, other],
      ["a token for the API server", `Bearer ${await cluster.issue(ADMIN, API_AUDIENCE)}`, ADMIN, ADMIN, 401],
      ["another audience", `Bearer ${await cluster.issue(ADMIN, `${ADMIN_AUDIENCE}2`)}`, 401, 401, 401],
      ["a forged token", `Bearer ${await cluster.forge(ADMIN, ADMIN_AUDIENCE)}`, 401, 401, 401],
      ["a prefix of the token", `Bearer ${token.slice(0, -4)}`, 401, 401, 401],
      ["another scheme", `NotBearer ${token}`, 401, 401, 401],
      ["text after the token", `Bearer ${token} x`, 401, 401, 401],
      ["no token", "", 401, 401, 401],
    ] as const) {
      const methods = ["authorize", "authenticate", "authenticateSigned"] as const;
      assert.deepEqual(await Promise.all(methods.map((method) => check(method, header))), expected, name);
    }
  });

test("a missing token, or a forged one on the public port, causes no review", async () => {
  const { cluster, check } = start();
  await check("authorize", "");
  await check("authenticateSigned", `Bearer ${await cluster.forge(ADMIN, ADMIN_AUDIENCE)}`);
  assert.deepEqual(cluster.reviews, []);
});

test("a revoked token lasts for less than 10 seconds, although its signature stays valid", async () => {
  const { cluster, clock, check } = start();
  const header = `Bearer ${await cluster.issue(ADMIN, ADMIN_AUDIENCE)}`;
  await check("authorize", header);
  cluster.tokens.clear();
  await clock.advance(9999);
  assert.equal(await check("authorize", header), ADMIN);
  await clock.advance(1);
  assert.deepEqual([await check("authorize", header), await check("authenticateSigned", header)], [401, 401]);
});

test("admits nobody if either review fails", async () => {
  for (const failing of ["TokenReview", "SubjectAccessReview"]) {
    const { cluster, check } = start();
    cluster.gate = async () => assert.notEqual(cluster.reviews.at(-1)?.kind, failing);
    assert.equal(await check("authorize", `Bearer ${await cluster.issue(ADMIN, ADMIN_AUDIENCE)}`), 503, failing);
  }
});

for (const [name, tokenOf] of [
  ["invalid tokens", async (_: FakeCluster, i: number) => `invalid-${i}`],
  [
    "one namespace's ServiceAccounts",
    (cluster: FakeCluster, i: number) => cluster.issue(`system:serviceaccount:ops2:${i}`, ADMIN_AUDIENCE),
  ],
] as const)
  test(`a flood of ${name} from the same address does not lock out the administrator`, async () => {
    const { cluster, clock, check } = start();
    const release = cluster.stall();
    const tokens = await Promise.all(Array.from({ length: 17 }, (_, i) => tokenOf(cluster, i)));
    const flood = tokens.map((token) => check("authenticate", `Bearer ${token}`));
    assert.equal(await Promise.race(flood), 429);
    const admin = check("authenticate", `Bearer ${await cluster.issue(ADMIN, ADMIN_AUDIENCE)}`);
    await waitFor("the administrator's review", () => cluster.reviews.length === 17);
    release();
    assert.equal(await admin, ADMIN);
    assert.equal((await Promise.all(flood)).filter((result) => result === 429).length, 2);
    await clock.advance(4000);
    assert.equal(await check("authenticate", "Bearer later"), 401, "a finished review frees its slot");
  });
