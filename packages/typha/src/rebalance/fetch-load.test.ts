import assert from "node:assert/strict";
import { get } from "node:https";
import { after, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { createMetrics } from "@bulrush/runtime";
import { type RecordingLogger, recordingLogger, testRandom } from "@bulrush/testkit";
import { RateLimitedLog } from "../server/rate-limited-log.ts";
import { SyncListener } from "../server/listener.ts";
import { createServerMetrics } from "../server/server-metrics.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import { certificateFile } from "../testing/certificates.ts";
import { clientTls } from "../testing/websocket-client.ts";
import { fetchLoad } from "./fetch-load.ts";
import type { ServerLoad } from "@bulrush/proto/admin";

const LOAD: ServerLoad = {
  instance: "i",
  streams: 7,
  types: { felix: 7 },
  nodeTypes: { felix: 7 },
  limit: 400,
  acceptsClients: true,
};
const listeners: SyncListener[] = [];
const loggers: RecordingLogger[] = [];
after(() => {
  for (const listener of listeners) listener.close();
});

function tls(pair: string, ca = "ca"): SyncTlsSettings {
  return {
    keyFile: certificateFile(`${pair}.key`),
    certFile: certificateFile(`${pair}.crt`),
    caFile: certificateFile(`${ca}.crt`),
    clientRule: { commonName: "typha-client" },
  };
}

async function serve(
  settings: SyncTlsSettings | undefined,
  handleLoad?: (reserve: string | undefined) => ServerLoad,
): Promise<string> {
  const clock = systemClock();
  const logger = recordingLogger();
  loggers.push(logger);
  const listener = new SyncListener({
    host: "127.0.0.1",
    port: 0,
    tls: settings,
    handshakeTimeoutMs: 10_000,
    clock,
    random: testRandom,
    logger,
    log: new RateLimitedLog(clock, logger),
    metrics: createServerMetrics(createMetrics()),
    onAccepted: () => assert.fail("Unexpected sync connection"),
    onRefused: () => assert.fail("Unexpected sync connection"),
    ...(handleLoad !== undefined && { load: handleLoad }),
  });
  listener.start();
  listeners.push(listener);
  const { port } = await listener.listening;
  return `127.0.0.1:${port}`;
}

const signal = new AbortController().signal;

test("a load request from another replica does not log a certificate warning", async () => {
  const address = await serve(tls("server"), () => LOAD);
  const logger = loggers.at(-1);
  // Repeat the request so that the server has time to process the close of an earlier connection.
  for (let i = 0; i < 5; i++) assert.deepEqual(await fetchLoad(address, undefined, tls("server"), signal), LOAD);
  assert.deepEqual(
    logger?.records.filter(({ level }) => level === "warn"),
    [],
  );
});

for (const [title, settings] of [
  ["plain TCP", undefined],
  ["mutual TLS between two server certificates", tls("server")],
] as const) {
  test(`fetchLoad() fetches the load and reserves capacity over ${title}`, async () => {
    const requests: (string | undefined)[] = [];
    const address = await serve(settings, (reserve) => {
      requests.push(reserve);
      return LOAD;
    });
    for (const reserve of [undefined, "", "felix"])
      assert.deepEqual(await fetchLoad(address, reserve, settings, signal), LOAD);
    assert.deepEqual(requests, [undefined, "", "felix"]);
  });
}

test("fetchLoad() rejects on a failed request or an invalid response", async () => {
  await assert.rejects(fetchLoad(await serve(undefined), undefined, undefined, signal), /HTTP 404/);
  for (const invalid of [{ streams: -1 }, { limit: 1.5 }, { limit: Number.NaN }, { types: { felix: -1 } }]) {
    const address = await serve(undefined, () => ({ ...LOAD, ...invalid }));
    await assert.rejects(fetchLoad(address, undefined, undefined, signal), /Invalid load/);
  }
  const long = { ...LOAD, more: "x".repeat(10_000) };
  await assert.rejects(
    fetchLoad(await serve(undefined, () => long), undefined, undefined, signal),
    /exceeds 4096 bytes/,
  );
  await assert.rejects(fetchLoad("127.0.0.1:1", undefined, undefined, signal), { code: "ECONNREFUSED" });
});

test("fetchLoad() rejects a server with a different identity or CA", async () => {
  const wrongIdentity = await serve(tls("client-bad"), () => LOAD);
  await assert.rejects(
    fetchLoad(wrongIdentity, undefined, tls("server"), signal),
    /expected common name|expected "typha/,
  );
  const wrongCa = await serve(tls("server"), () => LOAD);
  await assert.rejects(fetchLoad(wrongCa, undefined, tls("server", "other-ca"), signal), {
    code: /SELF_SIGNED|UNABLE_TO/,
  });
});

test("/v1/load serves only replicas and authorized clients, and lets only replicas reserve", async () => {
  const requests: (string | undefined)[] = [];
  const address = await serve(tls("server"), (reserve) => {
    requests.push(reserve);
    return LOAD;
  });
  const rows: readonly [pair: string | undefined, want: number, reserved: readonly (string | undefined)[]][] = [
    ["server", 200, ["felix"]],
    ["client-cn", 200, [undefined]],
    ["client-bad", 403, []],
    ["client-untrusted", 403, []],
    ["client-expired", 403, []],
    [undefined, 403, []],
  ];
  for (const [pair, want, reserved] of rows) {
    const status = await new Promise((resolve, reject) => {
      const options = { agent: false, ...clientTls(pair) };
      get(`https://${address}/v1/load?reserve=felix`, options, (response) => resolve(response.resume().statusCode)).on(
        "error",
        reject,
      );
    });
    assert.equal(status, want, pair ?? "no certificate");
    assert.deepEqual(requests.splice(0), reserved, pair);
  }
});
