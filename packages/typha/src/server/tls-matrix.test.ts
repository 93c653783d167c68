import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createServer, type TLSSocket } from "node:tls";
import type { IdentityRule } from "@bulrush/proto";
import { tempDirectory } from "@bulrush/testkit";
import { serve } from "../testing/listening-server.ts";
import { setServerTlsContext } from "@bulrush/base/tls";
import { certificateFile } from "../testing/certificates.ts";
import { dial } from "../testing/websocket-client.ts";
import { clientCertificateProblem } from "./client-identity.ts";
import { checkTlsFiles, serverContextOptions } from "./tls-material.ts";

const GOOD_URI = "spiffe://cluster/good";
const SIGNERS = ["first", "second", "untrusted"] as const;
const NAMES = [undefined, "good", "bad"] as const;
const URIS = [undefined, GOOD_URI, "spiffe://cluster/bad"] as const;
const TRUSTED: readonly (readonly (typeof SIGNERS)[number][])[] = [["first"], ["second"], ["first", "second"]];
const RULES: readonly IdentityRule[] = [
  { commonName: "good" },
  { uri: GOOD_URI },
  { commonName: "good", uri: GOOD_URI },
  { commonName: "another", uri: GOOD_URI },
];

const folder = tempDirectory();
const file = (name: string): string => join(folder, name);
const read = (name: string): Buffer => readFileSync(file(name));

function openssl(...args: readonly string[]): void {
  execFileSync("openssl", args, { stdio: "pipe" });
}

/** Generates the private key that all test certificates share. */
function makeKey(): void {
  openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", file("key"));
}

function createCertificate(name: string, subject: string, ...extraArgs: readonly string[]): void {
  openssl(
    "req",
    "-x509",
    "-new",
    "-key",
    file("key"),
    "-days",
    "2",
    "-subj",
    subject,
    "-out",
    file(name),
    ...extraArgs,
  );
}

/**
 * Connects with a client certificate. For each client identity rule under test, returns the reason that it rejects the
 * certificate, or undefined if it accepts it.
 */
async function checkAllRules(ca: Buffer, cert: Buffer): Promise<readonly (string | undefined)[]> {
  const [serverKey, serverCert] = ["server.key", "server.crt"].map((name) => readFileSync(certificateFile(name)));
  const files = { key: serverKey ?? assert.fail(), cert: serverCert ?? assert.fail(), ca };
  const settings = { keyFile: "key", certFile: "cert", caFile: "ca", clientRule: {} };
  const server = createServer({ requestCert: true, rejectUnauthorized: false });
  setServerTlsContext(server, serverContextOptions(checkTlsFiles(settings, files)));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const client = connect({ port, host: "127.0.0.1", key: read("key"), cert, rejectUnauthorized: false });
  const [socket] = (await once(server, "secureConnection")) as [TLSSocket];
  const found = RULES.map((rule) => clientCertificateProblem(socket, rule));
  socket.destroy();
  client.destroy();
  server.close();
  return found;
}

makeKey();
for (const signer of SIGNERS) createCertificate(`${signer}.crt`, `/CN=${signer}`);

for (const signer of SIGNERS)
  test(`clientCertificateProblem() enforces every identity rule and CA bundle for certificates from the ${signer} CA`, async () => {
    for (const name of NAMES)
      for (const uri of URIS) {
        const issuer = ["-CA", file(`${signer}.crt`), "-CAkey", file("key"), "-addext", "basicConstraints=CA:FALSE"];
        const names = uri === undefined ? [] : ["-addext", `subjectAltName=URI:${uri}`];
        createCertificate("leaf.crt", name === undefined ? "/O=x" : `/O=x/CN=${name}`, ...issuer, ...names);
        for (const trusted of TRUSTED) {
          const ca = Buffer.concat(trusted.map((authority) => read(`${authority}.crt`)));
          const found = await checkAllRules(ca, read("leaf.crt"));
          for (const [i, rule] of RULES.entries()) {
            const isNamed = name !== undefined && name === rule.commonName;
            const isMet = isNamed || (uri !== undefined && uri === rule.uri);
            const label = `name ${name ?? "none"}, URI ${uri ?? "none"}, trusted ${trusted.join()}, ${JSON.stringify(rule)}`;
            if (!trusted.includes(signer)) assert.match(found[i] ?? "", /does not chain to a trusted CA/, label);
            else if (isMet) assert.equal(found[i], undefined, label);
            else assert.match(found[i] ?? "", /^Certificate has .*, expected /, label);
          }
        }
      }
  });

for (const [title, subject] of [
  ["no subject or issuer", "/"],
  ["a very long name", "/OU=éééééééééé".repeat(100)],
] as const)
  test(`the sync port rejects a self-signed certificate with ${title}`, { timeout: 60_000 }, async () => {
    createCertificate("odd.crt", subject, "-utf8");
    const { port } = await serve({ commonName: "good" });
    const client = dial(port, { key: read("key"), cert: read("odd.crt"), rejectUnauthorized: false });
    assert.equal((await client.next("reject")).code, "identity");
  });
