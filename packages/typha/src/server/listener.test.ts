import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { connect as tlsConnect, type TLSSocket } from "node:tls";
import { systemClock } from "@bulrush/base";
import { encodeMessage, type IdentityRule, SYNC_SUBPROTOCOL } from "@bulrush/proto";
import { createMetrics } from "@bulrush/runtime";
import {
  ManualClock,
  type RecordingLogger,
  recordingLogger,
  tempDirectory,
  testRandom,
  waitFor,
} from "@bulrush/testkit";
import { serve } from "../testing/listening-server.ts";
import { settingUpdate } from "../testing/updates.ts";
import { certificateFile } from "../testing/certificates.ts";
import { clientTls, dial, testHello } from "../testing/websocket-client.ts";
import { SyncListener } from "./listener.ts";
import { createServerMetrics } from "./server-metrics.ts";
import type { SyncServerSettings } from "./settings.ts";

const URI = "spiffe://cluster/typha-client";

/** Disables pings, for tests that advance the clock while their clients do not reply. */
const NO_PINGS: Partial<SyncServerSettings> = { pingIntervalMs: 1e9 };

function warnings(logger: RecordingLogger): string[] {
  return logger.records
    .filter(({ level }) => level === "warn")
    .map(({ message, fields }) => `${message}: ${String(fields["reason"])}`);
}

test("SyncListener serves a plain client a snapshot and the deltas after it", async () => {
  const { port, cache } = await serve(undefined);
  cache.publish({ updates: [settingUpdate("x=1@1")], status: "in-sync", nowMs: 1 });
  const client = dial(port, undefined, testHello("a"));
  await client.next("status");
  assert.equal(client.socket.protocol, SYNC_SUBPROTOCOL);
  assert.equal(client.socket.extensions, "", "permessage-deflate stays off");
  cache.publish({ updates: [settingUpdate("x=2@2")], nowMs: 2 });
  await client.next("delta");
  assert.deepEqual(
    client.messages.map((message) => message.type),
    ["welcome", "snapshot", "snapshot-end", "status", "delta"],
  );
  client.socket.close();
  await client.closed;
});

const CN_RULE: IdentityRule = { commonName: "typha-client" };
const URI_RULE: IdentityRule = { uri: URI };
const EITHER_RULE: IdentityRule = { commonName: "typha-client", uri: URI };

/** Expected reject reason for each certificate under each identity rule. An empty string means accepted. */
const MATRIX: readonly [certificate: string, cn: RegExp | "", uri: RegExp | "", either: RegExp | ""][] = [
  ["client-cn", "", /has no URI, expected "spiffe:/, ""],
  ["client-uri", /has no common name, expected "typha-client"/, "", ""],
  ["client-both", "", "", ""],
  [
    "client-bad",
    /common name "someone", expected "typha-client"/,
    /URI "spiffe:\/\/cluster\/someone", expected/,
    /common name "someone" and URI .*, expected common name "typha-client" or URI/,
  ],
  [
    "client-untrusted",
    /does not chain to a trusted CA/,
    /does not chain to a trusted CA/,
    /does not chain to a trusted CA/,
  ],
  ["client-expired", /until \w{3} .* \d{4} GMT\).* has expired/, /has expired/, /has expired/],
  ["none", /No client certificate/, /No client certificate/, /No client certificate/],
];

for (const [index, [name, rule]] of (
  [
    ["a common name", CN_RULE],
    ["a URI", URI_RULE],
    ["a common name or URI", EITHER_RULE],
  ] as const
).entries()) {
  test(`SyncListener accepts only matching certificates and reports the reason when it requires ${name}`, async () => {
    const { port, logger } = await serve(rule);
    for (const [certificate, ...expectations] of MATRIX) {
      const want = expectations[index] ?? "";
      for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
        const tls = clientTls(certificate === "none" ? undefined : certificate);
        const client = dial(port, { ...tls, maxVersion }, testHello(certificate));
        if (want === "") {
          assert.equal((await client.next("welcome")).syncer, "felix", certificate);
          client.socket.terminate();
          continue;
        }
        const reject = await client.next("reject");
        assert.equal(reject.code, "identity");
        assert.match(reject.reason, want);
        assert.ok(reject.retryAfterMs > 0);
        assert.deepEqual(client.messages.length, 1, "the client receives only the reject");
        await client.closed;
        const record = logger.records.findLast(({ level }) => level === "warn");
        assert.match(String(record?.fields["reason"]), want);
        assert.match(String(record?.fields["peer"]), /^127\.0\.0\.1:\d+$/);
      }
    }
  });
}

