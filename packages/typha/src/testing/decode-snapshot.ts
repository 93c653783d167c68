import assert from "node:assert/strict";
import type { StreamPart } from "@bulrush/calc";
import { decodeServerMessage, type KV } from "@bulrush/proto";
import { assembleSnapshot, type SnapshotSection } from "../scope/scope-snapshot.ts";

/** Assembles a scoped snapshot, and returns the KVs that a client decodes from it. */
export function decodeSnapshot(parts: readonly StreamPart[]): KV[] {
  return decodeSections([...assembleSnapshot(parts)]);
}

/** Returns the KVs that a client decodes from the sections of a snapshot. */
export function decodeSections(sections: readonly SnapshotSection[]): KV[] {
  return sections.flatMap(({ frames, kvCount }) => {
    const messages = frames.map((frame) => decodeServerMessage(withoutHeader(frame)));
    const kvs = messages.flatMap((message) => (message.type === "snapshot" ? message.kvs : []));
    assert.equal(kvs.length, kvCount);
    return kvs;
  });
}

/** Removes the WebSocket header, whose size follows from its second byte (RFC 6455 section 5.2). */
function withoutHeader(frame: Buffer): Buffer {
  if (frame[1] === 127) return frame.subarray(10);
  return frame.subarray(frame[1] === 126 ? 4 : 2);
}
