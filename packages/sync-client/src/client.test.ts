import assert from "node:assert/strict";
import { once } from "node:events";
import { Socket } from "node:net";
import { createServer, type AddressInfo } from "node:net";
import { test } from "node:test";
import { frameMessage, PROTOCOL_VERSION, type ServerMessage } from "@bulrush/proto";
import { recordingLogger, waitFor } from "@bulrush/testkit";
import { formatServerAddress } from "./server-address.ts";
import {
  deltaOf,
  deletedKV,
  IN_SYNC,
  kv,
  POSITION,
  positionOf,
  acceptReconnect,
  startClient,
  sync,
  skipBackoff,
  welcome,
  RESYNC,
  snapshotOf,
} from "./testing/fixture.ts";
import { type Peer, ScriptedServer } from "./testing/scripted-server.ts";
import { startFixture } from "./testing/client-fixture.ts";

test("sends a hello, delivers the snapshot, status and deltas in order, and sends an ack", async (t) => {
  const { client, recorder, server } = await startFixture(t);
  const peer = await server.accept();
  const hello = await peer.next("hello");
  assert.deepEqual(hello, {
    type: "hello",
    version: PROTOCOL_VERSION,
    hostname: "node-a",
    syncer: "felix",
    info: "test/1",
    clientId: hello.clientId,
  });
  assert.match(hello.clientId, /^[0-9a-f]{32}$/);
  peer.send(welcome(), ...snapshotOf(10, [kv("a"), kv("b")]), IN_SYNC);
  await waitFor("the snapshot is delivered", () => recorder.calls.at(-1) === "#");
  assert.deepEqual(recorder.take(), ["resync", "+a", "+b", "in-sync", "#"]);
  peer.send(deltaOf(10, 12, kv("a", "2"), kv("c")), deltaOf(12, 13, deletedKV("b")));
  await waitFor("the changes are delivered", () => recorder.calls.includes("-b"));
  await waitFor("the sequence number is delivered", () => recorder.calls.at(-1) === "#");
  assert.deepEqual(
    recorder.take().filter((call) => call !== "#"),
    ["~a", "+c", "-b"],
  );
  assert.deepEqual(
    recorder.state,
    new Map([
      ["/calico/v1/config/a", "2"],
      ["/calico/v1/config/c", "1"],
    ]),
  );
  client.ack(recorder.sequence);
  assert.deepEqual(await peer.next("ack"), { type: "ack", sequence: 13 });
  const state = client.state();
  assert.equal(state.phase, "streaming");
  assert.equal(state.serverName, "typha-1");
  assert.equal(state.status, "in-sync");
  assert.equal(state.serverSequence, 13);
  assert.equal(state.counts.receivedKVs, 5);
});

test("reconnects without redelivering updates", async (t) => {
  const fixture = await startFixture(t);
  const { client, recorder, server } = fixture;
  const first = await sync(fixture, server);
  client.ack(recorder.sequence);
  await first.next("ack");
  first.socket.destroy();
  const second = await acceptReconnect(fixture, server);
  assert.deepEqual(recorder.take(), [], "a disconnect triggers no callback");
  const hello = await second.next("hello");
  assert.deepEqual(hello.position, [POSITION]);
  second.send(welcome({ sequence: 11 }), ...snapshotOf(11, [kv("a", "2"), kv("b")]), IN_SYNC);
  assert.deepEqual(await second.next("ack"), { type: "ack", sequence: 10 }, "the last ack is resent");
  await waitFor("the change is delivered", () => recorder.calls.includes("in-sync"));
  assert.deepEqual(recorder.takeUpdates(), ["~a"]);
});

test("delivers only the differences in another server's snapshot, and defers deletions until in-sync", async (t) => {
  const fixture = await startFixture(t);
  const { client, recorder, server } = fixture;
  const first = await sync(fixture, server);
  const oldSequence = recorder.sequence;
  first.socket.destroy();
  const second = await acceptReconnect(fixture, server);
  await second.next("hello");
  second.send(welcome({ epoch: "e2", sequence: 5 }), ...snapshotOf(5, [kv("a"), kv("c")]), RESYNC);
  await waitFor("the snapshot is delivered", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.take(), ["resync", "+c", "#"]);
  client.ack(oldSequence);
  second.send(IN_SYNC);
  await waitFor("the status is delivered", () => recorder.calls.length === 2);
  assert.deepEqual(recorder.take(), ["-b", "in-sync"]);
  client.ack(recorder.sequence);
  assert.deepEqual(await second.next("ack"), { type: "ack", sequence: 5 }, "the ack for the old epoch is dropped");
  assert.equal(client.state().counts.synthesizedDeletes, 1);
});

