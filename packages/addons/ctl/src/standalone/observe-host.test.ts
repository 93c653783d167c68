import assert from "node:assert/strict";
import { test } from "node:test";
import { differingKeys } from "./observe-host.ts";

test("a pending change matches its manifest, but not a directory in which it has been confirmed", () => {
  const read = { policy: { hashes: ["with deadline", "without deadline"] } };
  const differing = (hash: string, isComplete: boolean): string[] =>
    differingKeys(read, { kvs: [{ path: "policy", hash }], isComplete });
  assert.deepEqual(differing("without deadline", false), []);
  assert.deepEqual(differing("with deadline", true), []);
  assert.deepEqual(differing("without deadline", true), ["policy"]);
});
