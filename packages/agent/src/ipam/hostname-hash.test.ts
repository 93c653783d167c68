import assert from "node:assert/strict";
import { test } from "node:test";
import { hostnameHash } from "./hostname-hash.ts";

test("hostnameHash() returns the base32-encoded SHA3-256 digest", () => {
  assert.equal(hostnameHash("node-1"), "A3XPYDATRKB7Q4SM2O5FN4RXIHBFIL2PITFX26BAIP5XAB2X74CA");
});