test("deletes no keys while the server is not in sync", async (t) => {
  const fixture = await startFixture(t);
  const { recorder, server } = fixture;
  const first = await sync(fixture, server);
  first.socket.destroy();
  const second = await acceptReconnect(fixture, server);
  await second.next("hello");
  second.send(welcome({ epoch: "e2", sequence: 0 }), ...snapshotOf(0, []), {
    type: "status",
    sequence: 0,
    status: "resync",
  });
  await waitFor("the snapshot is delivered", () => recorder.calls.includes("#"));
  second.socket.destroy();
  const third = await acceptReconnect(fixture, server);
  const hello = await third.next("hello");
  assert.deepEqual(hello.position, [POSITION]);
  third.send(welcome({ epoch: "e2", sequence: 0 }), ...snapshotOf(0, []), deltaOf(0, 1, kv("a"), kv("b")), IN_SYNC);
  await waitFor("the server is in sync", () => recorder.calls.includes("in-sync"));
  assert.deepEqual(
    recorder.take().filter((call) => call !== "#"),
    ["resync", "in-sync"],
  );
});

test("does not deliver an interrupted snapshot, but sends the position that covers it", async (t) => {
  const fixture = await startFixture(t);
  const { client, recorder, server } = fixture;
  const first = await sync(fixture, server);
  first.socket.destroy();
  const second = await acceptReconnect(fixture, server);
  await second.next("hello");
  const newer = { ...POSITION, revision: [80], epoch: "e2" };
  second.send(welcome({ epoch: "e2" }), positionOf(newer), { type: "snapshot", kvs: [kv("a", "9")] });
  await waitFor("part of the snapshot is received", () => client.state().counts.receivedKVs === 3);
  assert.deepEqual(recorder.take(), ["resync"]);
  second.socket.destroy();
  const third = await acceptReconnect(fixture, server);
  assert.deepEqual((await third.next("hello")).position, [newer]);
});

/** Server responses to a hello that violate the protocol, as [title, messages, expected error]. */
const PROTOCOL_VIOLATIONS: readonly (readonly [string, readonly ServerMessage[], RegExp])[] = [
  ["a snapshot before the welcome", [{ type: "snapshot", kvs: [] }], /snapshot message during the handshake phase/],
  ["a ping before the welcome", [{ type: "ping", sentAtMs: 1 }], /ping message during the handshake phase/],
  ["two welcomes", [welcome(), welcome()], /welcome message during the snapshot phase/],
  [
    "a reject after the welcome",
    [welcome(), { type: "reject", code: "internal", reason: "", retryAfterMs: 0, peers: [] }],
    /reject message during the snapshot phase/,
  ],
  ["another syncer", [welcome({ syncer: "bgp" })], /syncer bgp, expected felix/],
  ["a position before the welcome", [positionOf(POSITION)], /unexpected position message/],
  [
    "positions for too many kinds",
    [welcome(), ...Array.from({ length: 65 }, (_, i) => positionOf({ kind: `Kind${i}`, revision: [1] }))],
    /positions for more than 64 kinds/,
  ],
  ["a newer version", [welcome({ version: PROTOCOL_VERSION + 1 })], /protocol version \d+, but this client requires/],
  ["an older version", [welcome({ version: 2 })], /protocol version 2, but this client requires/],
  ["a delta during the snapshot", [welcome(), deltaOf(10, 11)], /delta message during the snapshot phase/],
  ["a status during the snapshot", [welcome(), IN_SYNC], /status message during the snapshot phase/],
  ["too few KVs", [welcome(), { type: "snapshot-end", sequence: 10, count: 1 }], /0 snapshot KVs, but reported 1/],
  ["a snapshot of another sequence", [welcome(), ...snapshotOf(11, [])], /snapshot at sequence 11, expected 10/],
  [
    "a second snapshot",
    [welcome(), ...snapshotOf(10, []), ...snapshotOf(10, [])],
    /snapshot message during the streaming phase/,
  ],
  ["a gap", [welcome(), ...snapshotOf(10, []), deltaOf(11, 12)], /11 to 12, but the client is at 10/],
  [
    "a repeated delta",
    [welcome(), ...snapshotOf(10, []), deltaOf(10, 11), deltaOf(10, 11)],
    /10 to 11, but the client is at 11/,
  ],
  [
    "a delta with a decreasing sequence number",
    [welcome(), ...snapshotOf(10, []), deltaOf(10, 9)],
    /10 to 9, but the client is at 10/,
  ],
  [
    "a status for a future sequence number",
    [welcome(), ...snapshotOf(10, []), { ...IN_SYNC, sequence: 11 } as ServerMessage],
    /status for sequence 11, but the client is at 10/,
  ],
];

