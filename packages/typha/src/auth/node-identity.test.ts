import assert from "node:assert/strict";
import { test } from "node:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { ManualClock } from "@bulrush/testkit";
import { identifyNode } from "./node-identity.ts";
import { type KubeFetch, TokenVerifier } from "./token-verifier.ts";

test("counts a client as an older agent only while its own pod exists and is not marked as scoped", async () => {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const verifier = new TokenVerifier(async () => ({ keys: [await exportJWK(publicKey)] }), new ManualClock(0));
  const check = async (pod: object | undefined, value?: string): Promise<string | undefined> => {
    const claim = { namespace: "system", node: { name: "elm" }, pod };
    const token = await new SignJWT({ sub: "agent", aud: "bulrush-typha", exp: 3600, "kubernetes.io": claim })
      .setProtectedHeader({ alg: "ES256" })
      .sign(privateKey);
    const fetch: KubeFetch = async ({ path }) => {
      if (path !== "/api/v1/namespaces/system/pods/a") throw new Error("Not found");
      return {
        metadata: { uid: "1" },
        spec: { containers: [{ env: value && [{ name: "BULRUSH_SCOPED_AGENT", value }] }] },
      };
    };
    const { checkOlderAgent } = await identifyNode(verifier, fetch, "agent", `Bearer ${token}`);
    assert.ok(checkOlderAgent);
    return checkOlderAgent();
  };
  const pod = { name: "a", uid: "1" };
  assert.deepEqual([await check(pod), await check(pod, "false")], [undefined, undefined]);
  assert.equal(await check(pod, "true"), "its pod sets BULRUSH_SCOPED_AGENT");
  assert.equal(await check({ ...pod, uid: "0" }), "its pod has been replaced");
  assert.equal(await check({ ...pod, name: "gone" }), "cannot read its pod: Not found");
  assert.equal(await check(undefined), "its token is not bound to a pod");
});
