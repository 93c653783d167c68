import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { get, request } from "node:http";
import { get as getSecure } from "node:https";
import { join } from "node:path";
import { test } from "node:test";
import { connect, type ConnectionOptions } from "node:tls";
import { must, systemClock } from "@bulrush/base";
import { assertGolden, recordingLogger, tempDirectory } from "@bulrush/testkit";
import { certificateFile } from "../testing/certificates.ts";
import { clientTls } from "../testing/websocket-client.ts";
import { type AdminApiOptions, serveAdminApi } from "./admin-api.ts";
import type { StatusView } from "@bulrush/proto/admin";

const STATUS: StatusView = {
  name: "typha-1",
  version: "0",
  startedAt: "2026-01-01T00:00:00.000Z",
  state: "running",
  ready: true,
  live: true,
  health: "",
  connections: { open: 0, streaming: 0, limit: 10 },
  balance: null,
  limits: {
    settings: { lower: 400, upper: 10_000, connectionsPerNode: 0, dropIntervalSeconds: 1 },
    tuned: [],
    problems: [],
  },
  problems: [],
};

const OPTIONS: AdminApiOptions = {
  host: "127.0.0.1",
  port: 0,
  tls: undefined,
  fleet: {
    state: () => assert.fail(),
    compare: () => assert.fail(),
    scope: () => assert.fail(),
    view: () => assert.fail(),
    clients: () => assert.fail(),
  },
  state: () => assert.fail(),
  clients: () => ({ clients: [] }),
  caches: () => ({ caches: [] }),
  status: () => STATUS,
  compare: ({ syncer, kvs }) =>
    syncer === "felix"
      ? Promise.resolve({ epoch: "e", sequence: 7, status: "in-sync", differing: kvs.map(({ path }) => path) })
      : undefined,
  clock: systemClock(),
  logger: recordingLogger(),
};

const TLS = {
  keyFile: certificateFile("server.key"),
  certFile: certificateFile("server.crt"),
  caFile: certificateFile("ca.crt"),
  clientRule: { commonName: "typha-client" },
};

async function serve(options: AdminApiOptions) {
  const server = must(serveAdminApi(options), "the admin server");
  return { ...server, address: await server.listening };
}

interface JsonResponse {
  readonly code: number;
  readonly body: unknown;
}

function fetchJson(port: number, path: string, headers: Readonly<Record<string, string>> = {}): Promise<JsonResponse> {
  return new Promise((resolve, reject) => {
    get({ port, host: "127.0.0.1", path, headers }, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += String(chunk)));
      response.on("end", () => resolve({ code: response.statusCode ?? 0, body: JSON.parse(text) }));
    }).on("error", reject);
  });
}

test("serveAdminApi() serves clients, caches and status as JSON on loopback", async () => {
  const api = await serve(OPTIONS);
  const { port } = api.address;
  assert.deepEqual(await fetchJson(port, "/api/v1/clients"), { code: 200, body: { clients: [] } });
  assert.deepEqual(await fetchJson(port, "/api/v1/caches"), { code: 200, body: { caches: [] } });
  assert.deepEqual(await fetchJson(port, "/api/v1/status"), { code: 200, body: STATUS });
  assert.equal((await fetchJson(port, "/api/v1/other")).code, 404);
  await api.close();
});

test("serveAdminApi() rejects a non-loopback Host header to prevent DNS rebinding", async () => {
  const api = await serve(OPTIONS);
  const { port } = api.address;
  assert.equal((await fetchJson(port, "/api/v1/status", { host: `evil.example:${port}` })).code, 403);
  assert.equal((await fetchJson(port, "/api/v1/status", { host: `localhost:${port}` })).code, 200);
  await api.close();
});

test("serveAdminApi() accepts the Host header of the loopback address that it serves", async (t) => {
  const api = await serve({ ...OPTIONS, host: "127.0.0.2" });
  t.after(() => api.close());
  assert.equal((await fetch(`http://127.0.0.2:${api.address.port}/api/v1/status`)).status, 200);
});

test("serveAdminApi() refuses to serve a non-loopback address without TLS", () => {
  const logger = recordingLogger();
  assert.equal(serveAdminApi({ ...OPTIONS, host: "0.0.0.0", logger }), undefined);
  assert.match(logger.records[0]?.message ?? "", /configure TLS/);
});

test("proto/openapi.json matches the served document (BULRUSH_REWRITE=1 regenerates it)", async (t) => {
  const api = await serve(OPTIONS);
  t.after(() => api.close());
  const { code, body } = await fetchJson(api.address.port, "/api/v1/openapi.json");
  assert.equal(code, 200, JSON.stringify(body));
  assertGolden(new URL("../../../../proto/openapi.json", import.meta.url), `${JSON.stringify(body, null, 2)}\n`);
});