for (const [name, messages, pattern] of PROTOCOL_VIOLATIONS)
  test(`reconnects when the server sends ${name}`, async (t) => {
    const fixture = await startFixture(t);
    const peer = await fixture.server.accept();
    await peer.next("hello");
    peer.send(...messages);
    await peer.closed;
    const next = await acceptReconnect(fixture, fixture.server);
    await next.next("hello");
    const { lastError } = fixture.client.state();
    assert.equal(lastError?.code, "SYNC_CLIENT_PROTOCOL");
    assert.match(lastError.message, pattern);
  });

const INVALID_FRAMES: readonly (readonly [string, (peer: Peer) => void, RegExp])[] = [
  ["a malformed frame", (peer) => peer.websocket.send(Buffer.from([0, 0xc1])), /Bad message from 127/],
  [
    "a client's message",
    (peer) => peer.websocket.send(Buffer.from([0, 0x92, 0x03, 0x01])),
    /must not send ack messages/,
  ],
  ["a text message", (peer) => peer.websocket.send("hello"), /text message/],
  ["an oversized frame", (peer) => peer.socket.write(Buffer.from("827f0000000001000001", "hex")), /Max payload size/],
  ["a frame that violates RFC 6455", (peer) => peer.socket.write(Buffer.from("f200", "hex")), /RSV/],
];

for (const [name, send, pattern] of INVALID_FRAMES)
  test(`disconnects when the server sends ${name}`, async (t) => {
    const { client, server } = await startFixture(t);
    const peer = await server.accept();
    send(peer);
    await peer.closed;
    await waitFor("the client reports an error", () => client.state().lastError !== undefined);
    const { lastError } = client.state();
    assert.equal(lastError?.code, "SYNC_CLIENT_PROTOCOL");
    assert.match(lastError.message, pattern);
  });

test("replies to a ping and records that the server is stale", async (t) => {
  const fixture = await startFixture(t);
  const peer = await sync(fixture, fixture.server);
  peer.send({ type: "ping", sentAtMs: 123, staleSinceMs: 45 });
  assert.deepEqual(await peer.next("pong"), { type: "pong", pingSentAtMs: 123 });
  assert.equal(fixture.client.state().staleSinceMs, 45);
});

test("disconnects from a silent server exactly at the read timeout", async (t) => {
  const fixture = await startFixture(t, { readTimeoutMs: 1000 });
  const { client, clock, server } = fixture;
  const peer = await sync(fixture, server);
  await clock.advance(900);
  peer.send({ type: "ping", sentAtMs: 1 });
  await peer.next("pong");
  await clock.advance(999);
  assert.equal(client.state().phase, "streaming");
  await clock.advance(1);
  assert.equal(client.state().lastError?.code, "SYNC_CLIENT_TIMEOUT");
  assert.match(client.state().lastError?.message ?? "", /was silent for 1000 ms/);
  const next = await acceptReconnect(fixture, server);
  assert.deepEqual((await next.next("hello")).position, [POSITION]);
});