test("SyncListener refuses TLS 1.1, plaintext and garbage on a TLS port, and logs the peer", async () => {
  const { port, logger } = await serve(CN_RULE);
  const old = dial(port, { ...clientTls("client-cn"), minVersion: "TLSv1", maxVersion: "TLSv1.1" }, testHello("old"));
  assert.ok((await old.closed).error !== undefined);
  const plain = dial(port, undefined, testHello("plain"));
  assert.ok((await plain.closed).error !== undefined);
  const noise = connect(port, "127.0.0.1");
  noise.end("garbage garbage garbage");
  await once(noise.resume(), "close");
  const lines = logger.records.filter(({ message }) => message === "TLS handshake failed");
  assert.equal(lines.length, 3, warnings(logger).join("\n"));
  for (const { fields } of lines) assert.match(String(fields["peer"]), /^127\.0\.0\.1:\d+$/);
});

test("SyncListener times out peers that stall before TLS, the upgrade or the hello, without blocking others", async () => {
  const clock = new ManualClock(Date.now());
  const { port, logger } = await serve(CN_RULE, { ...NO_PINGS, handshakeTimeoutMs: 100_000 }, clock);
  const silent = connect(port, "127.0.0.1").resume();
  const secured = tlsConnect({ port, host: "127.0.0.1", ...clientTls("client-cn") }).resume();
  secured.on("error", () => {});
  const upgraded = dial(port, clientTls("client-cn"));
  await Promise.all([once(silent, "connect"), once(secured, "secureConnect"), once(upgraded.socket, "open")]);
  const good = dial(port, clientTls("client-cn"), testHello("good"));
  // The clock has not advanced, so this proves that stalled peers do not block other clients.
  await good.next("welcome");
  await clock.advance(99_000);
  const probe = dial(port, clientTls("client-cn"), testHello("probe"));
  await probe.next("welcome");
  assert.deepEqual(
    [silent.closed, secured.closed, upgraded.messages.length],
    [false, false, 0],
    "no connection times out early",
  );
  const closed = Promise.all([once(silent, "close"), once(secured, "close"), upgraded.closed]);
  await clock.advance(2000);
  await closed;
  assert.equal(upgraded.messages[0]?.type, "reject");
  assert.equal((await upgraded.next("reject")).code, "handshake-timeout");
  assert.equal(logger.records.filter(({ message }) => message === "Handshake timed out").length, 2);
  assert.equal(good.socket.readyState, good.socket.OPEN);
});

test("SyncListener responds to an unknown path with an HTTP error and the reason", async () => {
  const { port } = await serve(undefined);
  const socket = connect(port, "127.0.0.1");
  socket.write("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n");
  assert.match(await readAll(socket), /^HTTP\/1\.1 404 Not Found\r\n[^]*WebSocket upgrade at \/v1\/sync/);
});

const UPGRADE =
  "GET /v1/sync HTTP/1.1\r\nHost: typha\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n" +
  `Sec-WebSocket-Protocol: ${SYNC_SUBPROTOCOL}\r\n\r\n`;
const withHeader = (header: string): string => UPGRADE.replace("Host:", `${header}\r\nHost:`);

const REQUESTS: readonly [name: string, request: string, status: number][] = [
  ["a non-ASCII header value", withHeader("X: é"), 101],
  ["another path", UPGRADE.replace("/v1/", "/v2/"), 404],
  ["another method", UPGRADE.replace("GET", "POST"), 405],
  ["HTTP/1.0", UPGRADE.replace("1.1", "1.0"), 400],
  ["a missing Host", UPGRADE.replace("Host", "X"), 400],
  ["a missing Upgrade", UPGRADE.replace("Upgrade:", "X:"), 426],
  ["another subprotocol", UPGRADE.replace(SYNC_SUBPROTOCOL, "other"), 400],
  ["a pending body", withHeader("Content-Length: 5"), 400],
  ["conflicting body lengths", withHeader("Content-Length: 5\r\nTransfer-Encoding: chunked"), 400],
  ["binary data", "\x16\x03\x01\x02", 400],
  ["an oversized header", withHeader(`X: ${"a".repeat(8192)}`), 431],
];

