import assert from "node:assert/strict";
import { test } from "node:test";
import { datastoreCodeOf, DatastoreError } from "./errors.ts";

test("datastoreCodeOf() returns DATASTORE_FAILED for unknown errors", () => {
  assert.equal(datastoreCodeOf(new DatastoreError("x", { code: "DATASTORE_EXPIRED" })), "DATASTORE_EXPIRED");
  assert.equal(datastoreCodeOf(new Error("x")), "DATASTORE_FAILED");
  assert.equal(datastoreCodeOf("x"), "DATASTORE_FAILED");
});
