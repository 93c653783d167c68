import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import type { TLSSocket } from "node:tls";
import { CertificateAuthority, type Identity, ManualClock } from "@bulrush/testkit";
import { loadManagerConfig } from "../config/load-manager-config.ts";
import type { Context } from "../context.ts";
import { linkToTypha } from "./typha-link.ts";

const authority = new CertificateAuthority();

/** Links to a new loopback server, which responds with the common name of the client's certificate. */
async function linkToServer(t: TestContext, { cert, key }: Identity) {
  const counts = { connections: 0, requests: 0 };
  const server = createServer({ ca: authority.ca, cert, key, requestCert: true }, ({ socket }, response) => {
    counts.requests++;
    response.end(JSON.stringify((socket as TLSSocket).getPeerCertificate().subject.CN));
  });
  server.on("connection", () => counts.connections++);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());

  const client = authority.issue({ commonName: "manager" });
  const config = {
    ...loadManagerConfig({ env: {} }).values,
    TyphaAddr: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    TyphaCN: "typha",
    TyphaCAFile: client.caFile,
    TyphaCertFile: client.certFile,
    TyphaKeyFile: client.keyFile,
  };
  const context: Partial<Context> = { config, clock: new ManualClock(0) };
  const link = linkToTypha(context as Context);
  t.after(() => link.close());
  return { client, counts, request: (body?: object) => link.request(`https://${config.TyphaAddr}`, "/", 1000, body) };
}

test("linkToTypha presents a renewed certificate in its next request", async (t) => {
  const { client, request } = await linkToServer(t, authority.issue({ commonName: "typha" }));
  assert.equal(await request(), "manager");
  const renewed = authority.issue({ commonName: "renewed" });
  copyFileSync(renewed.certFile, client.certFile);
  copyFileSync(renewed.keyFile, client.keyFile);
  assert.equal(await request(), "renewed");
});

test("linkToTypha sends no request to a server with the wrong identity", async (t) => {
  // The address matches, so the default check of Node.js would accept this certificate.
  const { counts, request } = await linkToServer(t, authority.issue({ commonName: "other", ips: ["127.0.0.1"] }));
  await assert.rejects(request(), /Server identity mismatch/);
  await assert.rejects(request({}), /Server identity mismatch/);
  assert.deepEqual(counts, { connections: 2, requests: 0 });
});

test("linkToTypha sends no request to a server from another certificate authority", async (t) => {
  const { counts, request } = await linkToServer(t, new CertificateAuthority("Other").issue({ commonName: "typha" }));
  await assert.rejects(request(), /issued by CN=Other\) does not chain to a trusted CA/);
  assert.equal(counts.requests, 0);
});
