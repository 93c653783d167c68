import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { before, test, type TestContext } from "node:test";
import { CertificateAuthority, type Identity, type IdentityOptions, waitFor } from "@bulrush/testkit";
import { startClient, sync } from "./testing/fixture.ts";
import { ScriptedServer } from "./testing/scripted-server.ts";
import { type TLSMaterial, type TLSParameters, type TLSSource, tlsFromParameters } from "./tls.ts";

const CN = "typha-server";
const URI = "spiffe://cluster.local/typha";

let trustedCA: CertificateAuthority;
let untrustedCA: CertificateAuthority;
let client: Identity;
before(() => {
  trustedCA = CertificateAuthority.intermediate("ours");
  untrustedCA = new CertificateAuthority("foreign");
  client = trustedCA.issue({ commonName: "typha-client" });
});

function serve(pair: Identity): Promise<ScriptedServer> {
  return ScriptedServer.start({ ca: trustedCA.ca, cert: pair.cert, key: pair.key });
}

function material(rule: Pick<TLSMaterial, "serverCN" | "serverURISAN">, pair: Identity = client): TLSMaterial {
  return { ca: trustedCA.ca, cert: pair.cert, key: pair.key, ...rule };
}

const BY_NAME = { serverCN: CN };
const BY_URI = { serverURISAN: URI };
const BY_EITHER = { ...BY_NAME, ...BY_URI };

/** Cases as [title, server certificate, accepted by common name, accepted by URI, accepted by either]. */
const SERVERS: readonly (readonly [string, IdentityOptions, boolean, boolean, boolean])[] = [
  ["no common name or URI", {}, false, false, false],
  ["the expected common name", { commonName: CN }, true, false, true],
  ["the expected URI", { uri: URI }, false, true, true],
  ["the expected common name and URI", { commonName: CN, uri: URI }, true, true, true],
  ["a wrong common name and the expected URI", { commonName: "typha-other", uri: URI }, false, true, true],
  ["the expected common name and a wrong URI", { commonName: CN, uri: "spiffe://other" }, true, false, true],
  ["a wrong common name and URI", { commonName: "typha-other", uri: "spiffe://other" }, false, false, false],
];

/** Connects with these TLS credentials and returns the resulting error. */
async function connectExpectingError(
  t: TestContext,
  server: ScriptedServer,
  tls: TLSSource,
): Promise<{ code: string; message: string }> {
  const fixture = startClient([server.address], { tls });
  t.after(() => fixture.client.stop());
  await waitFor("the client reports an error", () => fixture.client.state().lastError !== undefined);
  const { lastError } = fixture.client.state();
  assert.ok(lastError);
  return lastError;
}

for (const [name, leaf, byName, byURI, byEither] of SERVERS)
  test(`applies each identity rule to a server certificate with ${name}`, async (t) => {
    const server = await serve(trustedCA.issue(leaf));
    t.after(() => server.close());
    for (const [rule, isAccepted] of [
      [BY_NAME, byName],
      [BY_URI, byURI],
      [BY_EITHER, byEither],
    ] as const) {
      if (isAccepted) {
        const fixture = startClient([server.address], { tls: material(rule) });
        t.after(() => fixture.client.stop());
        await sync(fixture, server);
      } else {
        const accepted = server.accepted;
        const { code, message } = await connectExpectingError(t, server, material(rule));
        assert.equal(code, "SYNC_CLIENT_TLS_IDENTITY");
        for (const expected of Object.values(rule)) assert.ok(message.includes(expected), message);
        assert.equal(server.accepted, accepted, "no WebSocket connection was established");
      }
    }
  });

test("rejects a server certificate from another CA", async (t) => {
  const pair = untrustedCA.issue({ commonName: CN, uri: URI });
  const server = await serve(pair);
  t.after(() => server.close());
  const { code, message } = await connectExpectingError(t, server, material(BY_EITHER));
  assert.equal(code, "SYNC_CLIENT_TLS_UNTRUSTED");
  assert.match(message, /Cannot verify the certificate of server 127\.0\.0\.1:\d+: /);
});

test("rejects an expired server certificate", async (t) => {
  const server = await serve(trustedCA.issue({ commonName: CN, isExpired: true }));
  t.after(() => server.close());
  const { code, message } = await connectExpectingError(t, server, material(BY_NAME));
  assert.equal(code, "SYNC_CLIENT_TLS_UNTRUSTED");
  assert.match(message, /expired/);
});

test("reports TLS_REFUSED when the server does not trust the client certificate", async (t) => {
  const server = await serve(trustedCA.issue({ commonName: CN }));
  t.after(() => server.close());
  const { code } = await connectExpectingError(
    t,
    server,
    material(BY_NAME, untrustedCA.issue({ commonName: "typha-client" })),
  );
  assert.equal(code, "SYNC_CLIENT_TLS_REFUSED");
  assert.equal(server.accepted, 0);
});

