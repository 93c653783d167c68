import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGE, TXN } from "./rpc.ts";

test("decodes IDs and revisions with all 64 bits, counters as numbers, and absent fields as defaults", () => {
  const response = RANGE.response.decode(Buffer.from("0a0e08ffffffffffffffffff01189601", "hex"));
  assert.deepEqual(response, {
    header: { cluster_id: 2n ** 64n - 1n, revision: 150n },
    kvs: [],
    more: false,
    count: 0,
  });
  assert.equal(RANGE.response.decode(Buffer.alloc(0)).header, undefined);
});

test("encodes a comparison with zero, which selects a member of etcd's oneof", () => {
  const compare = [{ result: 0, target: 0, key: Buffer.from("a"), version: 0 }];
  assert.equal(TXN.request.encode({ compare, success: [] }).toString("hex"), "0a09080010001a01612000");
});

test("rejects a truncated message", () => {
  assert.throws(() => RANGE.response.decode(Buffer.from("120774", "hex")), { code: "DATASTORE_MALFORMED" });
});
