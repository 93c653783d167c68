import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import type { ServerMessage } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { formatServerAddress, type ServerAddress } from "./server-address.ts";
import {
  deltaOf,
  type Fixture,
  IN_SYNC,
  kv,
  POSITION,
  acceptReconnect,
  snapshotOf,
  startClient,
  sync,
  welcome,
} from "./testing/fixture.ts";
import { type Peer, ScriptedServer } from "./testing/scripted-server.ts";

interface MoveFixture extends Fixture {
  /** The list that the client discovers. */
  readonly servers: ServerAddress[];
  readonly server: ScriptedServer;
  readonly other: ScriptedServer;
  /** The connection to `server`, in sync at sequence 10 with a=1 and b=1. */
  readonly peer: Peer;
}

/** Starts two servers and a client synced to the first. The second is discoverable unless `isSingleServer` is set. */
async function startFixture(t: TestContext, { isSingleServer = false, options = {} } = {}): Promise<MoveFixture> {
  const [server, other] = [await ScriptedServer.start(), await ScriptedServer.start()];
  const servers: ServerAddress[] = [server.address];
  const fixture = startClient([], { servers: () => Promise.resolve(servers), staleLeaveMs: 10_000, ...options });
  t.after(async () => {
    await fixture.client.stop();
    await server.close();
    await other.close();
  });
  const peer = await sync(fixture, server);
  if (!isSingleServer) servers.push(other.address);
  return { ...fixture, servers, server, other, peer };
}

function goodbye(...peers: readonly ScriptedServer[]): ServerMessage {
  const names = peers.map(({ address }) => formatServerAddress(address));
  return { type: "goodbye", code: "rebalancing", reason: "200 streams", retryAfterMs: 60_000, peers: names };
}

/** Sends the ping of a stale server, and waits until the client has handled it. */
async function pingStale(peer: Peer): Promise<void> {
  peer.send({ type: "ping", sentAtMs: 1_030_000, staleSinceMs: 900_000 });
  await peer.next("pong");
}

test("ignores the old server's messages after sending a hello to the new server", async (t) => {
  const { client, recorder, other, peer } = await startFixture(t);
  peer.send(goodbye(other));
  const next = await other.accept();
  const hello = await next.next("hello");
  assert.deepEqual(hello.position, [POSITION]);
  peer.send(deltaOf(10, 11, kv("a", "old")));
  for (let i = 0; i < 50; i++) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(client.state().serverSequence, 10);
  next.send(welcome({ epoch: "e2", sequence: 5 }), ...snapshotOf(5, [kv("a"), kv("b")]), IN_SYNC);
  next.send(deltaOf(5, 6, kv("c")));
  await waitFor("the new server's delta is delivered", () => recorder.calls.includes("+c"));
  assert.deepEqual(recorder.takeUpdates(), ["+c"]);
});

test("continues the old stream if no other server accepts the client", async (t) => {
  const { client, recorder, other, peer } = await startFixture(t);
  peer.send(goodbye(other));
  const next = await other.accept();
  await next.next("hello");
  peer.send(deltaOf(10, 11, kv("c")));
  next.send({ type: "reject", code: "too-many-connections", reason: "400", retryAfterMs: 60_000, peers: [] });
  await waitFor("the old server's delta is delivered", () => recorder.calls.includes("+c"));
  assert.equal(client.state().phase, "streaming");
  assert.equal(client.state().lastError?.code, "SYNC_CLIENT_REJECTED");
});

test("completes a move if the old connection fails while dialing the new server", async (t) => {
  const { client, recorder, other, peer } = await startFixture(t);
  peer.send(goodbye(other));
  const next = await other.accept();
  peer.socket.destroy();
  await next.next("hello");
  next.send(welcome({ epoch: "e2", sequence: 5 }), ...snapshotOf(5, [kv("a"), kv("b")]), IN_SYNC);
  await waitFor("the new server's snapshot is received", () => client.state().serverSequence === 5);
  await waitFor("the sequence number is delivered", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.takeUpdates(), []);
});

test("moves from a stale server to a fresh server", async (t) => {
  const { client, clock, other, peer } = await startFixture(t);
  await pingStale(peer);
  // With random = 0.5, the client leaves at the first ping after 5 s, which is half of `staleLeaveMs`.
  await clock.advance(4900);
  await pingStale(peer);
  assert.equal(client.state().staleSinceMs, 900_000);
  assert.equal(other.accepted, 0);
  await clock.advance(100);
  await pingStale(peer);
  const next = await other.accept();
  await next.next("hello");
  next.send(welcome({ epoch: "e2", sequence: 5 }), ...snapshotOf(5, [kv("a"), kv("b")]), IN_SYNC);
  await peer.closed;
  assert.equal(client.state().staleSinceMs, undefined);
  assert.equal(client.state().counts.moves, 1);
});