test("keeps a connection on which one message takes longer than the read timeout to arrive", async (t) => {
  const fixture = await startFixture(t, { readTimeoutMs: 1000 });
  const { client, clock, server } = fixture;
  const peer = await sync(fixture, server);
  const emit = t.mock.method(Socket.prototype, "emit");
  for (const byte of frameMessage({ type: "ping", sentAtMs: 1 })) {
    await clock.advance(900);
    assert.equal(client.state().phase, "streaming");
    emit.mock.resetCalls();
    peer.socket.write(Uint8Array.of(byte));
    await waitFor("the byte arrives", () =>
      emit.mock.calls.some((call) => call.this !== peer.socket && String(call.arguments[0]) === "data"),
    );
  }
  await peer.next("pong");
});

for (const [pingIntervalMs, readTimeoutMs, silenceMs] of [
  // The effective timeout is the larger of the configured timeout and three ping intervals.
  [45_000, undefined, 135_000],
  [10_000, undefined, 30_000],
  [500, undefined, 30_000],
  [10_000, 5000, 30_000],
  [45_000, 200_000, 200_000],
  // The ping interval is capped at ten minutes.
  [86_400_000, undefined, 1_800_000],
] as const)
  test(`times out after ${silenceMs} ms with pingIntervalMs=${pingIntervalMs} and readTimeoutMs=${readTimeoutMs}`, async (t) => {
    const fixture = await startFixture(t, readTimeoutMs === undefined ? {} : { readTimeoutMs });
    const { client, clock, server, recorder } = fixture;
    const peer = await server.accept();
    await peer.next("hello");
    peer.send(welcome({ pingIntervalMs }), ...snapshotOf(10, [kv("a")]), IN_SYNC);
    await waitFor("the client is in sync", () => recorder.calls.includes("in-sync"));
    await clock.advance(silenceMs - 1);
    assert.equal(client.state().phase, "streaming");
    await clock.advance(1);
    assert.match(client.state().lastError?.message ?? "", new RegExp(`was silent for ${silenceMs} ms`));
  });

test("applies the read timeout when the server does not respond to the hello", async (t) => {
  const { client, clock, server } = await startFixture(t);
  const peer = await server.accept();
  await peer.next("hello");
  await clock.advance(29_999);
  assert.equal(client.state().phase, "handshake");
  await clock.advance(1);
  assert.equal(client.state().lastError?.code, "SYNC_CLIENT_TIMEOUT");
});

test("restarts the read timeout when the server pings before the welcome", async (t) => {
  const { client, clock, server } = await startFixture(t);
  const peer = await server.accept();
  await peer.next("hello");
  await clock.advance(20_000);
  await new Promise((resolve) => peer.websocket.once("pong", resolve).ping());
  await clock.advance(29_999);
  assert.equal(client.state().phase, "handshake");
  await clock.advance(1);
  assert.equal(client.state().lastError?.code, "SYNC_CLIENT_TIMEOUT");
});

test("waits three minutes for a host that accepts TCP but does not respond", async (t) => {
  const silentServer = createServer(() => undefined);
  await new Promise<void>((resolve) => silentServer.listen(0, "127.0.0.1", resolve));
  const { client, clock } = startClient([{ host: "127.0.0.1", port: (silentServer.address() as AddressInfo).port }]);
  t.after(async () => {
    await client.stop();
    silentServer.close();
  });
  const [socket] = await once(silentServer, "connection");
  await once(socket, "data");
  await clock.advance(179_999);
  assert.equal(client.state().counts.failures, 0);
  assert.equal(client.state().phase, "connecting");
  await clock.advance(1);
  assert.match(client.state().lastError?.message ?? "", /did not respond for 180000 ms/);
});

test("waits for retryAfterMs before reconnecting after a reject", async (t) => {
  const fixture = await startFixture(t);
  const { client, clock, server } = fixture;
  const peer = await server.accept();
  await peer.next("hello");
  peer.send({
    type: "reject",
    code: "too-many-connections",
    reason: "limit 400 reached",
    retryAfterMs: 20_000,
    peers: [],
  });
  await waitFor("the client backs off", () => client.state().phase === "waiting");
  assert.deepEqual(client.state().lastError, {
    code: "SYNC_CLIENT_REJECTED",
    message: "Server rejected this client (too-many-connections): limit 400 reached",
    atMs: 1_000_000,
  });
  await clock.advance(19_999);
  assert.equal(server.accepted, 1);
  // With random = 0.5, jitter adds 25% to the requested delay.
  await clock.advance(8000);
  await server.accept();
  assert.equal(server.accepted, 2);
});

