import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type Options, parseOptions } from "./options.ts";

const parse = (line: string): Options => parseOptions([`--out=${tempDirectory()}`, ...line.split(" ")]);

const REFUSED: readonly [line: string, message: RegExp][] = [
  ["--version=v1.0.0", /--version/],
  ["--version=1.0.0+build", /--version/],
  ["--key=k --registry=https://example.com", /--registry/],
  ["--key=k --registry=example.com/Upper", /--registry/],
  ["--key=k --registry=user/bulrush", /--registry/],
  ["--plain-http", /requires --registry/],
  ["--platforms=linux/s390x", /"linux\/s390x" is not one of/],
  ["--only=", /--only/],
  ["--only=chart", /requires images/],
  ["--download-url=example.com", /--download-url/],
  ["--push", /--push/],
];
for (const [line, message] of REFUSED) test(`refuses ${line}`, () => assert.throws(() => parse(line), message));

test("accepts registries with a domain or a port", () => {
  for (const registry of ["ghcr.io/some-one/bulrush", "127.0.0.1:5000", "localhost/a", "registry:5000/a_b"])
    assert.equal(parse(`--key=k --registry=${registry}`).registry, registry);
});

test("replaces an earlier release, but no other files", () => {
  const out = tempDirectory();
  for (const name of ["release.json", "bulrush-1.0.0.tgz"]) writeFileSync(join(out, name), "");
  assert.equal(parse(`--out=${out}`).out, out);
  writeFileSync(join(out, "cosign.key"), "");
  assert.throws(() => parse(`--out=${out}`), /not part of an earlier release/);
});

test("only a GitHub release has a URL of the documentation, which is pinned to its tag", () => {
  const { docsUrl } = parse("--download-url=https://git.example.com/x/bulrush/releases/download/v2.0.0/");
  assert.equal(docsUrl, "https://git.example.com/x/bulrush/blob/v2.0.0/docs");
  assert.equal(parse("--download-url=https://files.example.com/bulrush").docsUrl, undefined);
});
