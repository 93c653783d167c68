import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { connect } from "node:tls";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { ManualClock, tempDirectory, testRandom } from "@bulrush/testkit";
import { fetchLoad } from "../rebalance/fetch-load.ts";
import { certificateFile } from "../testing/certificates.ts";
import { clientTls } from "../testing/websocket-client.ts";
import { SyncListener } from "./listener.ts";
import { RateLimitedLog } from "./rate-limited-log.ts";
import { MAX_REPLICA_CONNECTIONS, REPLICA_CONNECTION_LIFETIME_MS, ReplicaConnections } from "./replica-connections.ts";
import { createServerMetrics } from "./server-metrics.ts";
import type { SyncTlsSettings } from "./tls-material.ts";

const LOAD = { instance: "i", streams: 0, types: {}, nodeTypes: {}, limit: 400, acceptsClients: true };

/** Returns the settings of a replica, with a CA file of its own. */
function replicaTls(): SyncTlsSettings {
  const caFile = join(tempDirectory(), "ca.crt");
  copyFileSync(certificateFile("ca.crt"), caFile);
  const clientRule = { commonName: "typha-client" };
  return { keyFile: certificateFile("server.key"), certFile: certificateFile("server.crt"), caFile, clientRule };
}

async function startReplica(t: TestContext) {
  const clock = new ManualClock(Date.now());
  const tls = { server: replicaTls(), client: replicaTls() };
  const metrics = createServerMetrics(createMetrics());
  const accepted = t.mock.method(metrics.accepted, "inc").mock;
  const load = t.mock.fn(() => LOAD);
  const listener = new SyncListener({
    host: "127.0.0.1",
    port: 0,
    tls: tls.server,
    handshakeTimeoutMs: 10_000,
    clock,
    random: testRandom,
    logger: silentLogger,
    log: new RateLimitedLog(clock, silentLogger),
    metrics,
    onAccepted: () => assert.fail("Unexpected sync connection"),
    onRefused: () => assert.fail("Unexpected sync connection"),
    load,
  });
  listener.start();
  t.after(() => listener.close());
  const { port } = await listener.listening;
  const poll = (): Promise<unknown> => fetchLoad(`127.0.0.1:${port}`, undefined, tls.client, t.signal);
  return { accepted, clock, listener, load, poll, port, tls };
}

test("a replica's polls share one connection until its lifetime ends or the port closes", async (t) => {
  const { accepted, clock, listener, poll } = await startReplica(t);
  for (let i = 0; i < 3; i++) {
    await poll();
    await clock.advance(30_000);
  }
  assert.equal(accepted.callCount(), 1);
  await clock.advance(REPLICA_CONNECTION_LIFETIME_MS);
  assert.deepEqual(await poll(), LOAD);
  assert.equal(accepted.callCount(), 2);
  listener.close();
  await assert.rejects(poll(), { code: "ECONNREFUSED" });
});

for (const side of ["server", "client"] as const) {
  test(`an open connection does not outlive the ${side}'s trust in its CA`, async (t) => {
    const { clock, poll, tls } = await startReplica(t);
    await poll();
    copyFileSync(certificateFile("other-ca.crt"), tls[side].caFile);
    await clock.advance(10_000);
    await assert.rejects(poll(), /HTTP 403|certificate/);
  });
}

test("a sync client's connection serves one request, even if it pipelines more", async (t) => {
  const { load, port } = await startReplica(t);
  const socket = connect({ host: "127.0.0.1", port, ...clientTls("client-cn") });
  socket.write("GET /v1/load HTTP/1.1\r\nHost: typha\r\n\r\n".repeat(3));
  assert.deepEqual((await text(socket)).match(/HTTP\/1.1 \d+/g), ["HTTP/1.1 200"]);
  assert.equal(load.mock.callCount(), 1);
});

test("the number of open replica connections is bounded", () => {
  const connections = new ReplicaConnections(new ManualClock());
  const sockets = Array.from({ length: MAX_REPLICA_CONNECTIONS }, () => new Socket());
  assert.ok(sockets.every((socket) => connections.add(socket)));
  assert.equal(connections.add(new Socket()), false);
  sockets[0]?.emit("close");
  assert.equal(connections.add(new Socket()), true);
});