for (const [name, request, status] of REQUESTS)
  test(`SyncListener responds to ${name} with HTTP ${status}`, async (t) => {
    for (const rule of [undefined, CN_RULE]) {
      const { port, metrics } = await serve(rule, {}, new ManualClock(Date.now()));
      const address = { port, host: "127.0.0.1" };
      const socket = rule === undefined ? connect(address) : tlsConnect({ ...address, ...clientTls("client-cn") });
      t.after(() => socket.destroy());
      socket.write(request);
      assert.match(String(await once(socket, "data")), new RegExp(`^HTTP/1.1 ${status} `));
      if (status !== 101) await waitFor(async () => (await metrics.text()).includes('{code="upgrade"} 1\n'));
    }
  });

test("SyncListener disconnects only the client that sends an oversized message", async () => {
  const { port, cache } = await serve(undefined);
  const bad = dial(port, undefined, testHello("bad"));
  const good = dial(port, undefined, testHello("good"));
  await Promise.all([bad.next("status"), good.next("status")]);
  bad.socket.send(Buffer.alloc(40 * 1024));
  assert.equal((await bad.next("goodbye")).code, "message-too-big");
  assert.equal((await bad.closed).code, 1009);
  cache.publish({ updates: [settingUpdate("x=1@1")], nowMs: 1 });
  await good.next("delta");
});

test("SyncListener rejects an oversized first message before reading it", async () => {
  const { port } = await serve(undefined);
  const client = dial(port, undefined);
  await once(client.socket, "open");
  client.socket.send(Buffer.alloc(1024 * 1024));
  assert.equal((await client.next("reject")).code, "message-too-big");
});

test("SyncListener sends a goodbye on an invalid WebSocket frame", async () => {
  const { port } = await serve(undefined);
  const client = dial(port, undefined, testHello("a"));
  await client.next("status");
  const { _socket: raw } = client.socket as unknown as { _socket: Socket };
  // Send an unmasked frame, which RFC 6455 section 5.1 forbids for clients.
  raw.write(Buffer.from([0x82, 0x01, 0x00]));
  assert.equal((await client.next("goodbye")).code, "bad-message");
  await client.closed;
});