test("moves to a peer listed in a goodbye", async (t) => {
  const fixture = await startFixture(t);
  const { client, recorder, server } = fixture;
  const other = await ScriptedServer.start();
  t.after(() => other.close());
  const peer = await sync(fixture, server);
  peer.send({
    type: "goodbye",
    code: "draining",
    reason: "rollout",
    retryAfterMs: 60_000,
    peers: ["nonsense", formatServerAddress(other.address)],
  });
  const next = await other.accept();
  assert.deepEqual((await next.next("hello")).position, [POSITION]);
  assert.equal(client.state().phase, "streaming", "the old stream stays open until the new server accepts the client");
  next.send(welcome({ epoch: "e2", sequence: 3 }), ...snapshotOf(3, [kv("a"), kv("b")]), IN_SYNC);
  assert.equal(await peer.closed, 1000);
  await waitFor("the client has moved", () => client.state().serverSequence === 3);
  assert.deepEqual([client.state().counts.moves, client.state().counts.failures], [1, 0]);
  await waitFor("the sequence is delivered", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.takeUpdates(), []);
});

test("waits for retryAfterMs after a goodbye from the only server", async (t) => {
  const fixture = await startFixture(t);
  const { client, clock, server } = fixture;
  const peer = await sync(fixture, server);
  peer.send({ type: "goodbye", code: "draining", reason: "rollout", retryAfterMs: 8000, peers: [] });
  peer.websocket.close(1001);
  await waitFor("the client backs off", () => client.state().phase === "waiting");
  assert.match(client.state().lastError?.message ?? "", /ended the stream \(draining\): rollout/);
  await clock.advance(7999);
  assert.equal(server.accepted, 1);
  await clock.advance(5000);
  await server.accept();
});

for (const [code, warnings] of [
  ["draining", 0],
  ["fell-behind", 1],
] as const) {
  test(`losing the server after a ${code} goodbye logs ${warnings} warnings`, async (t) => {
    const logger = recordingLogger();
    const fixture = await startFixture(t, { logger });
    const peer = await sync(fixture, fixture.server);
    peer.send({ type: "goodbye", code, reason: "test", retryAfterMs: 8000, peers: [] });
    peer.websocket.close(1001);
    await waitFor("the client backs off", () => fixture.client.state().phase === "waiting");
    assert.equal(logger.records.filter(({ level }) => level === "warn").length, warnings);
  });
}

test("backs off exponentially when a server closes each stream right after accepting it", async (t) => {
  const fixture = await startFixture(t);
  const { server } = fixture;
  const gaps: number[] = [];
  for (let i = 0; i < 12; i++) {
    const peer = await server.accept();
    await peer.next("hello");
    peer.send(welcome(), ...snapshotOf(10, []));
    peer.websocket.close();
    gaps.push(await skipBackoff(fixture));
  }
  // The backoff doubles from 500 ms to 30 s. With random = 0.5, jitter subtracts 25%.
  assert.deepEqual(gaps, [375, 750, 1500, 3000, 6000, 12_000, 22_500, 22_500, 22_500, 22_500, 22_500, 22_500]);
});

test("resets the backoff after a stable stream", async (t) => {
  const fixture = await startFixture(t);
  const { clock, server } = fixture;
  const delays: number[] = [];
  for (let i = 0; i < 4; i++) {
    const peer = await server.accept();
    peer.socket.destroy();
    delays.push(await skipBackoff(fixture));
  }
  const peer = await sync(fixture, server);
  await clock.advance(10_000);
  peer.socket.destroy();
  delays.push(await skipBackoff(fixture));
  assert.deepEqual(delays, [375, 750, 1500, 3000, 375]);
});