test("stays with a stale server and keeps its state until another server is fresh", async (t) => {
  const { client, clock, recorder, other, peer } = await startFixture(t);
  await pingStale(peer);
  await clock.advance(5000);
  await pingStale(peer);
  const next = await other.accept();
  await next.next("hello");
  next.send(
    welcome({ epoch: "e2", sequence: 5, staleSinceMs: 899_000 }),
    ...snapshotOf(5, [kv("a", "older")]),
    IN_SYNC,
  );
  await next.closed;
  await waitFor("the other server is rejected as stale", () => client.state().lastError?.code === "SYNC_CLIENT_STALE");
  assert.match(client.state().lastError?.message ?? "", /typha-1 has been stale since 1970/);
  assert.deepEqual(recorder.take(), []);
  peer.send(deltaOf(10, 11, kv("c")));
  await waitFor("the old server's delta is delivered", () => recorder.calls.includes("+c"));
  // The retry delay is 30 s. With random = 0.5, jitter subtracts 25%.
  await clock.advance(22_400);
  await pingStale(peer);
  assert.equal(other.accepted, 1);
  await clock.advance(200);
  await pingStale(peer);
  const retry = await other.accept();
  await retry.next("hello");
  retry.send(welcome({ epoch: "e2", sequence: 6 }), ...snapshotOf(6, [kv("a"), kv("b")]), IN_SYNC);
  await waitFor("the client has moved", () => client.state().counts.moves === 1);
});

test("follows a stale server that admits its position when it has no other server", async (t) => {
  const fixture = await startFixture(t, { isSingleServer: true });
  fixture.peer.socket.destroy();
  const second = await acceptReconnect(fixture, fixture.server);
  assert.deepEqual((await second.next("hello")).position, [POSITION]);
  second.send(welcome({ epoch: "e2", staleSinceMs: 1000 }), ...snapshotOf(10, [kv("a")]), IN_SYNC);
  await waitFor("the stale server's snapshot is applied", () => fixture.recorder.calls.includes("-b"));
  assert.equal(fixture.client.state().staleSinceMs, 1000);
});

test("dials a second server in parallel after a host is unresponsive for one second", async (t) => {
  const sockets: Socket[] = [];
  const silentServer = createServer((socket) => void sockets.push(socket));
  await new Promise<void>((resolve) => silentServer.listen(0, "127.0.0.1", resolve));
  const server = await ScriptedServer.start();
  const silentAddress = { host: "127.0.0.1", port: (silentServer.address() as AddressInfo).port, nodeName: "n1" };
  const fixture = startClient([silentAddress, server.address], { nodeName: "n1" });
  const { client, clock } = fixture;
  t.after(async () => {
    await client.stop();
    for (const socket of sockets) socket.destroy();
    silentServer.close();
    await server.close();
  });
  await waitFor("the unresponsive host is dialed", () => sockets.length === 1);
  await clock.advance(1000);
  await sync(fixture, server);
  assert.equal(client.state().counts.failures, 0);
});

test("ends the backoff early when the server list changes", async (t) => {
  const server = await ScriptedServer.start();
  let servers: ServerAddress[] = [];
  let onChange = (): void => undefined;
  let isSubscribed = false;
  const source = {
    list: () => Promise.resolve(servers),
    subscribe: (callback: () => void) => {
      onChange = callback;
      isSubscribed = true;
      return () => void (isSubscribed = false);
    },
  };
  const fixture = startClient([], { servers: source, backoffInitialMs: 3_600_000, backoffMaxMs: 3_600_000 });
  const { client, clock } = fixture;
  t.after(async () => {
    await client.stop();
    await server.close();
    assert.equal(isSubscribed, false);
  });
  await waitFor("the client backs off", () => client.state().phase === "waiting");
  servers = [server.address];
  onChange();
  await clock.advance(499);
  assert.equal(server.accepted, 0);
  await clock.advance(1);
  await sync(fixture, server);
});

