import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { messageOf, systemClock } from "@bulrush/base";
import { recordingLogger, tempDirectory } from "@bulrush/testkit";
import { serveHttp } from "./server.ts";
import type { ClientAuthMode } from "./tls.ts";

const TESTDATA = join(import.meta.dirname, "../../testdata");
const data = (name: string): string => join(TESTDATA, name);
const directory = tempDirectory();

function start(clientAuth: ClientAuthMode, files = { keyFile: data("server.key"), certFile: data("server.pem") }) {
  const logger = recordingLogger();
  const tls = { ...files, caFile: data("ca.pem"), clientAuth };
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

/** The status and the server's name, or "refused". */
function scrape(
  port: number,
  client: "none" | "client" | "stranger",
): Promise<{ status: number | "refused"; peer: string }> {
  const identity =
    client === "none" ? {} : { key: readFileSync(data(`${client}.key`)), cert: readFileSync(data(`${client}.pem`)) };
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

const rows: readonly [mode: ClientAuthMode, none: number | "refused", signed: number, stranger: number | "refused"][] =
  [
    ["NoClientCert", 200, 200, 200],
    ["RequireAnyClientCert", 403, 200, 200],
    ["VerifyClientCertIfGiven", 200, 200, 403],
    ["RequireAndVerifyClientCert", "refused", 200, "refused"],
  ];
for (const [mode, none, signed, stranger] of rows) {
  test(`serveHttp() with ${mode} serves whom it says`, async () => {
    const { server } = start(mode);
    const { port } = await server.listening;
    try {
      assert.equal((await scrape(port, "none")).status, none);
      assert.equal((await scrape(port, "client")).status, signed);
      assert.equal((await scrape(port, "stranger")).status, stranger);
    } finally {
      await server.close();
    }
  });
}

test("serveHttp() uses a renewed certificate at the next connection and keeps the old one, when the new is bad", async () => {
  const files = { keyFile: join(directory, "tls.key"), certFile: join(directory, "tls.crt") };
  copyFileSync(data("server.key"), files.keyFile);
  copyFileSync(data("server.pem"), files.certFile);
  const { server, logger } = start("NoClientCert", files);
  const { port } = await server.listening;
  try {
    assert.equal((await scrape(port, "none")).peer, "server");
    copyFileSync(data("client.key"), files.keyFile);
    copyFileSync(data("client.pem"), files.certFile);
    assert.equal((await scrape(port, "none")).peer, "client");
    writeFileSync(files.certFile, "not a certificate");
    assert.equal((await scrape(port, "none")).peer, "client");
    assert.ok(logger.records.some((record) => record.level === "warn" && record.message.includes("Failed to reload")));
  } finally {
    await server.close();
  }
});

test("serveHttp() names the file, when a certificate is missing at the start", async () => {
  const { server, logger } = start("NoClientCert", { keyFile: "/nonexistent.key", certFile: data("server.pem") });
  const failure = logger.records.find((record) => record.level === "warn");
  assert.match(messageOf(failure?.fields["error"]), /^Failed to load key "\/nonexistent\.key"/);
  await server.close();
});
