/** The `release` scenario covers publishing to a registry. */
import assert from "node:assert/strict";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { generateKeys } from "../../e2e/src/scenarios/release/build.ts";
import { cosignBinary } from "../../packages/lib/testkit/src/tools/programs.ts";
import { exec, writeArchive } from "./build.ts";
import { publish } from "./publish.ts";

process.env["COSIGN_PASSWORD"] = "";
const { privateKey, publicKey } = await generateKeys(join(tempDirectory(), "cosign"));

function built(summary: object): Parameters<typeof publish>[0] {
  const files = tempDirectory();
  writeFileSync(join(files, "release.json"), JSON.stringify(summary));
  writeFileSync(join(files, "bulrush.deb"), "abc");
  return { files, version: "2.0.0", registry: undefined, plainHttp: false };
}

test("the signature covers provenance that names each file", async () => {
  const target = built({ version: "2.0.0" });
  await publish(target, privateKey);
  const checksums = join(target.files, "SHA256SUMS");
  const signer = [`--key=${publicKey}`, "--insecure-ignore-tlog"];
  await exec(await cosignBinary(), "verify-blob", ...signer, `--bundle=${checksums}.sigstore.json`, checksums);
  assert.match(await exec("env", "-C", target.files, "sha256sum", "--check", checksums), /^provenance.json: OK$/m);
  const { subject } = JSON.parse(readFileSync(join(target.files, "provenance.json"), "utf8")) as { subject: object[] };
  // The example of FIPS 180.
  const sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
  assert.deepEqual(subject[0], { name: "bulrush.deb", digest: { sha256 } });
});

test("a build cannot choose the registry or the version that is published", async () => {
  for (const summary of [{ version: "1.0.0" }, { version: "2.0.0", registry: "example.com/other" }])
    await assert.rejects(publish(built(summary), privateKey), /was not built as version 2.0.0/);

  const target = built({ version: "2.0.0" });
  const chart = tempDirectory();
  writeFileSync(join(chart, "Chart.yaml"), "apiVersion: v2\nname: bulrush\nversion: 1.0.0\n");
  await writeArchive(join(target.files, "bulrush-2.0.0.tgz"), chart, ["./Chart.yaml"]);
  await assert.rejects(publish(target, privateKey), /is not version 2.0.0 of the chart/);

  const planted = built({ version: "2.0.0" });
  writeFileSync(join(planted.files, "bulrushctl_1.0.0_linux_amd64.tar.gz"), "");
  await assert.rejects(publish(planted, privateKey), /is not of version 2.0.0/);
});

test("an image cannot link to a file of the job that publishes it", async () => {
  const registry = "localhost:1/bulrush";
  const target = { ...built({ version: "2.0.0", registry }), registry };
  const image = tempDirectory();
  symlinkSync(privateKey, join(image, "index.json"));
  await exec("tar", "-cf", join(target.files, "bulrush-typha_2.0.0.oci.tar"), "-C", image, ".");
  await assert.rejects(publish(target, privateKey), /contains a link/);
});
