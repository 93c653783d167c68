/** Checks what the sync server allows a client whose token has proved its node. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { Hello } from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import { FakeTransport } from "../testing/fake-transport.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { testHello } from "../testing/websocket-client.ts";

function start(t: TestContext) {
  const { cache, server } = memoryServer(new ManualClock(0), { hasScopes: true });
  cache.publish({ updates: [], status: "in-sync", nowMs: 0 });
  t.after(() => server.close());
  /** All clients have one address, as behind a NAT gateway. `answer` is "welcome", or the code of the rejection. */
  return async (node: string, hostname: string, fields: Partial<Hello> = { scope: SCOPE }) => {
    const transport = Object.assign(new FakeTransport("10.0.0.1:4000"), { node });
    server.accept(transport);
    transport.send({ ...testHello(hostname), ...fields });
    while (transport.messages.length === 0) await turn();
    const [first] = transport.messages;
    return { transport, answer: first?.type === "reject" ? first.code : first?.type };
  };
}

const SCOPE = { allPeers: false, namespaces: [] };

test("a node may use only its own name, alone or before a slash", async (t) => {
  const connect = start(t);
  for (const hostname of ["n1", "n1/tool", "n1/n2"]) assert.equal((await connect("n1", hostname)).answer, "welcome");
  for (const hostname of [
    "n10",
    "n10/tool",
    "n",
    "n2",
    "N1",
    "n1.example.com",
    "n1-b",
    "an1",
    "n2/n1",
    "n2/n1/",
    "/n1",
  ])
    assert.equal((await connect("n1", hostname)).answer, "identity", hostname);
});

test("a node cannot ask for the full stream", async (t) => {
  assert.equal((await start(t)("n1", "n1", {})).answer, "identity");
});

test("a node has at most 16 streams under all its names, and takes none from another node", async (t) => {
  const connect = start(t);
  const streams = [];
  for (let i = 0; i < 16; i++) streams.push(await connect("n1", `n1/${i}`));
  assert.deepEqual(new Set(streams.map(({ answer }) => answer)), new Set(["welcome"]));
  assert.equal((await connect("n1", "n1/16")).answer, "too-many-connections");
  assert.equal((await connect("n10", "n10")).answer, "welcome");
  streams[0]?.transport.hangUp();
  assert.equal((await connect("n1", "n1/16")).answer, "welcome");
});
