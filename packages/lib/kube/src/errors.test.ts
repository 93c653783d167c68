import assert from "node:assert/strict";
import { test } from "node:test";
import { KubeError, networkError, statusError } from "./errors.ts";

const CASES: readonly (readonly [status: number, body: unknown, code: string])[] = [
  [400, { reason: "BadRequest" }, "KUBE_INVALID"],
  [401, { reason: "Unauthorized" }, "KUBE_UNAUTHORIZED"],
  [403, { reason: "Forbidden" }, "KUBE_UNAUTHORIZED"],
  [404, "404 page not found\n", "KUBE_NOT_FOUND"],
  [409, { reason: "AlreadyExists" }, "KUBE_ALREADY_EXISTS"],
  [409, { reason: "Conflict", message: "the object has been modified" }, "KUBE_CONFLICT"],
  [
    409,
    { reason: "Conflict", message: "Precondition failed: UID in precondition: a, UID in object meta: b" },
    "KUBE_NOT_FOUND",
  ],
  [410, { reason: "Expired" }, "KUBE_EXPIRED"],
  [410, { reason: "Gone" }, "KUBE_EXPIRED"],
  [422, { reason: "Invalid" }, "KUBE_INVALID"],
  [429, { reason: "TooManyRequests" }, "KUBE_TOO_MANY_REQUESTS"],
  [500, { reason: "InternalError" }, "KUBE_FAILED"],
  [502, "<html>", "KUBE_UNAVAILABLE"],
  [503, { reason: "ServiceUnavailable" }, "KUBE_UNAVAILABLE"],
  [504, { reason: "Timeout", message: "request timed out" }, "KUBE_TIMEOUT"],
  [504, { reason: "Timeout", message: "Too large resource version: 9" }, "KUBE_REVISION_TOO_LARGE"],
  [504, { reason: "Timeout", details: { causes: [{ reason: "ResourceVersionTooLarge" }] } }, "KUBE_REVISION_TOO_LARGE"],
];

for (const [status, body, code] of CASES) {
  test(`statusError() maps ${status} ${JSON.stringify(body)} to ${code}`, () => {
    assert.equal(statusError("List pods", status, body).code, code);
  });
}

test("statusError() includes the operation, the server's message and the retry delay", () => {
  const body = { message: "slow down", reason: "TooManyRequests", details: { retryAfterSeconds: 3 } };
  const error = statusError("List pods", 429, body);
  assert.equal(error.message, "List pods failed: slow down");
  assert.deepEqual(error.data, { status: 429, reason: "TooManyRequests", retryAfterMs: 3000 });
  assert.equal(statusError("List pods", 429, body, "7").data["retryAfterMs"], 7000);
  assert.equal(statusError("List pods", 500, "").message, "List pods failed: HTTP 500");
  assert.ok(statusError("List pods", 500, "x".repeat(10_000)).message.length < 600);
});

test("networkError() maps connection failures to KUBE_UNAVAILABLE and returns a KubeError unchanged", () => {
  const withCode = (code: string): Error => Object.assign(new Error(code), { code });
  for (const code of ["ECONNREFUSED", "ECONNRESET", "EHOSTUNREACH", "ENOTFOUND", "ETIMEDOUT", "EPIPE"])
    assert.equal(networkError("List pods", withCode(code)).code, "KUBE_UNAVAILABLE", code);
  const aggregate = new AggregateError([withCode("ECONNREFUSED"), withCode("ENETUNREACH")], "");
  assert.equal(networkError("List pods", aggregate).code, "KUBE_UNAVAILABLE");
  assert.equal(networkError("List pods", withCode("CERT_HAS_EXPIRED")).code, "KUBE_FAILED");
  const kubeError = new KubeError("KUBE_TIMEOUT", "List pods", "x");
  assert.equal(networkError("List pods", kubeError), kubeError);
});
