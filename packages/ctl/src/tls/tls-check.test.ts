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
  felix: trustedCa.issue({ commonName: "typha-client" }),
  old: trustedCa.issue({ commonName: "typha-client", isExpired: true }),
  untrusted: new CertificateAuthority("theirs").issue({ commonName: "typha-client" }),
};

function felix(pair: keyof typeof IDENTITIES): Record<string, string> {
  return {
    FELIX_TYPHACAFILE: trustedCa.caFile,
    FELIX_TYPHACERTFILE: IDENTITIES[pair].certFile,
    FELIX_TYPHAKEYFILE: IDENTITIES[pair].keyFile,
    FELIX_TYPHACN: "typha-server",
  };
}

const rows: readonly [title: string, env: () => Record<string, string>, want: readonly RegExp[]][] = [
  ["a valid certificate", () => felix("felix"), []],
  [
    "a client certificate that has expired",
    () => felix("old"),
    [/^FAIL {2}client: certificate is within its validity period: O=bulrush, CN=typha-client: expired at 20\d\d-/],
  ],
  [
    "a client certificate from another CA",
    () => felix("untrusted"),
    [
      /^FAIL {2}client: certificate chains to the CA: O=bulrush, CN=typha-client was issued by CN=theirs, which is not among: CN=ours/,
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
];
for (const [env, message] of invalidCases) {
  test(`tls-check rejects ${JSON.stringify(env)}`, async () => {
    const { code, err } = await runCli(["tls-check"], "", env);
    assert.ok(code !== 0);
    assert.match(err, message);
  });
}