test("serveAdminApi() requires a trusted client certificate on a non-loopback address", async () => {
  const api = await serve({ ...OPTIONS, host: "0.0.0.0", tls: TLS });
  const status = (tls: ConnectionOptions): Promise<number> =>
    new Promise((resolve, reject) => {
      const options = { port: api.address.port, host: "127.0.0.1", path: "/api/v1/status", agent: false, ...tls };
      getSecure(options, (response) => resolve(response.resume().statusCode ?? 0)).on("error", reject);
    });
  assert.equal(await status(clientTls("client-cn")), 200);
  await assert.rejects(status(clientTls(undefined)));
  await assert.rejects(status(clientTls("client-untrusted")));
  await api.close();
});

function post(port: number, body: string): Promise<JsonResponse> {
  return new Promise((resolve, reject) => {
    const headers = { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
    const outgoing = request(
      { port, host: "127.0.0.1", path: "/api/v1/compare", method: "POST", headers },
      (response) => {
        let text = "";
        response.on("data", (chunk) => (text += String(chunk)));
        response.on("end", () => resolve({ code: response.statusCode ?? 0, body: JSON.parse(text) }));
      },
    );
    outgoing.on("error", reject);
    outgoing.end(body);
  });
}

test("serveAdminApi() compares KVs with a cache and rejects invalid requests", async () => {
  const api = await serve(OPTIONS);
  const { port } = api.address;
  const compare = (syncer: unknown, kvs: unknown): Promise<JsonResponse> => post(port, JSON.stringify({ syncer, kvs }));
  assert.deepEqual(await compare("felix", [{ path: "/a", hash: "x" }]), {
    code: 200,
    body: { epoch: "e", sequence: 7, status: "in-sync", differing: ["/a"] },
  });
  assert.equal((await compare("gossip", [])).code, 404);
  const bad = [undefined, "x", [{ path: "/a" }], [{ path: 1, hash: "x" }], [null]];
  for (const kvs of bad) assert.equal((await compare("felix", kvs)).code, 400, JSON.stringify(kvs));
  assert.equal((await compare("felix", Array(10_001).fill({ path: "/a", hash: null }))).code, 400);
  assert.equal((await compare(7, [])).code, 400);
  assert.equal((await compare("felix", [{ path: "/a", includes: "x".repeat(2 ** 20) }])).code, 413);
  await api.close();
});

test("serveAdminApi() forecasts the connection limit and validates the query", async () => {
  const api = await serve(OPTIONS);
  const forecast = (query: string): Promise<JsonResponse> => fetchJson(api.address.port, `/api/v1/forecast?${query}`);
  // If one of the 7 replicas fails, the other 6 share 1,000 nodes. With 20% headroom and one spare connection, each
  // needs 201 connections.
  const { code, body } = await forecast("typhas=7&nodes=1000&lower=1");
  const { limit, reason, connections, mean } = body as Record<string, unknown>;
  assert.deepEqual([code, limit, reason, connections], [200, 201, "fraction+20%", 1000]);
  assert.equal(Math.round(Number(mean)), 143);
  assert.equal(((await forecast("typhas=3&nodes=1000&lower=5000")).body as { limit: number }).limit, 5000);
  const bad: readonly (readonly [string, RegExp])[] = [
    ["nodes=3", /typhas: required/],
    ["typhas=1&nodes=-3", /nodes: must be an integer from 0/],
    ["typhas=1&nodes=3&lower=0", /lower: must be an integer from 1/],
    ["typhas=1&typhas=2&nodes=3", /typhas: must be/],
  ];
  for (const [query, message] of bad) {
    const response = await forecast(query);
    assert.equal(response.code, 400, query);
    assert.match((response.body as { error: string }).error, message);
  }
  await api.close();
});

test("serveAdminApi() reloads certificates, unless the new ones are expired or malformed", async () => {
  const directory = tempDirectory();
  const tls = {
    ...TLS,
    keyFile: join(directory, "key"),
    certFile: join(directory, "crt"),
    caFile: join(directory, "ca"),
  };
  const install = (pair: string): void => {
    copyFileSync(certificateFile(`${pair}.key`), tls.keyFile);
    copyFileSync(certificateFile(`${pair}.crt`), tls.certFile);
    copyFileSync(TLS.caFile, tls.caFile);
  };
  install("server");
  const api = await serve({ ...OPTIONS, host: "0.0.0.0", tls });
  const servedCommonName = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect({ port: api.address.port, host: "127.0.0.1", ...clientTls("client-cn") }, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      });
      socket.on("error", reject);
    });
  const before = await servedCommonName();
  install("client-expired");
  assert.equal(await servedCommonName(), before);
  install("client-both");
  writeFileSync(tls.caFile, "malformed");
  assert.equal(await servedCommonName(), before);
  install("client-both");
  assert.notEqual(await servedCommonName(), before);
  await api.close();
});
