import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { test } from "node:test";
import { base64Url, sha224 } from "./hash.ts";

test("base64Url() and sha224() agree with node:crypto for every length", () => {
  for (let length = 0; length < 70; length++) {
    const bytes = randomBytes(length);
    assert.equal(base64Url(bytes), bytes.toString("base64url"));
    assert.equal(base64Url(sha224(bytes)), createHash("sha224").update(bytes).digest("base64url"));
  }
});

test("sha224() produces the known ID of the all() selector", () => {
  assert.equal(`s:${base64Url(sha224("s:all()"))}`, "s:5y5I3VdRZfDU01O--xXAPx2yxCQQqMf0M6IWug");
});

test("sha224() hashes UTF-8 text and inputs of varying length", () => {
  for (const text of ["", "a", "\u00e9\u20ac\u{1f600}", "x".repeat(55), "x".repeat(56), "\u20ac".repeat(5000), "b"])
    assert.equal(base64Url(sha224(text)), createHash("sha224").update(text, "utf8").digest("base64url"));
  for (const length of [119, 120, 128, 1000, 100_000, 3]) {
    const bytes = randomBytes(length);
    assert.equal(base64Url(sha224(bytes)), createHash("sha224").update(bytes).digest("base64url"));
  }
});

test("the browser implementation agrees with node:crypto", async (t) => {
  const getBuiltinModule = t.mock.method(process, "getBuiltinModule", () => undefined);
  const browser = await import(new URL("hash.ts?browser", import.meta.url).href);
  assert.equal(getBuiltinModule.mock.callCount(), 1);
  for (const data of ["", "grüße", new Uint8Array(200).fill(255)])
    assert.equal(browser.base64Url(browser.sha224(data)), createHash("sha224").update(data).digest("base64url"));
});
