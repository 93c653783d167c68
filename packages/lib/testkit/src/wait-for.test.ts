import assert from "node:assert/strict";
import { test } from "node:test";
import { waitFor } from "./wait-for.ts";

test("retries after false and after an error, and returns any other result", async () => {
  const attempts = [() => false as const, () => assert.fail("not yet"), () => 0];
  assert.equal(await waitFor(() => (attempts.shift() ?? assert.fail())()), 0);
});

test("reports the description, the last error and the diagnostics on timeout", async () => {
  const waiting = waitFor("a route", () => assert.fail("no route"), { timeoutMs: 1, diagnostics: () => "log tail" });
  await assert.rejects(waiting, /a route\nno route\nlog tail$/);
});

test("stops when onRetry throws", async () => {
  const waiting = waitFor(() => false, { onRetry: () => assert.fail("exited") });
  await assert.rejects(waiting, { message: "exited" });
});
