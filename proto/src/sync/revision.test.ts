import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeClientMessage, decodeServerMessage, encodeMessage } from "./codec.ts";
import { type Hello, MAX_REVISION_DIGITS, PROTOCOL_VERSION } from "./message.ts";
import { type DecodedPosition, decodePosition, encodePosition, isOlder, parseRevision } from "./revision.ts";

const GKE = 1_750_000_000_000_000_001n;

test("parseRevision() reads one number per resource type, and a part that is not decimal as 0", () => {
  for (const [text, expected] of [
    ["17", [17n]],
    ["1750000000000000001", [GKE]],
    ["340282366920938463463374607431768211456", [2n ** 128n]],
    ["17@cdf818194e3a8c32", [17n]],
    ["12/345", [12n, 345n]],
    ["12/", [12n, 0n]],
    ...["", "-1", "1e3", "7f", "0x10", "012", " 1"].map((opaque) => [opaque, [0n]] as const),
  ] as const)
    assert.deepEqual(parseRevision(text), expected, text);
});

test("revisions compare as KEP-5504 defines: by length, and then as text", () => {
  const texts = ["1", "9", "10", "999999999999999", "9007199254740992", "9007199254740993", `${GKE}`, `${GKE + 1n}`];
  for (const a of texts)
    for (const b of texts) {
      const expected = a.length === b.length ? a < b : a.length < b.length;
      assert.equal(isOlder(parseRevision(a), parseRevision(b)), expected, `${a} < ${b}`);
    }
});

test("a position keeps long revisions, and has 0 for them in the fields that release 0.2.0 reads", () => {
  const position: DecodedPosition = {
    kind: "Profile",
    revision: [GKE, 7n],
    digest: { count: 2, modified: [GKE - 1n] },
  };
  const message = decodeServerMessage(encodeMessage({ type: "position", position: encodePosition(position) }));
  assert.ok(message.type === "position");
  assert.deepEqual(decodePosition(message.position), position);
  assert.deepEqual([message.position.revision, message.position.digest?.modified], [[0, 7], [0]]);
  assert.deepEqual(encodePosition({ kind: "Tier", revision: [7n] }), { kind: "Tier", revision: [7] });
});

test("a hello has room for the longest revisions of 40 kinds", () => {
  const revision = [10n ** BigInt(MAX_REVISION_DIGITS) - 1n];
  const each = encodePosition({ kind: "K".repeat(64), revision, digest: { count: 1, modified: revision } });
  const position = Array.from({ length: 40 }, () => each);
  const names = { hostname: "n".repeat(253), info: "bulrush-agent", clientId: "c" };
  const hello: Hello = { type: "hello", version: PROTOCOL_VERSION, syncer: "felix", ...names, position };
  assert.deepEqual(decodeClientMessage(encodeMessage(hello)), hello);
});
