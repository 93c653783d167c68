import assert from "node:assert/strict";
import { test } from "node:test";
import type { Hello } from "@bulrush/proto";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { ServerConnection } from "./connection.ts";
import { ScriptedServer } from "./testing/scripted-server.ts";

/** A large client message, used to fill the socket buffers. */
const HELLO: Hello = {
  type: "hello",
  version: 1,
  hostname: "h".repeat(253),
  syncer: "felix",
  info: "\u20ac".repeat(512),
  clientId: "c".repeat(64),
};

test("disconnects after the write timeout when the server stops reading", async (t) => {
  const server = await ScriptedServer.start();
  t.after(() => server.close());
  const clock = new ManualClock();
  let lost: Error | undefined;
  let isOpen = false;
  const connection = new ServerConnection({
    address: server.address,
    tls: undefined,
    clock,
    dialTimeoutMs: 1000,
    readTimeoutMs: 60_000,
    writeTimeoutMs: 250,
    onOpen: () => {
      isOpen = true;
    },
    onMessage: () => undefined,
    onLost: (error) => {
      lost = error;
    },
  });
  const peer = await server.accept();
  await waitFor("the connection is open", () => isOpen);
  connection.send(HELLO);
  await peer.next("hello");
  await clock.advance(1000);
  assert.equal(lost, undefined, "a completed write cancels its timeout");
  peer.websocket.pause();
  // Send enough to fill the kernel's send and receive buffers, which are a few megabytes each.
  for (let i = 0; i < 10_000; i++) connection.send(HELLO);
  await clock.advance(249);
  assert.equal(lost, undefined);
  await clock.advance(1);
  assert.match(String(lost), /accepted no data for 250 ms/);
  assert.equal(clock.pending, 0);
});
