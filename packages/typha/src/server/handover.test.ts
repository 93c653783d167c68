import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import { FakeTransport } from "../testing/fake-transport.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { settingUpdate } from "../testing/updates.ts";
import { testHello } from "../testing/websocket-client.ts";
import type { ClientSession } from "./client-session.ts";
import type { SyncServer } from "./sync-server.ts";

interface Fixture {
  readonly clock: ManualClock;
  readonly cache: SnapshotCache;
  readonly server: SyncServer;
  readonly client: FakeTransport;
  readonly session: ClientSession;
  /** The cause of each shed that the server has reported. */
  readonly shed: readonly string[];
}

async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** Creates a server with one client that is in sync. */
async function createFixture(): Promise<Fixture> {
  const clock = new ManualClock(1_000_000);
  const shed: string[] = [];
  const { cache, server } = memoryServer(clock, { onShed: (_, cause) => shed.push(cause) });
  cache.publish({ updates: [settingUpdate("a=1@1")], status: "in-sync", nowMs: clock.nowMs() });
  const client = new FakeTransport("10.0.0.1:4000");
  server.accept(client);
  client.send(testHello("node-1"));
  await settle();
  const [session] = server.sessions();
  assert.ok(session !== undefined);
  client.messages.splice(0);
  return { clock, cache, server, client, session, shed };
}

function publish({ cache, clock }: Fixture, text: string): void {
  cache.publish({ updates: [settingUpdate(text)], nowMs: clock.nowMs() });
}

test("handOver() suggests other replicas and serves the client until it disconnects", async () => {
  const fixture = await createFixture();
  const { client, session, server, clock } = fixture;
  session.handOver("100 streams", ["10.0.0.2:5473", "10.0.0.3:5473"], "limit");
  session.handOver("again", [], "limit");
  publish(fixture, "a=2@2");
  await settle();
  const [goodbye, delta, ...rest] = client.messages;
  assert.ok(goodbye?.type === "goodbye");
  assert.deepEqual(
    [goodbye.code, goodbye.reason, goodbye.peers],
    ["rebalancing", "100 streams", ["10.0.0.2:5473", "10.0.0.3:5473"]],
  );
  assert.deepEqual([delta?.type, rest], ["delta", []], "deltas continue, and the goodbye is sent once");
  assert.ok(session.isLeaving);
  await clock.advance(4000);
  assert.equal(client.closed, false);
  client.hangUp();
  assert.deepEqual(server.sessions(), []);
  server.close();
});

test("handOver() closes the connection after five seconds without a second goodbye", async () => {
  const { client, session, server, clock } = await createFixture();
  session.handOver("100 streams", [], "limit");
  await settle();
  client.messages.splice(0);
  await clock.advance(6100);
  await settle();
  assert.equal(client.closed, true);
  assert.deepEqual(client.messages, []);
  server.close();
});

test("a drain does not wait for a handover to time out", async () => {
  const { client, session, server, clock } = await createFixture();
  session.handOver("100 streams", [], "limit");
  await settle();
  const drained = server.drain();
  await clock.advance(1100);
  await settle();
  assert.equal(client.closed, true);
  await drained;
  server.close();
});

test("a shed client is reported once, with the first cause", async () => {
  for (const cause of ["imbalance", "draining"]) {
    const { session, server, clock, shed } = await createFixture();
    if (cause === "imbalance") session.handOver("100 streams", [], cause);
    void server.drain();
    await clock.advance(6100);
    assert.deepEqual(shed, [cause]);
    server.close();
  }
});
