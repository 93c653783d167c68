/**
 * Replays the recorded session of each supported protocol version into the current client and server. A session has
 * three connections: a full stream, a reconnect to the same server, and a scoped stream from another server. See
 * "Change the format" in proto/README.md for how to record a new version.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { must, systemClock } from "@bulrush/base";
import { parseKey, type Update, validateV1, valueFromPlain } from "@bulrush/model";
import {
  decodeClientMessage,
  decodeServerMessage,
  type KV,
  MIN_PROTOCOL_VERSION,
  PROTOCOL_VERSION,
  type ServerMessage,
} from "@bulrush/proto";
import { createSyncClient } from "@bulrush/sync-client";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { testReport } from "@bulrush/proto/testing";
import { WebSocketServer } from "ws";
import { FakeKind } from "./testing/fake-source.ts";
import { FakeTransport } from "./testing/fake-transport.ts";
import { memoryServer } from "./testing/memory-server.ts";

const VERSIONS = new URL("../../../proto/testdata/versions/", import.meta.url);
const EPOCHS = ["first", "first", "second"];
/** The recording has keys of a kind that clients do not know. A client must skip them. */
const RETIRED_PATH = /\/livemigrations\//;
const RETIRED_KEY = { type: "Resource", kind: "BGPFilter", namespace: "", name: "stand-in" } as const;
/** No scope has such a key, as the recorded scope has none of the retired kind. */
const UNSCOPED_KEY = { type: "ProfileLabels", name: "stand-in" } as const;
/** The index of the connection to the second server. */
const MOVED = 2;
const REPORT = testReport({
  protection: { workloads: 2, problems: [{ kind: "k", subject: "s", message: "m", remedy: "r" }], omitted: 0 },
});

/** The frames that each side sent on one connection, in base64. */
interface Connection {
  readonly client: string[];
  readonly server: string[];
}

/** One batch of updates is published before each connection. */
type Batches = readonly (readonly Update[])[];

function readBatches(version: string): Batches {
  const batches = JSON.parse(readFileSync(new URL(`${version}/updates.json`, VERSIONS), "utf8")) as object[];
  return batches.map((batch, index) =>
    Object.entries(batch).map(([path, plain]): Update => {
      const isRetired = RETIRED_PATH.test(path);
      const key = isRetired ? RETIRED_KEY : must(parseKey(path), `the key of ${path}`);
      const value = plain === null ? undefined : valueFromPlain(key, plain);
      return { key: isRetired ? UNSCOPED_KEY : key, path, value, revision: String(index + 1), type: "unknown" };
    }),
  );
}

const bytesOf = (frame: string): Buffer => Buffer.from(frame, "base64");

/** Feeds the client frames of one connection to a real server, and returns the server's frames. */
async function runServer(batches: Batches, index: number, [hello = "", ...replies]: readonly string[]) {
  const clock = new ManualClock(1_000_000);
  const kind = new FakeKind();
  kind.progress.position = { kind: kind.kind, revision: [BigInt(index + 1)], digest: { count: 2, modified: [1n] } };
  const epoch = must(EPOCHS[index], "an epoch");
  const { cache, server } = memoryServer(clock, { epoch, hasScopes: index === MOVED, kinds: [kind] });
  for (const updates of batches.slice(0, index + 1))
    cache.publish({ updates, status: "in-sync", nowMs: clock.nowMs() });
  const transport = new FakeTransport("10.0.0.1:4000");
  const received = (type: ServerMessage["type"]) =>
    waitFor(`a ${type} message`, () => transport.messages.some((message) => message.type === type));
  server.accept(transport);
  transport.sendBytes(bytesOf(hello));
  await received("status");
  await clock.advance(12_000);
  await received("ping");
  for (const reply of replies) transport.sendBytes(bytesOf(reply));
  const session = must(server.sessions()[0], "the session");
  const progress = { ...session.stream?.progress(), ...session.report };
  if (index === EPOCHS.length - 1) session.goodbye("draining", "Shutting down");
  server.close();
  return { frames: transport.frames.map((frame) => frame.toString("base64")), progress };
}

