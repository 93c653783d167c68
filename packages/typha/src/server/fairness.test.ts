import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { serve } from "../testing/listening-server.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { dial, testHello } from "../testing/websocket-client.ts";
import type { Transport } from "./transport.ts";

test("an address that fills every slot loses one to another address and cannot take it back", async () => {
  const { port } = await serve(undefined, { maxConnections: 5 });
  const flood = (name: string) => dial(port, undefined, testHello(name), "127.0.0.2");
  const oldest = flood("a");
  await oldest.next("welcome");
  await Promise.all(["b", "c", "d", "e"].map((name) => flood(name).next("welcome")));
  await dial(port, undefined, testHello("elm")).next("welcome");
  assert.equal((await oldest.next("goodbye")).code, "rebalancing");
  assert.equal((await flood("f").next("reject")).code, "too-many-connections");
});

test("an agent with two streams is not a duplicate, and keeps its felix stream at the connection limit", async () => {
  const { port, server } = await serve(undefined, { maxConnections: 2 });
  await dial(port, undefined, testHello("oak"), "127.0.0.2").next("welcome");
  const hello = { ...testHello("oak"), syncer: "tunnel-ip-allocation", clientId: "second" } as const;
  const tunnel = dial(port, undefined, hello, "127.0.0.2");
  await tunnel.next("snapshot-end");
  assert.deepEqual(
    server.sessions().map((session) => server.isDuplicate(session)),
    [false, false],
  );
  await dial(port, undefined, testHello("elm")).next("welcome");
  assert.equal((await tunnel.next("goodbye")).code, "rebalancing");
});

test("silent and refused connections evict only connections of their own address", () => {
  const { server } = memoryServer(new ManualClock(0));
  const destroyed: string[] = [];
  const transport = (peer: string): Transport => ({
    peer,
    start() {},
    write() {},
    end() {},
    destroy: () => void destroyed.push(peer),
  });
  server.accept(transport("10.0.0.1:1"));
  for (let port = 1; port < 4096; port++) server.accept(transport(`10.0.0.9:${port}`));
  server.refuse(transport("10.0.0.9:5000"), "identity", "No certificate");
  server.accept(transport("10.0.0.2:1"));
  assert.deepEqual(destroyed, ["10.0.0.9:1", "10.0.0.9:2"]);
});
