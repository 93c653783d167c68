import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { WebSocketServer } from "ws";
import { startClient } from "./testing/fixture.ts";

async function connectExpectingError(t: TestContext, server: Server): Promise<{ code: string; message: string }> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { client } = startClient([{ host: "127.0.0.1", port: (server.address() as AddressInfo).port }]);
  t.after(async () => {
    await client.stop();
    server.closeAllConnections();
    server.close();
  });
  await waitFor("the client reports an error", () => client.state().lastError !== undefined);
  const { lastError } = client.state();
  assert.ok(lastError);
  return lastError;
}

test("reports an upgrade error for an ordinary HTTP server", async (t) => {
  const { code, message } = await connectExpectingError(
    t,
    createServer((_request, response) => response.writeHead(404).end()),
  );
  assert.equal(code, "SYNC_CLIENT_UPGRADE");
  assert.match(message, /404/);
});

test("reports an upgrade error for a non-HTTP server", async (t) => {
  const server = createServer();
  server.on("connection", (socket) => socket.end("SSH-2.0-OpenSSH\r\n"));
  const { code, message } = await connectExpectingError(t, server);
  assert.equal(code, "SYNC_CLIENT_UPGRADE");
  assert.match(message, /127\.0\.0\.1:\d+.*HTTP/);
});

test("a redirect is not followed", async (t) => {
  const server = createServer((_request, response) => response.writeHead(302, { location: "ws://127.0.0.1:1/" }).end());
  assert.equal((await connectExpectingError(t, server)).code, "SYNC_CLIENT_UPGRADE");
});

test("rejects a WebSocket server that lacks the sync subprotocol", async (t) => {
  const server = createServer();
  new WebSocketServer({ server, handleProtocols: () => false });
  const { code, message } = await connectExpectingError(t, server);
  assert.equal(code, "SYNC_CLIENT_UPGRADE");
  assert.match(message, /subprotocol/);
});
