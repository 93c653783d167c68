import assert from "node:assert/strict";
import { test } from "node:test";
import type { EncodedPod } from "./encoded-pod.ts";
import { protobufCodec } from "./protobuf.ts";

// These tests cover values that the JSON API cannot create. The e2e suite checks the codec against a real API server.

/** Encodes a length-delimited protobuf field of fewer than 128 bytes as a Latin-1 string. */
function field(id: number, content: string): string {
  return String.fromCharCode(id * 8 + 2, content.length) + content;
}

function decodePod(metadata: string): unknown {
  const bytes = Buffer.from(`k8s\0${field(1, field(2, "Pod"))}${field(2, field(1, metadata))}`, "latin1");
  return (protobufCodec.decode(bytes) as EncodedPod).decode();
}

test("replaces invalid UTF-8 in an annotation", () => {
  const pod = decodePod(field(12, field(1, "a") + field(2, "\xff")));
  assert.deepEqual(pod, { metadata: { annotations: { a: "\ufffd" } } });
});

test("tolerates a zero timestamp and a timestamp beyond the range of Date", () => {
  const pod = decodePod(field(8, "") + field(9, `\x08${"\xff".repeat(8)}\x01`));
  assert.deepEqual(pod, { metadata: { creationTimestamp: null, deletionTimestamp: "9999-12-31T23:59:59Z" } });
});

test("rejects a field that extends beyond its message", () => {
  assert.throws(() => decodePod(field(1, "name").slice(0, -1)), /truncated Pod/);
});
