import assert from "node:assert/strict";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import { systemClock } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { silentLogger } from "../log/create-logger.ts";
import { serveHttp } from "./server.ts";

/** Starts a server that leaves its responses to the test. */
async function start(t: TestContext): Promise<{ port: number; responses: ServerResponse[] }> {
  const responses: ServerResponse[] = [];
  const server = serveHttp({
    name: "test",
    handler: (_, response) => responses.push(response),
    host: "localhost",
    port: 0,
    clock: systemClock(),
    logger: silentLogger,
  });
  t.after(() => server.close());
  return { port: (await server.listening).port, responses };
}

for (const localAddress of ["127.0.0.2", "127.0.0.1"]) {
  test(`idle connections from ${localAddress} neither block nor interrupt requests from 127.0.0.1`, async (t) => {
    const { port, responses } = await start(t);
    const first = fetch(`http://127.0.0.1:${port}/`);
    await waitFor("the first request", () => responses.length === 1);
    const idle = Array.from({ length: 200 }, () =>
      connect({ host: "127.0.0.1", port, localAddress }).on("error", () => {}),
    );
    await waitFor("the excess to be closed", () => idle.filter(({ closed }) => !closed).length < 64);
    const second = fetch(`http://127.0.0.1:${port}/`);
    await waitFor("the second request", () => responses.length === 2);
    for (const response of responses) response.end();
    assert.deepEqual([(await first).status, (await second).status], [200, 200]);
  });
}

test("a connection that pipelines many requests is closed", async (t) => {
  const { port, responses } = await start(t);
  const socket = connect(port, "127.0.0.1");
  socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n".repeat(100));
  await once(socket, "close");
  assert.equal(responses.length, 4);
});