/** Starts a server that accepts TCP and never responds. `dialed` resolves when it has a request. */
async function startHungServer(t: TestContext): Promise<{ address: ServerAddress; dialed: Promise<unknown> }> {
  const server = createServer().listen(0, "127.0.0.1");
  t.after(() => void server.close());
  await once(server, "listening");
  const dialed = once(server, "connection").then(([socket]) => once(socket, "data"));
  return { address: { host: "127.0.0.1", port: (server.address() as AddressInfo).port }, dialed };
}

test("finds a server that starts while the only known one hangs", async (t) => {
  const hung = await startHungServer(t);
  const server = await ScriptedServer.start();
  let servers = [hung.address];
  const fixture = startClient([], { servers: () => Promise.resolve(servers) });
  t.after(async () => {
    await fixture.client.stop();
    await server.close();
  });
  await hung.dialed;
  servers = [server.address];
  await fixture.clock.advance(6000);
  await sync(fixture, server);
});

test("continues the old stream after a reject while another attempt hangs", async (t) => {
  const { clock, recorder, other, peer } = await startFixture(t);
  const hung = await startHungServer(t);
  const peers = [formatServerAddress(hung.address)];
  peer.send({ type: "goodbye", code: "rebalancing", reason: "200 streams", retryAfterMs: 60_000, peers });
  await hung.dialed;
  await clock.advance(1000);
  const next = await other.accept();
  await next.next("hello");
  peer.send(deltaOf(10, 11, kv("c")));
  next.send({ type: "reject", code: "too-many-connections", reason: "400", retryAfterMs: 60_000, peers: [] });
  await waitFor("the old server's delta is delivered", () => recorder.calls.includes("+c"));
});

for (const [condition, podRevision] of [
  ["lacks it too", 40n],
  ["states no revision", undefined],
] as const)
  test(`stays while a pod is overdue and the other server ${condition}, and moves once that has the pod`, async (t) => {
    const { client, clock, other, peer } = await startFixture(t);
    other.podRevision = podRevision;
    client.expectPod(41n);
    await clock.advance(3000);
    const probe = await other.accept();
    probe.websocket.on("message", () => assert.fail("The client asked for a snapshot"));
    await probe.closed;
    assert.equal(client.state().phase, "streaming");
    other.podRevision = 41n;
    await clock.advance(1000);
    const next = await other.accept();
    await next.next("hello");
    next.send(welcome({ epoch: "e2" }));
    await peer.closed;
    assert.equal(client.state().counts.moves, 1);
  });

/** Starts a client whose stale server made it try two others: one still hangs, and `other` was stale too. */
async function startStalledMove(t: TestContext): Promise<MoveFixture & { readonly dials: () => number }> {
  const hung = await startHungServer(t);
  let dials = 0;
  // The client loads its certificates at the start of each attempt.
  const tls = (): void => void dials++;
  const fixture = await startFixture(t, { options: { nodeName: "n1", tls } });
  const { clock, servers, other, peer } = fixture;
  servers.push({ ...hung.address, nodeName: "n1" });
  await pingStale(peer);
  await clock.advance(5000);
  await pingStale(peer);
  await hung.dialed;
  await clock.advance(1000);
  const next = await other.accept();
  await next.next("hello");
  next.send(welcome({ epoch: "e2", staleSinceMs: 899_000 }));
  await next.closed;
  dials = 0;
  return { ...fixture, dials: () => dials };
}

test("asks a stale server for a snapshot no sooner because another attempt hangs", async (t) => {
  const { clock, peer, dials } = await startStalledMove(t);
  await clock.advance(22_000);
  assert.equal(dials(), 0);
  await pingStale(peer);
  await clock.advance(1000);
  assert.equal(dials(), 1);
});

test("dials a new server without a retry delay while another attempt hangs", async (t) => {
  const { clock, servers, dials } = await startStalledMove(t);
  const added = await startHungServer(t);
  servers.push(added.address);
  await clock.advance(1000);
  assert.equal(dials(), 1);
  await added.dialed;
});

test("retries a server for an overdue pod while another attempt hangs", async (t) => {
  const { client, clock, dials } = await startStalledMove(t);
  client.expectPod(41n);
  await clock.advance(4000);
  assert.equal(dials(), 1);
});

test("retries a server when it loses its stream while another attempt hangs", async (t) => {
  const { client, clock, servers, peer, dials } = await startStalledMove(t);
  servers.shift();
  peer.socket.destroy();
  await waitFor("the stream is lost", () => client.state().phase === "connecting");
  await clock.advance(1000);
  assert.equal(dials(), 1);
});
