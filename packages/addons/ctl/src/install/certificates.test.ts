import assert from "node:assert/strict";
import { test } from "node:test";
import { createAuthority, isIssued } from "./certificates.ts";

test("accepts a generated certificate until it expires after ten years", async () => {
  const ca = await createAuthority("ca", Date.UTC(2020, 0));
  const pair = await ca.issue("typha");
  const isIssuedIn = (year: number): boolean => isIssued(pair, "typha", ca.certificate, Date.UTC(year, 0));
  assert.equal(isIssuedIn(2019), true, "a clock that is behind must not replace the CA");
  assert.equal(isIssuedIn(2029), true);
  assert.equal(isIssuedIn(2031), false);
});

test("does not accept a certificate that lacks one of the DNS names", async () => {
  const ca = await createAuthority("ca", 0);
  const pair = await ca.issue("webhook", ["a.n1.svc", "b.n1.svc"]);
  assert.equal(isIssued(pair, "webhook", ca.certificate, 0, ["b.n1.svc", "a.n1.svc"]), true);
  assert.equal(isIssued(pair, "webhook", ca.certificate, 0, ["a.n1.svc", "b.n10.svc"]), false);
});