test("fails to connect when only one side uses TLS", async (t) => {
  const plain = await ScriptedServer.start();
  const secure = await serve(trustedCA.issue({ commonName: CN }));
  t.after(() => Promise.all([plain.close(), secure.close()]));
  assert.equal((await connectExpectingError(t, plain, material(BY_NAME))).code, "SYNC_CLIENT_UPGRADE");
  const fixture = startClient([secure.address]);
  t.after(() => fixture.client.stop());
  await waitFor("the client reports an error", () => fixture.client.state().lastError !== undefined);
  assert.equal(fixture.client.state().lastError?.code, "SYNC_CLIENT_CONNECT");
  assert.equal(plain.accepted + secure.accepted, 0);
});

test("reports unusable TLS credentials and never falls back to plain TCP", async (t) => {
  const server = await ScriptedServer.start();
  t.after(() => server.close());
  const other = trustedCA.issue({ commonName: "other" });
  const bad: readonly (readonly [string, TLSSource, string])[] = [
    ["a key of another certificate", { ...material(BY_NAME), key: other.key }, "SYNC_CLIENT_TLS_MATERIAL"],
    ["no PEM", { ...material(BY_NAME), cert: "nonsense" }, "SYNC_CLIENT_TLS_MATERIAL"],
    ["no identity", material({}), "SYNC_CLIENT_TLS_INCOMPLETE"],
    ["a source that fails", () => Promise.reject(new Error("no vault")), "SYNC_CLIENT_TLS_MATERIAL"],
  ];
  for (const [name, tls, expected] of bad)
    assert.equal((await connectExpectingError(t, server, tls)).code, expected, name);
  assert.equal(server.accepted, 0);
});

test("tlsFromParameters() reads the files at each dial", async (t) => {
  const pair = trustedCA.issue({ commonName: CN });
  const server = await serve(pair);
  t.after(() => server.close());
  const files = trustedCA.issue({ commonName: "typha-client" });
  const { cert } = files;
  rmSync(files.certFile);
  const tls = tlsFromParameters({
    caFile: trustedCA.caFile,
    certFile: files.certFile,
    keyFile: files.keyFile,
    serverCN: CN,
  });
  assert.ok(tls);
  const fixture = startClient([server.address], { tls });
  t.after(() => fixture.client.stop());
  await waitFor("the client backs off", () => fixture.client.state().phase === "waiting");
  assert.equal(fixture.client.state().lastError?.code, "SYNC_CLIENT_TLS_MATERIAL");
  assert.ok(fixture.client.state().lastError?.message.includes(files.certFile));
  writeFileSync(files.certFile, cert);
  await fixture.clock.advance(400);
  await sync(fixture, server);
});

const ALL: TLSParameters = { caFile: "ca", certFile: "cert", keyFile: "key" };
/** Cases as [title, parameters, missing parameters]. The last item is undefined for a valid configuration. */
const PARAMETERS: readonly (readonly [string, TLSParameters, readonly string[] | undefined])[] = [
  ["no parameters", {}, undefined],
  ["only empty strings", { caFile: "", certFile: "", keyFile: "", serverCN: "", serverURISAN: "" }, undefined],
  ["the files and a name", { ...ALL, serverCN: "a" }, undefined],
  ["the files and a URI", { ...ALL, serverURISAN: "a" }, undefined],
  ["all parameters", { ...ALL, serverCN: "a", serverURISAN: "b" }, undefined],
  ["one file", { caFile: "ca" }, ["certificate file", "key file", "server common name or URI"]],
  ["only a common name", { serverCN: "a" }, ["CA file", "certificate file", "key file"]],
  ["only a URI", { serverURISAN: "a" }, ["CA file", "certificate file", "key file"]],
  ["the files without identity", ALL, ["server common name or URI"]],
  ["no CA", { ...ALL, caFile: "", serverCN: "a" }, ["CA file"]],
  ["no certificate", { ...ALL, certFile: undefined, serverCN: "a" }, ["certificate file"]],
  ["no key", { ...ALL, keyFile: "", serverCN: "a" }, ["key file"]],
];

for (const [name, parameters, missing] of PARAMETERS)
  test(`tlsFromParameters() ${missing === undefined ? "succeeds" : "fails"} with ${name}`, () => {
    if (missing !== undefined)
      assert.throws(() => tlsFromParameters(parameters), { code: "SYNC_CLIENT_TLS_INCOMPLETE", data: { missing } });
    else assert.equal(tlsFromParameters(parameters) === undefined, !Object.values(parameters).some(Boolean));
  });
