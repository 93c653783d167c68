import assert from "node:assert/strict";
import { ProtoError } from "../sync/errors.ts";

/** Asserts that `call` throws a ProtoError and returns that error. */
export function catchProto(call: () => unknown): ProtoError {
  try {
    call();
  } catch (error) {
    assert.ok(error instanceof ProtoError, `Expected a ProtoError, got ${String(error)}`);
    return error;
  }
  assert.fail("Expected a ProtoError, but nothing was thrown");
}
