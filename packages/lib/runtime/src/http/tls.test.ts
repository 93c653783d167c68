import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { messageOf, systemClock } from "@bulrush/base";
import { CertificateAuthority, recordingLogger, tempDirectory } from "@bulrush/testkit";
import { serveHttp } from "./server.ts";
import type { ClientAuthMode } from "./tls.ts";

const authority = CertificateAuthority.intermediate("metrics");
const SERVER = authority.issue({ commonName: "server" });
const CLIENT = authority.issue({ commonName: "client" });
const CLIENTS = { client: CLIENT, untrusted: new CertificateAuthority("Other CA").issue({ commonName: "stranger" }) };
const directory = tempDirectory();

function start(clientAuth: ClientAuthMode, files = { keyFile: SERVER.keyFile, certFile: SERVER.certFile }) {
  const logger = recordingLogger();
  const tls = { ...files, caFile: authority.caFile, clientAuth };
  return {
    logger,
    server: serveHttp({
      name: "test",
      handler: (_, response) => response.end(),
      host: "localhost",
      port: 0,
      tls,
      clock: systemClock(),
      logger,
    }),
  };
}

/** Requests /metrics. Returns the status code and the server certificate's common name, or "refused" and the error. */
function scrape(
  port: number,
  client: "none" | "client" | "untrusted",
): Promise<{ status: number | "refused"; peer: string }> {
  const identity = client === "none" ? {} : { key: CLIENTS[client].key, cert: CLIENTS[client].cert };
  return new Promise((resolve) => {
    const request = get(
      { host: "localhost", port, path: "/metrics", rejectUnauthorized: false, agent: false, ...identity },
      (response) => {
        const peer = String((response.socket as TLSSocket).getPeerCertificate().subject.CN);
        response.resume().on("end", () => resolve({ status: response.statusCode ?? 0, peer }));
      },
    );
    request.on("error", (error) => resolve({ status: "refused", peer: messageOf(error) }));
  });
}

const rows: readonly [mode: ClientAuthMode, none: number | "refused", signed: number, untrusted: number | "refused"][] =
  [
    ["NoClientCert", 200, 200, 200],
    ["RequireAnyClientCert", 403, 200, 200],
    ["VerifyClientCertIfGiven", 200, 200, 403],
    ["RequireAndVerifyClientCert", "refused", 200, "refused"],
  ];
for (const [mode, none, signed, untrusted] of rows) {
  test(`serveHttp() enforces ${mode} for missing, trusted and untrusted client certificates`, async () => {
    const { server } = start(mode);
    const { port } = await server.listening;
    try {
      assert.equal((await scrape(port, "none")).status, none);
      assert.equal((await scrape(port, "client")).status, signed);
      assert.equal((await scrape(port, "untrusted")).status, untrusted);
    } finally {
      await server.close();
    }
  });
}

test("serveHttp() uses a rotated certificate for the next connection and ignores an invalid replacement", async () => {
  const files = { keyFile: join(directory, "tls.key"), certFile: join(directory, "tls.crt") };
  copyFileSync(SERVER.keyFile, files.keyFile);
  copyFileSync(SERVER.certFile, files.certFile);
  const { server, logger } = start("NoClientCert", files);
  const { port } = await server.listening;
  try {
    assert.equal((await scrape(port, "none")).peer, "server");
    copyFileSync(CLIENT.keyFile, files.keyFile);
    copyFileSync(CLIENT.certFile, files.certFile);
    assert.equal((await scrape(port, "none")).peer, "client");
    writeFileSync(files.certFile, "not a certificate");
    assert.equal((await scrape(port, "none")).peer, "client");
    assert.ok(logger.records.some((record) => record.level === "warn" && record.message.includes("Failed to reload")));
  } finally {
    await server.close();
  }
});

test("serveHttp() loads a replacement certificate only once it is valid", async (t) => {
  const files = { keyFile: join(directory, "early.key"), certFile: join(directory, "early.crt") };
  copyFileSync(SERVER.keyFile, files.keyFile);
  copyFileSync(SERVER.certFile, files.certFile);
  const { server } = start("NoClientCert", files);
  t.after(() => server.close());
  const { port } = await server.listening;
  const now = t.mock.method(Date, "now", () => 0);
  copyFileSync(CLIENT.keyFile, files.keyFile);
  copyFileSync(CLIENT.certFile, files.certFile);
  assert.equal((await scrape(port, "none")).peer, "server");
  now.mock.restore();
  assert.equal((await scrape(port, "none")).peer, "client");
});

test("serveHttp() logs the path of a key file that is missing at startup", async () => {
  const { server, logger } = start("NoClientCert", { keyFile: "/nonexistent.key", certFile: SERVER.certFile });
  const failure = logger.records.find((record) => record.level === "warn");
  assert.match(messageOf(failure?.fields["error"]), /^Failed to load key "\/nonexistent\.key"/);
  await server.close();
});
