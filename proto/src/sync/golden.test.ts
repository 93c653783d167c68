import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { catchProto } from "../testing/catch-proto.ts";
import { decodeMessage, encodeMessage, frameMessage } from "./codec.ts";
import { type DecodeLimits, SERVER_MESSAGE_LIMITS } from "./limits.ts";
import type { ServerMessage, SyncMessage } from "./message.ts";
import { MESSAGE_TABLES } from "./tables.ts";

const LIMITS: DecodeLimits = { ...SERVER_MESSAGE_LIMITS, from: "either" };
const GOLDEN_DIRECTORY = new URL("../../testdata/golden/", import.meta.url);

interface Golden {
  readonly message: SyncMessage;
  /** False for decode-only frames, which represent another encoder or protocol version. */
  readonly isRoundTrip: boolean;
}

const hello = { type: "hello", version: 1, hostname: "node-a", syncer: "felix", info: "agent/0.1", clientId: "c-01" };
const scope = { allPeers: true, namespaces: ["shop"] };
const TIMESTAMP_MS = 1_700_000_000_000;

const GOLDEN: Readonly<Record<string, Golden>> = {
  hello: roundTrip({ ...hello, resume: { epoch: "e-1", sequence: 300 } } as SyncMessage),
  "hello-first": roundTrip(hello as SyncMessage),
  "hello-digests": roundTrip({
    ...hello,
    version: 1,
    resume: { epoch: "e-1", sequence: 300 },
    digests: "AAECAwQFBgcICQoLDA0ODw==",
    revision: 500,
  } as SyncMessage),
  "newer-hello": decodeOnly({ ...hello, version: 4, info: "agent/9" } as SyncMessage),
  "short-hello": decodeOnly(hello as SyncMessage),
  pong: roundTrip({ type: "pong", pingSentAtMs: TIMESTAMP_MS }),
  ack: roundTrip({ type: "ack", sequence: 301 }),
  "ack-protection": roundTrip({
    type: "ack",
    sequence: 301,
    isClean: true,
    protection: { workloads: 2, problems: [{ kind: "k", subject: "s", message: "m", remedy: "r" }], omitted: 0 },
  }),
  "node-report-bgp": roundTrip({
    type: "node-report",
    flowLogs: false,
    unprotectedPods: 0,
    rejected: [],
    omitted: 0,
    bgp: {
      sessions: [{ address: "a", source: "m", state: "s", error: "" }],
      problems: ["p"],
      sessionCount: 3,
      establishedCount: 2,
      problemCount: 1,
    },
  }),
  "node-report-notices": decodeOnly({
    type: "node-report",
    flowLogs: false,
    unprotectedPods: 0,
    rejected: [],
    omitted: 0,
    notices: { listed: [{ kind: "k", subject: "s", message: "m", remedy: "r" }], omitted: 3 },
  }),
  "node-report": decodeOnly({
    type: "node-report",
    flowLogs: true,
    unprotectedPods: 2,
    rejected: [{ policy: "p", reason: "r" }],
    omitted: 0,
  }),
  "flow-report": decodeOnly({ type: "flow-report" }),
  "name-request": roundTrip({ type: "name-request", id: 1, lookups: [{ address: "::1", fromAgeMs: 5, toAgeMs: 2 }] }),
  "name-reply": roundTrip({ type: "name-reply", id: 1, names: ["{}", ""] }),
  "flow-request": roundTrip({ type: "flow-request", id: 1, query: "{}" }),
  "flow-page": roundTrip({ type: "flow-page", id: 1, text: "{", isLast: false }),
  "ack-zstd": decodeOnly({ type: "ack", sequence: 301 }),
  welcome: roundTrip({
    type: "welcome",
    version: 1,
    epoch: "e-1",
    syncer: "felix",
    resume: "snapshot",
    sequence: 300,
    connectionId: "k-1",
    serverName: "typha-1",
  }),
  "hello-scoped": roundTrip({ ...hello, version: 2, scope, addressesSinceMs: TIMESTAMP_MS } as SyncMessage),
  scope: roundTrip({ type: "scope", scope }),
  "welcome-scoped": roundTrip({
    type: "welcome",
    version: 2,
    epoch: "e-1",
    syncer: "felix",
    resume: "snapshot",
    sequence: 300,
    connectionId: "k-1",
    serverName: "typha-1",
    scoped: true,
  }),
  "delta-addresses": roundTrip({
    type: "delta",
    fromSequence: 1,
    sequence: 2,
    kvs: [],
    seenAtMs: TIMESTAMP_MS,
    addresses: [
      { address: "10.0.0.1", isOwned: true },
      { address: "fd00::1", isOwned: false, releasedBy: "node-b" },
    ],
  }),
  "welcome-pings": roundTrip({
    type: "welcome",
    version: 1,
    epoch: "e-1",
    syncer: "felix",
    resume: "deltas",
    sequence: 300,
    connectionId: "k-1",
    serverName: "typha-1",
    pingIntervalMs: 45_000,
  }),
  snapshot: roundTrip({
    type: "snapshot",
    kvs: [
      {
        path: "/calico/v1/netset/a",
        value: { nets: ["10.0.0.0/24"], labels: new Map([["team", "x"]]) },
        revision: "7",
        updateType: "new",
      },
      { path: "/calico/v1/netset/b", value: { nets: [], labels: new Map() }, revision: "8", updateType: "new" },
      {
        path: "/calico/resources/v3/projectcalico.org/nodes/n",
        value: { kind: "Node", metadata: { name: "n", labels: { zone: "z" } } },
        revision: "9",
        updateType: "new",
      },
    ],
  }),
  "snapshot-end": roundTrip({ type: "snapshot-end", sequence: 300, count: 3 }),
  delta: roundTrip({
    type: "delta",
    fromSequence: 300,
    sequence: 302,
    kvs: [
      { path: "/calico/v1/netset/a", value: undefined, revision: "10", updateType: "deleted" },
      {
        path: "/calico/v1/policy/tier/t/metadata",
        value: { order: 100, defaultAction: "Pass" },
        revision: "11",
        updateType: "updated",
      },
    ],
    seenAtMs: TIMESTAMP_MS,
  }),
  status: roundTrip({ type: "status", sequence: 302, status: "in-sync" }),
  ping: roundTrip({ type: "ping", sentAtMs: TIMESTAMP_MS, upstreamAgeMs: 500, sequence: 302 }),
  "ping-stale": roundTrip({
    type: "ping",
    sentAtMs: TIMESTAMP_MS,
    upstreamAgeMs: 120_000,
    sequence: 302,
    staleSinceMs: TIMESTAMP_MS - 120_000,
  }),
  reject: roundTrip({
    type: "reject",
    code: "too-many-connections",
    reason: "full",
    retryAfterMs: 5000,
    peers: ["10.0.0.2:5473"],
  }),
  goodbye: roundTrip({
    type: "goodbye",
    code: "draining",
    reason: "rollout",
    retryAfterMs: 0,
    peers: ["10.0.0.2:5473", "[fd00::2]:5473"],
  }),
  "newer-goodbye": decodeOnly({ type: "goodbye", code: "internal", reason: "later", retryAfterMs: 0, peers: [] }),
};