/** Connects a real client to a server that answers each hello with `respond`, and checks the state that it delivers. */
async function runClient(batches: Batches, respond: (index: number, hello: string) => Promise<readonly string[]>) {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  const connections: Connection[] = [];
  server.on("connection", (socket) => {
    const connection: Connection = { client: [], server: [] };
    connections.push(connection);
    socket.on("message", (frame: Buffer) => connection.client.push(frame.toString("base64")));
  });
  const delivered: Update[] = [];
  const client = createSyncClient({
    servers: [{ host: "127.0.0.1", port: (server.address() as AddressInfo).port }],
    hostname: "node-a",
    info: "recording",
    syncer: "felix",
    clock: systemClock(),
    random: () => 0.5,
    backoffInitialMs: 1,
    callbacks: {
      onUpdates: (updates) => void delivered.push(...updates),
      onStatusUpdated: () => {},
      onSequence: (sequence) => client.ack(sequence),
    },
  });
  client.report(REPORT);
  client.start();
  try {
    for (const index of batches.keys()) {
      await waitFor("a hello", () => connections[index]?.client[0] !== undefined);
      const connection = must(connections[index], "the connection");
      const socket = must([...server.clients].at(-1), "the socket");
      connection.server.push(...(await respond(index, must(connection.client[0], "the hello"))));
      for (const frame of connection.server) socket.send(bytesOf(frame));
      await waitFor(`the state and the replies of connection ${index}`, () => {
        const sent = batches.slice(0, index + 1).flat();
        const expected = index === MOVED ? kvsOf(connection.server) : sent;
        assert.deepEqual(stateAfter(delivered), stateAfter(expected.filter(({ path }) => !RETIRED_PATH.test(path))));
        const replies = connection.client.map((frame) => decodeClientMessage(bytesOf(frame)));
        const isAcknowledged = replies.some((reply) => reply.type === "ack" && reply.sequence === index + 1);
        return isAcknowledged && replies.some(({ type }) => type === "pong") && client.state().status === "in-sync";
      });
      if (index + 1 === MOVED) client.setScope({ allPeers: true, namespaces: ["shop"] });
      socket.close();
    }
    for (const { key, path, value } of delivered)
      if (value !== undefined) assert.deepEqual(validateV1(key, value), [], path);
    return connections;
  } finally {
    await client.stop();
    server.close();
  }
}

function kvsOf(frames: readonly string[]): KV[] {
  return frames
    .map((frame) => decodeServerMessage(bytesOf(frame)))
    .flatMap((message) => ("kvs" in message ? message.kvs : []));
}

function stateAfter(updates: readonly Pick<KV, "path" | "value">[]): Map<string, unknown> {
  const latest = new Map(updates.map(({ path, value }) => [path, value]));
  return new Map([...latest].filter(([, value]) => value !== undefined));
}

/** Returns true for a delta that has at most address notices, and for the position that version 7 kept for those. */
function isOnlyForNotices(message: ServerMessage): boolean {
  if (message.type === "position") return message.position.kind === "AddressChange";
  return message.type === "delta" && message.kvs.length === 0 && message.fromSequence === message.sequence;
}

/**
 * Decodes server frames, ignoring what the protocol leaves open: the order and chunking of snapshot KVs, and when address
 * notices are repeated.
 */
function normalize(frames: readonly string[]): unknown {
  const messages = frames.map((frame) => decodeServerMessage(bytesOf(frame))).filter((each) => !isOnlyForNotices(each));
  const kvs = messages.flatMap((message) => (message.type === "snapshot" ? message.kvs : []));
  return [new Map(kvs.map((kv) => [kv.path, kv])), messages.filter(({ type }) => type !== "snapshot")];
}

const sessionFile = (version: string): URL => new URL(`${version}/session.json`, VERSIONS);
const readSession = (version: string) => JSON.parse(readFileSync(sessionFile(version), "utf8")) as Connection[];

test("exactly the supported protocol versions have a recording", async () => {
  const version = String(PROTOCOL_VERSION);
  if (process.env["BULRUSH_REWRITE"] === "1" && !existsSync(sessionFile(version))) {
    const batches = readBatches(version);
    const session = await runClient(batches, async (index, hello) => (await runServer(batches, index, [hello])).frames);
    writeFileSync(sessionFile(version), `${JSON.stringify(session, null, 2)}\n`);
  }
  const versions = readdirSync(VERSIONS)
    .map(Number)
    .sort((a, b) => a - b);
  const supported = Array.from(
    { length: PROTOCOL_VERSION - MIN_PROTOCOL_VERSION + 1 },
    (_, i) => MIN_PROTOCOL_VERSION + i,
  );
  assert.deepEqual(versions, supported);
});

for (const version of readdirSync(VERSIONS)) {
  test(`the client follows a recorded server of protocol version ${version}`, async () => {
    const session = readSession(version);
    await runClient(readBatches(version), async (index, hello) => {
      const { client, server } = must(session[index], "a recorded connection");
      const recorded = decodeClientMessage(bytesOf(must(client[0], "the recorded hello")));
      assert.partialDeepStrictEqual(decodeClientMessage(bytesOf(hello)), { ...recorded, version: PROTOCOL_VERSION });
      return server;
    });
  });

  test(`the server serves a recorded client of protocol version ${version}`, async () => {
    for (const [index, { client, server }] of readSession(version).entries()) {
      const { frames, progress } = await runServer(readBatches(version), index, client);
      assert.deepEqual(normalize(frames), normalize(server));
      assert.partialDeepStrictEqual(progress, { appliedSequence: index + 1, ...REPORT });
    }
  });
}
