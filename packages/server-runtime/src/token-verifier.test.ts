import assert from "node:assert/strict";
import { test } from "node:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { KubeError } from "@bulrush/kube";
import { ManualClock } from "@bulrush/testkit";
import { bearerToken, TokenVerifier } from "./token-verifier.ts";

/** Returns a new public key and a token that it verifies for the first hour of Unix time. */
async function issue(kid: string): Promise<{ key: object; token: string }> {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const token = await new SignJWT({ sub: "agent", aud: "typha", exp: 3600 })
    .setProtectedHeader({ alg: "ES256", kid })
    .sign(privateKey);
  return { key: { ...(await exportJWK(publicKey)), kid }, token };
}

test("an expired token is accepted during an outage and for ten minutes afterward", async () => {
  const { key, token } = await issue("a");
  const clock = new ManualClock(0);
  let isUp = true;
  const verifier = new TokenVerifier(async () => (isUp ? { keys: [key] } : assert.fail("down")), clock);
  await verifier.verify(token, "typha");
  isUp = false;
  await clock.advance(7_200_000);
  await verifier.verify(token, "typha");
  await assert.rejects(verifier.verify(token, "other"), /"aud"/);
  await assert.rejects(verifier.verify((await issue("a")).token, "typha"), /signature/);
  isUp = true;
  await clock.advance(599_000);
  await verifier.verify(token, "typha");
  await clock.advance(1000);
  await assert.rejects(verifier.verify(token, "typha"), /"exp"/);
});

test("an unknown key reloads the keys, at most once per second", async () => {
  const [before, after] = [await issue("a"), await issue("b")];
  const clock = new ManualClock(0);
  let keys = [before.key];
  const verifier = new TokenVerifier(async () => ({ keys }), clock);
  await verifier.verify(before.token, "typha");
  keys = [after.key];
  await assert.rejects(verifier.verify(after.token, "typha"));
  await clock.advance(1000);
  await verifier.verify(after.token, "typha");
  await assert.rejects(verifier.verify(before.token, "typha"));
});

test("an outage does not revive a token that had already expired", async () => {
  const { key, token } = await issue("a");
  const clock = new ManualClock(7_200_000);
  let isUp = true;
  const verifier = new TokenVerifier(async () => (isUp ? { keys: [key] } : assert.fail("down")), clock);
  await assert.rejects(verifier.verify(token, "typha"), /"exp"/);
  isUp = false;
  await clock.advance(86_400_000);
  await assert.rejects(verifier.verify(token, "typha"), /"exp"/);
});

test("a refusal by the API server is no outage, and extends no token", async () => {
  const { key, token } = await issue("a");
  for (const status of [403, 404, 500]) {
    const clock = new ManualClock(0);
    const verifier = new TokenVerifier(async ({ path }) => {
      if (path.endsWith("/jwks")) return { keys: [key] };
      throw new KubeError("KUBE_FAILED", "Get", "refused", { data: { status } });
    }, clock);
    await verifier.verify(token, "typha");
    await clock.advance(7_200_000);
    await (status === 500 ? verifier.verify(token, "typha") : assert.rejects(verifier.verify(token, "typha"), /"exp"/));
  }
});

test("a key that the cluster has withdrawn stops working within a minute", async (t) => {
  const { key, token } = await issue("a");
  const [clock, stopping] = [new ManualClock(0), new AbortController()];
  t.after(() => stopping.abort());
  let keys = [key];
  const verifier = new TokenVerifier(async () => ({ keys }), clock);
  void verifier.run(stopping.signal);
  await verifier.verify(token, "typha");
  keys = [];
  await clock.advance(59_999);
  await verifier.verify(token, "typha");
  await clock.advance(1);
  await assert.rejects(verifier.verify(token, "typha"), /no applicable key/);
});

test("says so if the keys cannot be loaded", async () => {
  const verifier = new TokenVerifier(() => Promise.reject(new Error("down")), new ManualClock(0));
  await assert.rejects(
    verifier.verify((await issue("a")).token, "typha"),
    /Cannot load the cluster's signing keys: down/,
  );
});

test("bearerToken() accepts no other spelling of a token", () => {
  assert.equal(bearerToken("bearer  a.b-c_d"), "a.b-c_d");
  for (const space of ["\u0085", "\u00a0", "\t", " "]) assert.equal(bearerToken(`Bearer a.b${space}c`), undefined);
});

test("a key that is listed twice verifies its tokens", async () => {
  const { key, token } = await issue("a");
  const verifier = new TokenVerifier(async () => ({ keys: [key, { ...key }] }), new ManualClock(0));
  assert.equal((await verifier.verify(token, "typha")).sub, "agent");
});