test("retries refused connections until a server becomes available", async (t) => {
  const servers = [{ host: "127.0.0.1", port: 1 }];
  const fixture = startClient([], { servers: () => Promise.resolve(servers) });
  const { client } = fixture;
  t.after(() => client.stop());
  for (let i = 0; i < 5; i++) {
    await waitFor("the client tried", () => client.state().counts.failures > i);
    assert.equal(client.state().lastError?.code, "SYNC_CLIENT_CONNECT");
    await skipBackoff(fixture);
  }
  const server = await ScriptedServer.start();
  t.after(() => server.close());
  servers.push(server.address);
  await skipBackoff(fixture);
  await sync(fixture, server);
});

test("retries failed discovery and falls back to the last server list", async (t) => {
  const server = await ScriptedServer.start();
  t.after(() => server.close());
  let listServers: () => Promise<(typeof server.address)[]> = () => Promise.resolve([]);
  const fixture = startClient([], { servers: () => listServers() });
  const { client } = fixture;
  t.after(() => client.stop());
  await waitFor("the client backs off", () => client.state().phase === "waiting");
  assert.equal(client.state().lastError?.message, "No sync servers found");
  listServers = () => Promise.reject(new Error("forbidden"));
  await fixture.clock.advance(1000);
  await waitFor("the client tried again", () => client.state().counts.failures >= 3);
  assert.equal(client.state().lastError?.code, "SYNC_CLIENT_DISCOVERY");
  listServers = () => Promise.resolve([server.address]);
  await skipBackoff(fixture);
  const peer = await sync(fixture, server);
  listServers = () => Promise.reject(new Error("forbidden"));
  peer.socket.destroy();
  await acceptReconnect(fixture, server);
});

test("applies backpressure for a slow consumer and delivers the latest value of each key", async (t) => {
  const fixture = await startFixture(t, { maxPendingUpdates: 1000 });
  const { client, recorder, server } = fixture;
  const peer = await sync(fixture, server);
  let unblock = (): void => undefined;
  recorder.gate = new Promise((resolve) => {
    unblock = resolve;
  });
  // Send 24 MB as repeated 1 KB updates of the same 2,000 keys, 400 KVs per message.
  const filler = "x".repeat(1000);
  let sequence = 10;
  for (let i = 0; i < 60; i++) {
    const kvs = Array.from({ length: 400 }, (_, j) => kv(`k${(i * 400 + j) % 2000}`, `${i} ${filler}`));
    peer.send(deltaOf(sequence, sequence + 1, ...kvs));
    sequence++;
  }
  await waitFor("the pending update limit is exceeded", () => client.state().counts.receivedKVs > 1000);
  for (let i = 0; i < 200; i++) await new Promise((resolve) => setImmediate(resolve));
  // After the socket is paused, only data that was already read can still arrive.
  assert.ok(client.state().counts.receivedKVs < 6000, `${client.state().counts.receivedKVs} received`);
  recorder.gate = undefined;
  unblock();
  await waitFor("everything is received", () => client.state().serverSequence === sequence);
  const last = (): string => String(recorder.state.get("/calico/v1/config/k1999"));
  await waitFor("everything is delivered", () => last().startsWith("59 ") && recorder.calls.at(-1) === "#");
  for (let key = 0; key < 2000; key++) {
    const value = recorder.state.get(`/calico/v1/config/k${key}`) as string;
    assert.equal(value.split(" ")[0], String(55 + Math.floor(key / 400)));
  }
});

test("keeps reading a held snapshot that exceeds the pending update limit", async (t) => {
  const fixture = await startFixture(t, { maxPendingUpdates: 2 });
  const { client, recorder, server } = fixture;
  (await sync(fixture, server)).socket.destroy();
  const peer = await acceptReconnect(fixture, server);
  await peer.next("hello");
  peer.send(welcome({ epoch: "e2" }), { type: "snapshot", kvs: [kv("c"), kv("d"), kv("e")] });
  await waitFor("the chunk is received", () => client.state().counts.receivedKVs === 5);
  assert.deepEqual(recorder.take(), ["resync"]);
  peer.send({ type: "snapshot-end", sequence: 10, count: 3 }, IN_SYNC);
  await waitFor("the client is in sync", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.take(), ["+c", "+d", "+e", "-a", "-b", "in-sync", "#"]);
});
