import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { CertificateAuthority, type Identity } from "@bulrush/testkit";
import { ScriptedServer } from "../testing/scripted-server.ts";
import type { TLSMaterial } from "../tls.ts";
import { inspectFiles, type TLSFinding } from "./inspect-files.ts";
import { inspectServer } from "./inspect-server.ts";

let trustedCA: CertificateAuthority;
let untrustedCA: CertificateAuthority;
let client: Identity;
before(() => {
  trustedCA = new CertificateAuthority("ours");
  untrustedCA = new CertificateAuthority("foreign");
  client = trustedCA.issue({ commonName: "typha-client" });
});

/** Formats the failed checks as "side rule: detail". */
function formatFailures(findings: readonly TLSFinding[]): string[] {
  return findings.filter(({ ok }) => !ok).map(({ side, rule, detail }) => `${side} ${rule}: ${detail}`);
}

test("inspectFiles() passes valid files and reports their expiration date", async () => {
  const files = { caFile: trustedCA.caFile, certFile: client.certFile, keyFile: client.keyFile };
  const findings = await inspectFiles(files, Date.now());
  assert.deepEqual(formatFailures(findings), []);
  const dates = findings.find(({ rule }) => rule === "certificate is within its validity period");
  assert.ok(Date.parse(dates?.validTo ?? "") > Date.now());
  assert.match(dates?.detail ?? "", /CN=typha-client: valid until 20.*Z \([01] days\)/);
});

test("inspectFiles() reports the check and the file or date for each failure", async () => {
  const expired = trustedCA.issue({ commonName: "old", isExpired: true });
  const other = untrustedCA.issue({ commonName: "untrusted" });
  const empty = join(trustedCA.directory, "empty.pem");
  writeFileSync(empty, "nothing\n");
  const bundled = join(trustedCA.directory, "bundled.pem");
  writeFileSync(bundled, Buffer.concat([other.cert, other.ca]));
  const cases: readonly [caFile: string, certFile: string, keyFile: string, expected: readonly RegExp[]][] = [
    [
      trustedCA.caFile,
      expired.certFile,
      expired.keyFile,
      [/^client certificate is within its validity period: .*CN=old: expired at 20.*Z$/],
    ],
    [
      trustedCA.caFile,
      client.certFile,
      expired.keyFile,
      [/^client key matches certificate: .*leaf-\d+\.key is not the key of /],
    ],
    [
      trustedCA.caFile,
      other.certFile,
      other.keyFile,
      [/certificate chains to the CA: .*untrusted was issued by CN=foreign, which is not among: CN=ours/],
    ],
    [trustedCA.caFile, bundled, other.keyFile, [/chains to the CA: .*not among: CN=ours$/]],
    [empty, client.certFile, client.keyFile, [/CA file can be read: .*empty\.pem: no PEM certificate found/]],
    [trustedCA.caFile, client.certFile, `${client.keyFile}.missing`, [/key can be read: .*\.missing: ENOENT/]],
  ];
  for (const [caFile, certFile, keyFile, expected] of cases) {
    const findings = await inspectFiles({ caFile, certFile, keyFile }, Date.now());
    const found = formatFailures(findings);
    assert.equal(found.length, expected.length, found.join("\n"));
    for (const [index, pattern] of expected.entries()) assert.match(found[index] ?? "", pattern);
  }
  const files = { caFile: trustedCA.caFile, certFile: client.certFile, keyFile: client.keyFile };
  const early = await inspectFiles(files, Date.now() - 30 * 86_400_000);
  assert.match(formatFailures(early).join("\n"), /CA is within its validity period: CN=ours: not valid before 20/);
});

test("inspectFiles() accepts a certificate that has only a URI SAN", async () => {
  const files = trustedCA.issue({ organization: "", uri: "spiffe://example.org/agent" });
  const findings = await inspectFiles(files, Date.now());
  assert.deepEqual(formatFailures(findings), []);
  assert.ok(findings.some(({ detail }) => detail.startsWith("(no name): valid")));
});

async function inspect(
  t: { after(end: () => Promise<void>): void },
  pair: Identity,
  tls: Partial<TLSMaterial> = {},
  silenceMs = 30_000,
) {
  const server = await ScriptedServer.start({ ca: trustedCA.ca, cert: pair.cert, key: pair.key });
  t.after(() => server.close());
  const material: TLSMaterial = {
    ca: trustedCA.ca,
    cert: client.cert,
    key: client.key,
    serverCN: "typha-server",
    ...tls,
  };
  const clock = systemClock({ keepAlive: true });
  const options = { address: server.address, tls: material, clock, timeoutMs: 60_000, silenceMs };
  return { server, findings: inspectServer(options) };
}

test("inspectServer() passes a valid server that does not reject the client", async (t) => {
  const { findings } = await inspect(t, trustedCA.issue({ commonName: "typha-server" }), {}, 1);
  const all = await findings;
  assert.deepEqual(formatFailures(all), []);
  assert.equal(all.at(-1)?.rule, "server accepts the client certificate");
});

test("inspectServer() reports problems with the server certificate", async (t) => {
  const cases: readonly [pair: Identity, tls: Partial<TLSMaterial>, expected: RegExp][] = [
    [
      trustedCA.issue({ commonName: "other" }),
      {},
      /^server certificate has the required identity: .*"other", expected "typha-server"/,
    ],
    [untrustedCA.issue({ commonName: "typha-server" }), {}, /^server certificate chains to the trusted CA: UNABLE_TO/],
    [
      trustedCA.issue({ commonName: "typha-server", isExpired: true }),
      {},
      /^server certificate is within its validity period: .*expired at 20/m,
    ],
  ];
  for (const [pair, tls, expected] of cases) {
    const { findings } = await inspect(t, pair, tls);
    assert.match(formatFailures(await findings).join("\n"), expected);
  }
});

test("inspectServer() reports why the server rejected the client certificate", async (t) => {
  const pair = trustedCA.issue({ commonName: "typha-server" });
  const identityRejection = await inspect(t, pair);
  const peer = await identityRejection.server.accept();
  peer.send({ type: "reject", code: "identity", reason: "Certificate has common name x", retryAfterMs: 0, peers: [] });
  assert.deepEqual(formatFailures(await identityRejection.findings), [
    "client server accepts the client certificate: Certificate has common name x",
  ]);
  const untrustedClient = untrustedCA.issue({ commonName: "typha-client" });
  const handshakeRejection = await inspect(t, pair, { cert: untrustedClient.cert, key: untrustedClient.key });
  assert.match(
    formatFailures(await handshakeRejection.findings).join("\n"),
    /^client server accepts the client certificate: SYNC_CLIENT_TLS_REFUSED|^server TLS handshake/,
  );
});

test("inspectServer() reports a refused connection", async () => {
  const address = { host: "127.0.0.1", port: 1 };
  const tls = { ca: trustedCA.ca, cert: client.cert, key: client.key, serverCN: "x" };
  const findings = await inspectServer({ address, tls, clock: systemClock({ keepAlive: true }) });
  assert.match(formatFailures(findings).join("\n"), /^server TLS handshake: 127.*ECONNREFUSED/);
});
