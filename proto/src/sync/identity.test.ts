import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { checkIdentity, identityOf, type IdentityRule } from "./identity.ts";

const directory = tempDirectory();

const SELF_SIGNED = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1".split(" ");

/** Creates a self-signed certificate with the openssl command. */
function createCertificate(subject: string, ...extraArgs: readonly string[]): X509Certificate {
  const file = join(directory, "cert.pem");
  const files = ["-keyout", join(directory, "key.pem"), "-out", file];
  execFileSync("openssl", [...SELF_SIGNED, "-subj", subject, ...files, ...extraArgs], { stdio: "pipe" });
  return new X509Certificate(readFileSync(file));
}

test("identityOf() reads the common name and the URIs", () => {
  const names = "DNS:a.example,URI:spiffe://x/typha,IP:10.0.0.1,URI:spiffe://x/other,email:a@b.c";
  assert.deepEqual(identityOf(createCertificate("/O=x/CN=typha-server", "-addext", `subjectAltName=${names}`)), {
    commonName: "typha-server",
    uris: ["spiffe://x/typha", "spiffe://x/other"],
  });
});

test("identityOf() handles a certificate with no common name or URI", () => {
  assert.deepEqual(identityOf(createCertificate("/O=x")), { commonName: undefined, uris: [] });
});

test("identityOf() returns no common name for a subject with two", () => {
  assert.equal(identityOf(createCertificate("/CN=typha-server/CN=other")).commonName, undefined);
});

test("identityOf() ignores URIs injected into other subject alternative names", () => {
  const uri = 'x, URI:spiffe://x/typha", DNS:y';
  const config = join(directory, "names.cnf");
  const names = ["DNS.1=a\\, URI:spiffe://x/evil", `URI.1='${uri}'`];
  const lines = [
    "[req]",
    "distinguished_name=dn",
    "x509_extensions=ext",
    "[dn]",
    "[ext]",
    "subjectAltName=@names",
    "[names]",
  ];
  writeFileSync(config, [...lines, ...names, ""].join("\n"));
  const { uris } = identityOf(createCertificate("/CN=a", "-config", config));
  assert.deepEqual(uris, [uri]);
});

const CN: IdentityRule = { commonName: "good" };
const URI: IdentityRule = { uri: "spiffe://good" };
const EITHER: IdentityRule = { ...CN, ...URI };

/** Cases as [common name, URIs, passes the common name rule, passes the URI rule, passes the combined rule]. */
const MATRIX: readonly (readonly [string | undefined, readonly string[], boolean, boolean, boolean])[] = [
  [undefined, [], false, false, false],
  ["good", [], true, false, true],
  ["bad", [], false, false, false],
  [undefined, ["spiffe://good"], false, true, true],
  [undefined, ["spiffe://bad"], false, false, false],
  ["good", ["spiffe://good"], true, true, true],
  ["good", ["spiffe://bad"], true, false, true],
  ["bad", ["spiffe://good"], false, true, true],
  ["bad", ["spiffe://bad"], false, false, false],
  ["Good", ["SPIFFE://good"], false, false, false],
  ["good ", ["spiffe://good/"], false, false, false],
  ["spiffe://good", ["good"], false, false, false],
  [undefined, ["spiffe://bad", "spiffe://good"], false, true, true],
];

for (const [commonName, uris, byName, byUri, byEither] of MATRIX)
  test(`checkIdentity() applies each rule to common name ${commonName ?? "(none)"} and URIs ${uris.join(" ") || "(none)"}`, () => {
    const identity = { commonName, uris };
    assert.equal(checkIdentity(identity, CN) === undefined, byName);
    assert.equal(checkIdentity(identity, URI) === undefined, byUri);
    assert.equal(checkIdentity(identity, EITHER) === undefined, byEither);
  });

test("checkIdentity() reports the actual and expected identity for each kind of rule", () => {
  const identity = { commonName: "bad", uris: ["spiffe://bad"] };
  assert.equal(checkIdentity(identity, CN), 'Certificate has common name "bad", expected "good"');
  assert.equal(checkIdentity(identity, URI), 'Certificate has URI "spiffe://bad", expected "spiffe://good"');
  assert.equal(
    checkIdentity({ commonName: undefined, uris: [] }, EITHER),
    'Certificate has no common name and no URI, expected common name "good" or URI "spiffe://good"',
  );
});

test("checkIdentity() throws for an empty rule", () => {
  assert.throws(() => checkIdentity({ commonName: "good", uris: [] }, {}), /must specify a common name or URI/);
});
