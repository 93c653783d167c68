/** Checks a pushed release with the tools that its users have: cosign, crane, syft and sha256sum. */
import assert from "node:assert/strict";
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { progress } from "@bulrush/testkit/tools/cache";
import { cosignBinary, craneBinary, syftBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { REPOSITORY } from "../../harness/paths.ts";
import { type Architecture, generateKeys, type Release } from "./build.ts";
import { RELEASE_REGISTRY } from "./registry.ts";

const run = execa({ timeout: 10 * 60_000, stdin: "ignore" });

const INVALID_SIGNATURE = /failed to verify signature/;
/** npm packages that exist in the images only inside a bundle. */
const BUNDLED_PACKAGES = ["ws", "fastify"];
const REQUIRED_BINARIES: Readonly<Record<string, readonly string[]>> = {
  typha: ["/node"],
  agent: ["/node", "/koffi.node", "/bulrush-gate", "/ptp"],
  bgp: ["/node", "/bird", "/birdc"],
};
/** Values of `e_machine` in an ELF header, from elf(5): EM_X86_64 and EM_AARCH64. */
const ELF_MACHINES: Readonly<Record<Architecture, number>> = { amd64: 62, arm64: 183 };
const ELF_MAGIC = "\x7fELF";
const ELF_MACHINE_OFFSET = 18;

/** The fields of an SPDX 2.3 document that identify its packages. */
interface Sbom {
  readonly packages: readonly { name: string; externalRefs?: readonly { referenceLocator: string }[] }[];
}

/** Runs a `cosign verify` command without a transparency log, and returns its standard output. */
async function cosign(command: string, publicKey: string, ...args: string[]): Promise<string> {
  return (await run`${await cosignBinary()} ${command} --key=${publicKey} --insecure-ignore-tlog ${args}`).stdout;
}

/**
 * Verifies the signatures of the images, the chart and the checksums, and the checksum of every file. As controls,
 * another key, an unsigned image and changed checksums must be refused.
 */
export async function checkSignatures(release: Release, publicKey: string, scratch: string): Promise<void> {
  progress("Verifying the signatures");
  const { directory, version } = release;
  const crane = await craneBinary();
  const { publicKey: wrongKey } = await generateKeys(join(scratch, "wrong"));
  for (const reference of [...Object.values(release.images), release.chart]) {
    // Users name a version, so its tag must lead to the signed digest.
    const [name = "", digest] = reference.split("@");
    assert.equal((await run`${crane} digest ${name}:${version}`).stdout, digest);
    await cosign("verify", publicKey, reference);
    await assert.rejects(cosign("verify", wrongKey, reference), INVALID_SIGNATURE);
  }
  const unsigned = `${RELEASE_REGISTRY}/bulrush-typha:unsigned`;
  await run`${crane} mutate --platform=linux/amd64 ${release.images.typha} --label=tampered=true --tag=${unsigned}`;
  await assert.rejects(cosign("verify", publicKey, unsigned), /no signatures found/);

  const [checksums, bundle] = ["SHA256SUMS", "SHA256SUMS.sigstore.json"];
  const verifyBlob = (key: string, file: string): Promise<string> =>
    cosign("verify-blob", key, `--bundle=${join(directory, bundle)}`, file);
  await verifyBlob(publicKey, join(directory, checksums));
  await assert.rejects(verifyBlob(wrongKey, join(directory, checksums)), INVALID_SIGNATURE);
  const changed = join(scratch, checksums);
  cpSync(join(directory, checksums), changed);
  appendFileSync(changed, "\n");
  await assert.rejects(verifyBlob(publicKey, changed), INVALID_SIGNATURE);

  const { stdout } = await run({ cwd: directory, lines: true })`sha256sum --check --strict ${checksums}`;
  const files = readdirSync(directory).filter((file) => file !== checksums && file !== bundle);
  assert.deepEqual(new Set(stdout), new Set(files.map((file) => `${file}: OK`)));
}

/** Checks that the provenance of the images, the chart and the files names the commit that was built. */
export async function checkProvenance(release: Release, publicKey: string, commit: string): Promise<void> {
  progress("Reading the provenance");
  const statements = [readFileSync(join(release.directory, "provenance.json"), "utf8")];
  for (const reference of [...Object.values(release.images), release.chart]) {
    const envelope = await cosign("verify-attestation", publicKey, "--type=slsaprovenance1", reference);
    statements.push(Buffer.from((JSON.parse(envelope) as { payload: string }).payload, "base64").toString());
  }
  for (const statement of statements) assert.match(statement, new RegExp(`"gitCommit":\\s*"${commit}"`));
}

function assertListsBundledPackages({ packages }: Sbom, description: string): void {
  const urls = packages.flatMap(({ externalRefs = [] }) => externalRefs.map((ref) => ref.referenceLocator));
  for (const name of BUNDLED_PACKAGES)
    assert(
      urls.some((url) => url.startsWith(`pkg:npm/${name}@`)),
      `${description} does not list ${name}`,
    );
}

/**
 * Finds the bundled packages in each image's attested SBOMs, one per architecture, and in a scan of the pushed Typha
 * image. Returns the number of packages that the scan found.
 */
export async function checkSboms(
  release: Release,
  publicKey: string,
  architectures: readonly Architecture[],
): Promise<number> {
  progress("Reading the SBOMs");
  for (const image of Object.values(release.images)) {
    const envelopes = (await cosign("verify-attestation", publicKey, "--type=spdxjson", image)).split("\n");
    assert.equal(envelopes.length, architectures.length, `The number of SBOMs attested for ${image}`);
    for (const envelope of envelopes) {
      const { payload } = JSON.parse(envelope) as { payload: string };
      const { predicate } = JSON.parse(Buffer.from(payload, "base64").toString()) as { predicate: Sbom };
      assertListsBundledPackages(predicate, `An attested SBOM of ${image}`);
      const hasBird = predicate.packages.some(({ name }) => name === "bird2");
      assert.equal(hasBird, image.includes("/bulrush-bgp@"), `Whether an SBOM of ${image} lists BIRD`);
    }
  }
  const env = { SYFT_CHECK_FOR_APP_UPDATE: "false" };
  const { stdout } = await run({ env })`${await syftBinary()} scan registry:${release.images.typha} --output=spdx-json`;
  const scan = JSON.parse(stdout) as Sbom;
  assertListsBundledPackages(scan, `syft's scan of ${release.images.typha}`);
  return scan.packages.length;
}

/** Checks that every ELF file in the images of an architecture was built for it. Returns the number of ELF files. */
export async function checkBinaries(release: Release, architecture: Architecture, scratch: string): Promise<number> {
  progress(`Checking the binaries in the ${architecture} images`);
  let count = 0;
  assert.deepEqual(Object.keys(release.images), Object.keys(REQUIRED_BINARIES));
  for (const [component, image] of Object.entries(release.images)) {
    const root = join(scratch, "rootfs");
    mkdirSync(root);
    await run({
      buffer: { stdout: false },
    })`${await craneBinary()} export --platform=linux/${architecture} ${image} -`
      .pipe`tar --extract --directory=${root}`;
    const binaries: string[] = [];
    for (const file of (await run({ lines: true })`find ${root} -type f`).stdout) {
      const contents = readFileSync(file);
      if (contents.toString("latin1", 0, ELF_MAGIC.length) !== ELF_MAGIC) continue;
      const path = relative(root, file);
      const machine = contents.readUInt16LE(ELF_MACHINE_OFFSET);
      assert.equal(machine, ELF_MACHINES[architecture], `${path} in the ${component} image is not for ${architecture}`);
      binaries.push(path);
    }
    for (const name of REQUIRED_BINARIES[component] ?? [])
      assert(
        binaries.some((path) => path.endsWith(name)),
        `The ${architecture} ${component} image has no ${name}`,
      );
    count += binaries.length;
    rmSync(root, { recursive: true });
  }
  return count;
}

/** Unpacks the bulrushctl archive, links it into a PATH that has no Node.js, and runs it. */
export async function checkCli({ directory, version }: Release, scratch: string): Promise<void> {
  progress("Running bulrushctl without Node.js");
  const [unpacked, bin] = [join(scratch, "bulrushctl"), join(scratch, "bin")];
  for (const path of [unpacked, bin]) mkdirSync(path);
  await run`tar --extract --file=${directory}/bulrushctl_${version}_linux_amd64.tar.gz --directory=${unpacked}`;
  symlinkSync(join(unpacked, "bin/bulrushctl"), join(bin, "bulrushctl"));
  symlinkSync((await run`which readlink`).stdout, join(bin, "readlink"));
  const isolated = run({ cwd: scratch, env: { PATH: bin }, extendEnv: false });
  assert((await isolated`bulrushctl --version`).stdout.split(/\s/).includes(version), `The version is not ${version}`);
  await isolated`bulrushctl validate -f ${join(REPOSITORY, "deploy/examples/deny-ingress.yaml")}`;
}
