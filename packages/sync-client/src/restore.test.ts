import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { waitFor } from "@bulrush/testkit";
import type { RestoredState } from "./options.ts";
import { type Fixture, IN_SYNC, kv, POSITION, RESYNC, snapshotOf, startClient, welcome } from "./testing/fixture.ts";
import { type Peer, ScriptedServer } from "./testing/scripted-server.ts";

const SAVED = [POSITION, { kind: "NetworkSet", revision: [70] }];
const RESTORED: RestoredState = { kvs: [kv("a"), kv("b")], position: SAVED };

async function startRestoredClient(
  t: TestContext,
): Promise<Fixture & { readonly peer: Peer; readonly server: ScriptedServer }> {
  const server = await ScriptedServer.start();
  const fixture = startClient([server.address], {}, RESTORED);
  t.after(async () => {
    await fixture.client.stop();
    await server.close();
  });
  return { ...fixture, peer: await server.accept(), server };
}

test("restore() includes the restored state in the first hello and does not redeliver it", async (t) => {
  const { client, peer, recorder } = await startRestoredClient(t);
  const hello = await peer.next("hello");
  assert.deepEqual([hello.position, client.position()], [SAVED, SAVED]);
  peer.send(welcome(), ...snapshotOf(10, [kv("a"), kv("b")]), IN_SYNC);
  await waitFor("the status is delivered", () => recorder.calls.includes("in-sync"));
  assert.deepEqual(
    recorder.take().filter((call) => call !== "#" && call !== "resync"),
    ["in-sync"],
  );
});

test("deletes restored keys that the server lacks only once the server is in sync", async (t) => {
  const { peer, recorder } = await startRestoredClient(t);
  await peer.next("hello");
  peer.send(welcome(), ...snapshotOf(10, [kv("a", "2")]), RESYNC);
  await waitFor("the snapshot is delivered", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.take(), ["resync", "~a", "#"]);
  peer.send(IN_SYNC);
  await waitFor("the status is delivered", () => recorder.calls.includes("in-sync"));
  assert.deepEqual(recorder.take(), ["-b", "in-sync"]);
});

test("a client that knows no position still declares that it has state", async (t) => {
  const server = await ScriptedServer.start();
  const fixture = startClient([server.address], {}, { kvs: [kv("a")], position: [] });
  t.after(async () => {
    await fixture.client.stop();
    await server.close();
  });
  const peer = await server.accept();
  assert.deepEqual((await peer.next("hello")).position, []);
});
