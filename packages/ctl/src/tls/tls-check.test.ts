import assert from "node:assert/strict";
import { createServer, type TLSSocket } from "node:tls";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { readFileSync } from "node:fs";
import type { TLSFinding } from "@bulrush/sync-client";
import { CertificateAuthority } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const ours = new CertificateAuthority("ours");
const IDENTITIES = {
  typha: ours.issue({ commonName: "typha-server" }),
  felix: ours.issue({ commonName: "typha-client" }),
  old: ours.issue({ commonName: "typha-client", isExpired: true }),
  stranger: new CertificateAuthority("theirs").issue({ commonName: "typha-client" }),
};

function felix(pair: keyof typeof IDENTITIES, cn = "typha-server"): Record<string, string> {
  return {
    FELIX_TYPHACAFILE: ours.caFile,
    FELIX_TYPHACERTFILE: IDENTITIES[pair].certFile,
    FELIX_TYPHAKEYFILE: IDENTITIES[pair].keyFile,
    FELIX_TYPHACN: cn,
  };
}

function typha(cn = "typha-client"): Record<string, string> {
  return {
    TYPHA_CAFILE: ours.caFile,
    TYPHA_SERVERCERTFILE: IDENTITIES.typha.certFile,
    TYPHA_SERVERKEYFILE: IDENTITIES.typha.keyFile,
    TYPHA_CLIENTCN: cn,
  };
}

const rows: readonly [title: string, env: () => Record<string, string>, want: readonly RegExp[]][] = [
  ["both sides fit together", () => ({ ...felix("felix"), ...typha() }), []],
  [
    "a client certificate that has expired",
    () => ({ ...felix("old"), ...typha() }),
    [/^WRONG client: certificate is in its dates: O=bulrush, CN=typha-client: expired at 20\d\d-/],
  ],
  [
    "a client certificate of another CA",
    () => ({ ...felix("stranger"), ...typha() }),
    [
      /^WRONG client: certificate chains to the CA: O=bulrush, CN=typha-client was issued by CN=theirs, which is not among: CN=ours/,
      /^WRONG client: certificate chains to Typha's CA: /,
    ],
  ],
  [
    "a server that wants another name",
    () => ({ ...felix("felix"), ...typha("felix") }),
    [
      /^WRONG client: certificate has the name required: Certificate has common name "typha-client", required is "felix"/,
    ],
  ],
  [
    "a client that wants another name",
    () => ({ ...felix("felix", "typha"), ...typha() }),
    [
      /^WRONG server: certificate has the name required: Certificate has common name "typha-server", required is "typha"/,
    ],
  ],
  [
    "a file that is not there",
    () => ({ ...felix("felix"), FELIX_TYPHAKEYFILE: join(ours.directory, "none.key") }),
    [/^WRONG client: key can be read: .*none\.key: ENOENT/],
  ],
];
for (const [title, env, want] of rows) {
  test(`tls-check, from files: ${title}`, async () => {
    const { code, out, err } = await runCli(["tls-check"], "", env());
    const wrong = out.split("\n").filter((line) => line.startsWith("WRONG"));
    assert.equal(wrong.length, want.length, out + err);
    for (const [index, pattern] of want.entries()) assert.match(wrong[index] ?? "", pattern);
    assert.equal(code, want.length === 0 ? 0 : 1);
  });
}

test("tls-check dials, and says what is wrong with the server that answers", async (t) => {
  const options = { key: readFileSync(IDENTITIES.stranger.keyFile), cert: readFileSync(IDENTITIES.stranger.certFile) };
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
  const wrong = (JSON.parse(out) as TLSFinding[]).filter(({ ok }) => !ok);
  assert.deepEqual(
    wrong.map(({ side, rule }) => `${side} ${rule}`),
    ["server certificate chains to our CA", "server certificate has the name required"],
  );
});

const bad: readonly [env: Record<string, string>, message: RegExp][] = [
  [{}, /No TLS settings are given/],
  [{ FELIX_TYPHACN: "x" }, /TLS is set in part: CA file, certificate file, key file missing/],
  [{ TYPHA_CLIENTCN: "x" }, /Typha's TLS settings are set in part/],
];
for (const [env, message] of bad) {
  test(`tls-check refuses ${JSON.stringify(env)}`, async () => {
    const { code, err } = await runCli(["tls-check"], "", env);
    assert.ok(code !== 0);
    assert.match(err, message);
  });
}
