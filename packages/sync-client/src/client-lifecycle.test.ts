import assert from "node:assert/strict";
import { test } from "node:test";
import type { KV } from "@bulrush/proto";
import { recordingLogger, waitFor } from "@bulrush/testkit";
import { deltaOf, kv, acceptReconnect, snapshotOf, startClient, sync, welcome } from "./testing/fixture.ts";
import { ScriptedServer } from "./testing/scripted-server.ts";
import { startFixture } from "./testing/client-fixture.ts";

test("stop() closes the connection, cancels all timers and prevents further callbacks", async (t) => {
  const server = await ScriptedServer.start();
  t.after(() => server.close());
  const fixture = startClient([server.address]);
  const { client, clock, recorder } = fixture;
  const peer = await sync(fixture, server);
  let unblock = (): void => undefined;
  recorder.gate = new Promise((resolve) => {
    unblock = resolve;
  });
  peer.send(deltaOf(10, 11, kv("c")), deltaOf(11, 12, kv("d")));
  await waitFor("both deltas are received", () => client.state().serverSequence === 12);
  const stopped = client.stop();
  unblock();
  await stopped;
  await peer.closed;
  assert.equal(client.state().phase, "stopped");
  assert.equal(clock.pending, 0);
  const calls = recorder.take();
  assert.deepEqual(calls, ["+c"], "only the in-flight callback ran");
  await clock.advance(100_000);
  assert.equal(server.accepted, 1);
});

test("stop() works while the client is backing off or dialing", async () => {
  const { client, clock } = startClient([{ host: "127.0.0.1", port: 1 }]);
  await waitFor("the client backs off", () => client.state().phase === "waiting");
  await client.stop();
  assert.equal(clock.pending, 0);
  const dialing = startClient([{ host: "127.0.0.1", port: 1 }]);
  await dialing.client.stop();
  assert.equal(dialing.clock.pending, 0);
});

test("skips unrecognized keys, and logs at most one warning in five minutes", async (t) => {
  const logger = recordingLogger();
  const fixture = await startFixture(t, { logger, readTimeoutMs: 10_000_000 });
  const { clock, recorder, server } = fixture;
  const peer = await sync(fixture, server);
  const kvAtPath = (path: string): KV => ({ path, value: "v", revision: "", updateType: "new" });
  peer.send(deltaOf(10, 11, kvAtPath("/calico/v9/x"), kv("c"), kvAtPath("/other")));
  await waitFor("the change is delivered", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.take(), ["+c", "#"]);
  assert.deepEqual(
    logger.records.filter(({ level }) => level === "warn").map(({ fields }) => fields),
    [{ path: "/calico/v9/x" }],
  );
  await clock.advance(300_000);
  peer.send(deltaOf(11, 12, kvAtPath("/third")));
  await waitFor("the third key is skipped", () => recorder.calls.includes("#"));
  assert.equal(logger.records.filter(({ level }) => level === "warn").length, 2);
});

test("converts a legacy policy key to the current key and a tier field", async (t) => {
  const fixture = await startFixture(t);
  const { recorder, server } = fixture;
  const peer = await sync(fixture, server);
  const path = "/calico/v1/policy/tier/security/policy/ns%2fweb";
  peer.send(deltaOf(10, 11, { path, value: { selector: "all()" }, revision: "1", updateType: "new" }));
  await waitFor("the policy is delivered", () => recorder.calls.includes("#"));
  assert.deepEqual(recorder.state.get("/calico/v1/policy/NetworkPolicy/ns/web"), {
    selector: "all()",
    tier: "security",
  });
});

test("onStateChange() reports every phase change", async (t) => {
  const phases: string[] = [];
  const fixture = await startFixture(t, { onStateChange: ({ phase }) => void phases.push(phase) });
  const peer = await sync(fixture, fixture.server);
  peer.socket.destroy();
  const second = await acceptReconnect(fixture, fixture.server);
  await second.next("hello");
  second.send(welcome(), ...snapshotOf(10, []));
  await waitFor("the client has reconnected", () => fixture.client.state().phase === "streaming");
  const expected = "connecting handshake snapshot streaming waiting connecting handshake snapshot streaming";
  assert.equal(phases.join(" "), expected);
});
