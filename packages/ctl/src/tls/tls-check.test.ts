import assert from "node:assert/strict";
import { createServer, type TLSSocket } from "node:tls";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { readFileSync } from "node:fs";
import type { TLSFinding } from "@bulrush/sync-client";
import { CertificateAuthority } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const trustedCa = new CertificateAuthority("ours");
const IDENTITIES = {
  typha: trustedCa.issue({ commonName: "typha-server" }),
  felix: trustedCa.issue({ commonName: "typha-client" }),
  old: trustedCa.issue({ commonName: "typha-client", isExpired: true }),
  untrusted: new CertificateAuthority("theirs").issue({ commonName: "typha-client" }),
};

function felix(pair: keyof typeof IDENTITIES, cn = "typha-server"): Record<string, string> {
  return {
    FELIX_TYPHACAFILE: trustedCa.caFile,
    FELIX_TYPHACERTFILE: IDENTITIES[pair].certFile,
    FELIX_TYPHAKEYFILE: IDENTITIES[pair].keyFile,
    FELIX_TYPHACN: cn,
  };
}

function typha(cn = "typha-client"): Record<string, string> {
  return {
    TYPHA_CAFILE: trustedCa.caFile,
    TYPHA_SERVERCERTFILE: IDENTITIES.typha.certFile,
    TYPHA_SERVERKEYFILE: IDENTITIES.typha.keyFile,
    TYPHA_CLIENTCN: cn,
  };
}

const rows: readonly [title: string, env: () => Record<string, string>, want: readonly RegExp[]][] = [
  ["matching client and server certificates", () => ({ ...felix("felix"), ...typha() }), []],
  [
    "a client certificate that has expired",
    () => ({ ...felix("old"), ...typha() }),
    [/^FAIL {2}client: certificate is within its validity period: O=bulrush, CN=typha-client: expired at 20\d\d-/],
  ],
  [
    "a client certificate from another CA",
    () => ({ ...felix("untrusted"), ...typha() }),
    [
      /^FAIL {2}client: certificate chains to the CA: O=bulrush, CN=typha-client was issued by CN=theirs, which is not among: CN=ours/,
      /^FAIL {2}client: certificate chains to Typha's CA: /,
    ],
  ],
  [
    "a server that requires a different client name",
    () => ({ ...felix("felix"), ...typha("felix") }),
    [
      /^FAIL {2}client: certificate has the required identity: Certificate has common name "typha-client", expected "felix"/,
    ],
  ],
  [
    "a client that requires a different server name",
    () => ({ ...felix("felix", "typha"), ...typha() }),
    [
      /^FAIL {2}server: certificate has the required identity: Certificate has common name "typha-server", expected "typha"/,
    ],
  ],
  [
    "a missing key file",
    () => ({ ...felix("felix"), FELIX_TYPHAKEYFILE: join(trustedCa.directory, "none.key") }),
    [/^FAIL {2}client: key can be read: .*none\.key: ENOENT/],
  ],
];
for (const [title, env, want] of rows) {
  test(`tls-check checks the files for ${title}`, async () => {
    const { code, out, err } = await runCli(["tls-check"], "", env());
    const failures = out.split("\n").filter((line) => line.startsWith("FAIL "));
    assert.equal(failures.length, want.length, out + err);
    for (const [index, pattern] of want.entries()) assert.match(failures[index] ?? "", pattern);
    assert.equal(code, want.length === 0 ? 0 : 1);
  });
}

test("tls-check --addr reports problems with the server's certificate", async (t) => {
  const options = {
    key: readFileSync(IDENTITIES.untrusted.keyFile),
    cert: readFileSync(IDENTITIES.untrusted.certFile),
  };
  const sockets: TLSSocket[] = [];
  const server = createServer(options, (socket) => {
    socket.on("error", () => {});
    sockets.push(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const addr = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { code, out } = await runCli(["tls-check", "--addr", addr, "-o", "json"], "", felix("felix"));
  assert.equal(code, 1);
  const failures = (JSON.parse(out) as TLSFinding[]).filter(({ ok }) => !ok);
  assert.deepEqual(
    failures.map(({ side, rule }) => `${side} ${rule}`),
    ["server certificate chains to the trusted CA", "server certificate has the required identity"],
  );
});

const invalidCases: readonly [env: Record<string, string>, message: RegExp][] = [
  [{}, /No TLS settings found/],
  [{ FELIX_TYPHACN: "x" }, /Incomplete TLS configuration: missing CA file, certificate file, key file/],
  [{ TYPHA_CLIENTCN: "x" }, /Typha's TLS settings are incomplete/],
];
for (const [env, message] of invalidCases) {
  test(`tls-check rejects ${JSON.stringify(env)}`, async () => {
    const { code, err } = await runCli(["tls-check"], "", env);
    assert.ok(code !== 0);
    assert.match(err, message);
  });
}
