import assert from "node:assert/strict";
import { test } from "node:test";
import { failedWith, NftError } from "./errors.ts";

test("failedWith() matches the errno of a failed operation", () => {
  const failures = [{ index: 0, operation: "add-set ip t s", errno: 17, errnoName: "EEXIST" }];
  const error = new NftError("The kernel rejected the nftables transaction", {
    code: "NFT_REFUSED",
    op: "Run transaction",
    failures,
  });
  assert.ok(failedWith(error, "EEXIST"));
  assert.ok(!failedWith(error, "ENOENT"));
  assert.ok(!failedWith(new Error("EEXIST"), "EEXIST"));
});
