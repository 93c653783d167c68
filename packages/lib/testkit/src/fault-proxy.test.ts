import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { FaultProxy } from "./fault-proxy.ts";
import { waitFor } from "./wait-for.ts";

async function proxyToEchoServer(t: TestContext): Promise<FaultProxy> {
  const server = createServer((socket) => socket.on("error", () => {}).pipe(socket));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const proxy = await FaultProxy.start((server.address() as AddressInfo).port);
  t.after(() => proxy.close());
  return proxy;
}

function ping(proxy: FaultProxy) {
  const client = { socket: connect(proxy.port, "127.0.0.1"), received: "" };
  client.socket.on("error", () => {}).on("data", (data) => (client.received += String(data)));
  client.socket.write("ping");
  return client;
}

async function roundTrip(proxy: FaultProxy) {
  const client = ping(proxy);
  await waitFor(() => client.received === "ping");
  return client;
}

for (const fault of ["silenceConnections", "stallConnections"] as const) {
  test(`${fault} blocks open connections without closing them, and forwards new ones`, async (t) => {
    const proxy = await proxyToEchoServer(t);
    const old = await roundTrip(proxy);
    proxy[fault]();
    old.socket.write("lost");
    await roundTrip(proxy);
    assert.deepEqual([old.received, old.socket.closed, proxy.servedBytes], ["ping", false, 8]);
  });
}

test("dropClients leaves the server side open", async (t) => {
  const proxy = await proxyToEchoServer(t);
  const old = await roundTrip(proxy);
  proxy.dropClients();
  await waitFor(() => old.socket.closed);
  await roundTrip(proxy);
  assert.equal(proxy.serverConnections, 2);
});

for (const fault of ["refuse", "blackHole"] as const) {
  test(`${fault} affects new connections until restore`, async (t) => {
    const proxy = await proxyToEchoServer(t);
    proxy[fault]();
    const blocked = ping(proxy);
    await waitFor(() => (fault === "refuse" ? blocked.socket.closed : proxy.serverConnections === 1));
    proxy.restore();
    await waitFor(() => blocked.socket.closed);
    assert.equal(blocked.received, "");
    await roundTrip(proxy);
  });
}