function roundTrip(message: SyncMessage): Golden {
  return { message, isRoundTrip: true };
}

function decodeOnly(message: SyncMessage): Golden {
  return { message, isRoundTrip: false };
}

/** Reads the bytes of a hex file, ignoring `#` comments and whitespace. */
function readGolden(name: string): Buffer {
  const text = readFileSync(new URL(`${name}.hex`, GOLDEN_DIRECTORY), "utf8");
  return Buffer.from(text.replaceAll(/#.*$/gm, "").replaceAll(/\s/g, ""), "hex");
}

test("golden frames cover every message, and every file is used", () => {
  assert.deepEqual(
    readdirSync(GOLDEN_DIRECTORY).sort(),
    Object.keys(GOLDEN)
      .map((name) => `${name}.hex`)
      .sort(),
  );
  assert.deepEqual(
    [...new Set(Object.values(GOLDEN).map(({ message }) => message.type))].sort(),
    Object.keys(MESSAGE_TABLES).sort(),
  );
});

for (const [name, { message, isRoundTrip }] of Object.entries(GOLDEN)) {
  test(`decodeMessage() decodes the golden frame ${name}`, () => {
    assert.deepEqual(decodeMessage(readGolden(name), LIMITS), message);
  });

  if (isRoundTrip)
    test(`encodeMessage() produces the golden frame ${name}`, () => {
      assert.equal(encodeMessage(message).toString("hex"), readGolden(name).toString("hex"));
    });

  test(`decodeMessage() rejects every truncation of ${name}`, () => {
    const frame = readGolden(name);
    for (let length = 0; length < frame.length; length++) {
      const error = catchProto(() => decodeMessage(frame.subarray(0, length), LIMITS));
      const expected = name === "ack-zstd" && length > 5 ? "PROTO_BAD_COMPRESSION" : "PROTO_TRUNCATED";
      assert.equal(error.code, expected, `${length} bytes`);
    }
  });
}

test("frameMessage() puts the header before the frame, in one buffer", () => {
  const { message } = GOLDEN.delta as { message: ServerMessage };
  const frame = readGolden("delta");
  assert.equal(frame.length, 0x75);
  const framed = frameMessage(message);
  assert.equal(framed.toString("hex"), `8275${frame.toString("hex")}`);
  assert.equal(framed.buffer.byteLength, framed.length, "the frame does not share its buffer");
});
