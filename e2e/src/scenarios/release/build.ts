/** Builds the releases of this checkout and of an earlier commit, each with its own `npm run release`. */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { programVersion } from "@bulrush/base/version";
import { cached, progress } from "@bulrush/testkit/tools/cache";
import { cosignBinary, craneBinary, helmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { EARLIER, extractEarlierCommit } from "../../harness/earlier-release.ts";
import { offlineRelease } from "../../harness/real-cluster/images.ts";
import { RELEASE_REGISTRY } from "./registry.ts";

/** The images that the upgrade runs. A release may have more. */
export const COMPONENTS = ["typha", "agent"] as const;
export type Component = (typeof COMPONENTS)[number];
export type Architecture = "amd64" | "arm64";

/** A release in RELEASE_REGISTRY. References have the form `NAME@DIGEST`. */
export interface Release {
  readonly version: string;
  readonly images: Readonly<Record<Component, string>>;
  readonly chart: string;
  /** Holds the files of the release. */
  readonly directory: string;
}

interface Artifact {
  readonly name: string;
  readonly digest: string;
}

const run = execa({ timeout: 60 * 60_000, stdin: "ignore", env: { COSIGN_PASSWORD: "" } });

function readRelease(directory: string): Release {
  const { version, images, chart } = JSON.parse(readFileSync(join(directory, "release.json"), "utf8")) as {
    version: string;
    images: Record<Component, Artifact>;
    chart: Artifact;
  };
  const reference = ({ name, digest }: Artifact): string => `${name}@${digest}`;
  const references = Object.fromEntries(Object.entries(images).map(([name, image]) => [name, reference(image)]));
  return { version, images: references as Release["images"], chart: reference(chart), directory };
}

/** Writes a new key pair without a password, and returns the paths of its two files. */
export async function generateKeys(prefix: string): Promise<{ privateKey: string; publicKey: string }> {
  await run`${await cosignBinary()} generate-key-pair --output-key-prefix=${prefix}`;
  return { privateKey: `${prefix}.key`, publicKey: `${prefix}.pub` };
}

/** Runs `npm run release` in `checkout`. It pushes to the registry, signs with `key` and writes to `directory`. */
export async function buildRelease(
  checkout: string,
  directory: string,
  key: string,
  architectures: readonly Architecture[],
  flags: readonly string[] = [],
): Promise<Release> {
  const { args, env } = await offlineRelease(architectures);
  const target = [`--registry=${RELEASE_REGISTRY}`, "--plain-http", `--key=${key}`, `--out=${directory}`];
  // Standard output is reserved for the scenario's result.
  await run({
    cwd: checkout,
    env,
    stdout: 2,
    stderr: "inherit",
  })`npm run --silent release -- ${args} ${target} ${flags}`;
  return readRelease(directory);
}

/** Returns the version to build from this checkout. Until package.json is raised, it is a prerelease of the next one. */
export function currentVersion(): string {
  const version = programVersion();
  if (version !== EARLIER.version) return version;
  const [major, minor] = version.split(".");
  return `${major}.${Number(minor) + 1}.0-dev`;
}

/**
 * Pushes the amd64 images and the chart of the earlier release, without signatures. They are built once per commit.
 *
 * @throws Error if the release is not cached and Git does not have its commit.
 */
export async function pushEarlierRelease(): Promise<Release> {
  const { commit, version } = EARLIER;
  const crane = await craneBinary();
  const cache = await cached("earlier-release", [commit, version, RELEASE_REGISTRY], async (directory) => {
    const checkout = join(directory, "checkout");
    await extractEarlierCommit(checkout);
    const { privateKey } = await generateKeys(join(checkout, "cosign"));
    const flags = [`--version=${version}`, "--only=images,chart"];
    const { images } = await buildRelease(checkout, join(directory, "release"), privateKey, ["amd64"], flags);
    for (const component of COMPONENTS)
      await run`${crane} pull --format=oci ${images[component]} ${join(directory, component)}`;
    rmSync(checkout, { recursive: true });
  });

  progress(`Pushing version ${version}, built from commit ${commit}`);
  const release = readRelease(join(cache, "release"));
  for (const component of COMPONENTS) {
    const tag = `${RELEASE_REGISTRY}/bulrush-${component}:${version}`;
    assert.equal((await run`${crane} push ${join(cache, component)} ${tag}`).stdout, release.images[component]);
  }
  const chart = join(release.directory, `bulrush-${version}.tgz`);
  await run`${await helmBinary()} push --plain-http ${chart} oci://${RELEASE_REGISTRY}/charts`;
  return release;
}