test("SyncListener does not count a client's error close code as a protocol violation", async () => {
  const { port, logger, metrics } = await serve(undefined);
  for (const code of [1002, 1003, 1008, 1009]) {
    const client = dial(port, undefined, testHello("a"));
    await client.next("status");
    client.socket.close(code, "why");
    assert.equal((await client.closed).code, code, "the server echoes the close code");
  }
  assert.deepEqual(warnings(logger), []);
  assert.doesNotMatch(await metrics.text(), /bulrush_typha_goodbyes\{/);
});

test("SyncListener accepts a fragmented hello", async () => {
  const { port } = await serve(undefined);
  const client = dial(port, undefined);
  await once(client.socket, "open");
  const hello = encodeMessage(testHello("fragments"));
  client.socket.send(hello.subarray(0, 10), { fin: false });
  client.socket.send(hello.subarray(10), { fin: true });
  await client.next("welcome");
});

test("SyncListener reports a listen error and retries", async () => {
  const first = await serve(undefined);
  const logger = recordingLogger();
  const clock = systemClock({ keepAlive: true });
  const metrics = createMetrics();
  const second = new SyncListener({
    host: "127.0.0.1",
    port: first.port,
    tls: undefined,
    handshakeTimeoutMs: 1000,
    clock,
    random: () => 0.9,
    logger,
    log: first.server.log,
    metrics: createServerMetrics(metrics),
    onAccepted: () => {},
    onRefused: () => {},
  });
  second.start();
  while (!second.problem()?.includes("EADDRINUSE")) await new Promise((resolve) => setImmediate(resolve));
  first.listener.close();
  const { port } = await second.listening;
  assert.equal(port, first.port);
  assert.equal(second.problem(), undefined);
  assert.match(await metrics.text(), /bulrush_typha_accept_errors [1-9]/);
  second.close();
});

test("SyncListener reports the file names of a mismatched key and certificate", async () => {
  const { server } = await serve(undefined);
  const listener = new SyncListener({
    host: "127.0.0.1",
    port: 0,
    tls: {
      keyFile: certificateFile("client-cn.key"),
      certFile: certificateFile("server.crt"),
      caFile: certificateFile("ca.crt"),
      clientRule: CN_RULE,
    },
    handshakeTimeoutMs: 1000,
    clock: systemClock(),
    random: testRandom,
    logger: recordingLogger(),
    log: server.log,
    metrics: createServerMetrics(createMetrics()),
    onAccepted: () => {},
    onRefused: () => {},
  });
  listener.start();
  assert.match(listener.problem() ?? "", /The key in .*client-cn\.key does not match the certificate in .*server\.crt/);
  listener.close();
});

test("SyncListener counts open connections down to zero", async () => {
  const { port, metrics } = await serve(CN_RULE);
  const client = dial(port, clientTls("client-cn"), testHello("a"));
  await client.next("status");
  assert.match(await metrics.text(), /^typha_connections_active 1$/m);
  client.socket.close();
  await client.closed;
  while (!/^typha_connections_active 0$/m.test(await metrics.text()))
    await new Promise((resolve) => setImmediate(resolve));
  assert.match(await metrics.text(), /^typha_connections_accepted 1$/m);
  assert.match(await metrics.text(), /^typha_connections_streaming\{syncer="felix"\} 0$/m);
});

async function readAll(socket: Socket): Promise<string> {
  let text = "";
  for await (const chunk of socket) text += String(chunk);
  return text;
}

/** Returns the common name of the server certificate that a new connection receives. */
async function servedCommonName(port: number): Promise<string> {
  const socket: TLSSocket = tlsConnect({ port, host: "127.0.0.1", ...clientTls("client-cn") });
  await once(socket, "secureConnect");
  const name = String(socket.getPeerCertificate().subject.CN);
  socket.destroy();
  return name;
}

test("SyncListener reloads valid certificates and keeps the current ones if the new files are invalid", async () => {
  const directory = tempDirectory();
  const file = (name: string): string => join(directory, name);
  for (const name of ["server.key", "server.crt", "ca.crt"]) copyFileSync(certificateFile(name), file(name));
  const clock = new ManualClock(Date.now());
  const { port, cache, logger, listener, metrics } = await serve({ commonName: "typha-client" }, NO_PINGS, clock, file);
  // Keep advancing the manual clock, because the TLS reloader sets its next timer only after a real file read.
  const reloadUntil = (done: () => boolean) => waitFor(done, { intervalMs: 10, onRetry: () => clock.advance(10_000) });
  const hasLogged = (text: string) => (): boolean => logger.records.some(({ message }) => message.startsWith(text));
  const old = dial(port, clientTls("client-cn"), testHello("old"));
  await old.next("status");
  const before = await servedCommonName(port);

  copyFileSync(certificateFile("client-both.key"), file("server.key"));
  copyFileSync(certificateFile("client-both.crt"), file("server.crt"));
  await reloadUntil(hasLogged("Reloaded TLS certificates"));
  assert.notEqual(await servedCommonName(port), before);
  cache.publish({ updates: [settingUpdate("x=1@1")], nowMs: 1 });
  await old.next("delta");

  // A key that does not match the certificate could be a rotation in progress, so the TLS reloader reports it only on
  // the second poll.
  const served = await servedCommonName(port);
  copyFileSync(certificateFile("client-cn.key"), file("server.key"));
  await reloadUntil(hasLogged("Failed to reload TLS certificates"));
  assert.match(
    listener.certificateProblem() ?? "",
    /key in .*server\.key does not match the certificate in .*server\.crt/,
  );
  assert.equal(await servedCommonName(port), served);

  copyFileSync(certificateFile("client-expired.key"), file("server.key"));
  copyFileSync(certificateFile("client-expired.crt"), file("server.crt"));
  await reloadUntil(() => /expired at/.test(listener.certificateProblem() ?? ""));
  assert.equal(await servedCommonName(port), served);

  // Corrupt the CA file, then restore it.
  copyFileSync(certificateFile("server.key"), file("server.key"));
  copyFileSync(certificateFile("server.crt"), file("server.crt"));
  writeFileSync(file("ca.crt"), "nothing");
  await reloadUntil(() => /ca\.crt is not a valid PEM file/.test(listener.certificateProblem() ?? ""));
  copyFileSync(certificateFile("ca.crt"), file("ca.crt"));
  await reloadUntil(() => listener.certificateProblem() === undefined);
  assert.equal(await servedCommonName(port), before);
  const text = await metrics.text();
  assert.match(text, /bulrush_typha_certificate_reloads\{result="reloaded"\} 2/);
  assert.match(text, /bulrush_typha_certificate_reloads\{result="refused"\} 3/);
  cache.publish({ updates: [settingUpdate("x=2@2")], nowMs: 1 });
  await old.when((message) => message.type === "delta" && message.sequence === 2);
});

test("SyncListener accepts a new client while many peers stall in their handshakes", async () => {
  const { port, metrics } = await serve({ commonName: "typha-client" });
  const stalled: Socket[] = [];
  for (let i = 0; i < 200; i++) stalled.push(connect(port, "127.0.0.1"));
  await Promise.all(stalled.map((socket) => once(socket, "connect")));
  const client = dial(port, clientTls("client-cn"), testHello("a"));
  await client.next("status");
  assert.match(await metrics.text(), /typha_connections_active 201/);
  for (const socket of stalled) socket.destroy();
});

test("SyncListener accepts the queued connections while its caller yields, but not a flood of them", async (t) => {
  const { port, listener } = await serve(undefined);
  const onAccepted = t.mock.fn();
  subscribe("net.server.socket", onAccepted);
  t.after(() => unsubscribe("net.server.socket", onAccepted));
  const acceptedDuringYield = async (length: number): Promise<number> => {
    await turn();
    const sockets = Array.from({ length }, () => connect(port, "127.0.0.1").on("error", () => {}));
    t.after(() => sockets.forEach((socket) => void socket.destroy()));
    onAccepted.mock.resetCalls();
    await listener.yieldToNewConnections();
    return onAccepted.mock.callCount();
  };
  assert.equal(await acceptedDuringYield(20), 20);
  assert.equal(await acceptedDuringYield(150), 128);
});

test("SyncListener does not answer the ClientHello of a client that has already left", async () => {
  const { port } = await serve(CN_RULE);
  const [clientSide, wire] = duplexPair();
  const client = tlsConnect({ socket: clientSide, ...clientTls("client-cn") });
  const [clientHello] = await once(wire, "data");
  client.destroy();
  const waiting = connect(port, "127.0.0.1");
  waiting.write(clientHello);
  await once(waiting, "data");
  waiting.destroy();
  assert.equal(await readAll(connect(port, "127.0.0.1").end(clientHello)), "");
});

for (const [role, expired] of [
  ["server", { "server.key": "client-expired.key", "server.crt": "client-expired.crt" }],
  ["CA", { "ca.crt": "client-expired.crt" }],
] as [string, Record<string, string>][])
  test(`SyncListener reports a problem until its expired ${role} certificate is renewed`, async () => {
    const directory = tempDirectory();
    const file = (name: string): string => join(directory, name);
    const names = ["server.key", "server.crt", "ca.crt"];
    for (const name of names) copyFileSync(certificateFile(expired[name] ?? name), file(name));
    const clock = new ManualClock(Date.now());
    const { listener } = await serve(CN_RULE, {}, clock, file);
    assert.match(listener.problem() ?? "", new RegExp(`^The ${role} certificate expired at`));
    for (const name of names) copyFileSync(certificateFile(name), file(name));
    appendFileSync(file("ca.crt"), `\n${readFileSync(certificateFile("client-expired.crt"), "utf8")}`);
    await clock.advance(10_000);
    assert.equal(listener.problem(), undefined, "a bundle may keep an expired CA");
  });

test("SyncListener reports no problem while the server is full", async () => {
  const { port, listener } = await serve(undefined, { maxConnections: 1 });
  await dial(port, undefined, testHello("a")).next("welcome");
  assert.equal((await dial(port, undefined, testHello("b")).next("reject")).code, "too-many-connections");
  assert.equal(listener.problem(), undefined);
});

test("SyncListener states its revision of pods only to an authenticated client", async () => {
  const { port } = await serve(CN_RULE);
  const revisionFor = async (certificate: string): Promise<unknown> => {
    const [response] = await once(dial(port, clientTls(certificate)).socket, "upgrade");
    return response.headers["bulrush-pod-revision"];
  };
  assert.equal(await revisionFor("client-cn"), "41");
  assert.equal(await revisionFor("client-bad"), undefined);
});
