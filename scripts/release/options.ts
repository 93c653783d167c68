/** The command line of `npm run release`. */
import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { programVersion } from "../../packages/lib/base/src/version.ts";
import { checkRegistry, PLATFORMS } from "./build-arguments.mjs";

export const HELP = `Usage: npm run release -- [OPTIONS]

Builds a release. With --key, also signs it, and pushes the images and the chart to --registry.
Needs buildah and micromamba. Log in to the registry with \`docker login\` or \`crane auth login\`.

  --registry HOST/PATH  The registry path that the chart names. Images that are not pushed are written as OCI archives.
  --plain-http          Reach the registry without TLS.
  --key KEY             Sign with this cosign key, a file or a KMS URI; COSIGN_PASSWORD holds its password. Nothing goes
                        to a transparency log. Without it, scripts/release/publish.sh can push and sign later.
  --out DIR             Write the files here, in place of an earlier release. Default: dist/release.
  --platforms LIST      Default: linux/amd64,linux/arm64. bulrushctl is also built for macOS on these architectures.
  --only PARTS          Build only some of images,chart,cli,packages. The chart includes the plain manifests.
                        The packages are deb, rpm and npm.
  --download-url URL    Where the files will be published, for the krew manifest. The URL of a GitHub release also
                        gives messages and alerts their links to the documentation.
  --version VERSION     Default: the version in package.json.
  --node-image REF      Base image with Node.js. Default: the Dockerfile's.
  --go-image REF        Image that compiles the CNI plugins. Default: the Dockerfile's.
`;

const PARTS = ["images", "chart", "cli", "packages"] as const;
/** A semantic version without build metadata, which an image tag cannot hold. */
const VERSION = /^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-[a-z0-9]+([.-][a-z0-9]+)*)?$/i;

export type Architecture = "amd64" | "arm64";

export interface Options {
  readonly version: string;
  readonly registry: string | undefined;
  readonly plainHttp: boolean;
  readonly key: string | undefined;
  /** An absolute path. The directory is missing or empty, or holds an earlier release. */
  readonly out: string;
  readonly architectures: readonly Architecture[];
  readonly parts: readonly (typeof PARTS)[number][];
  readonly downloadUrl: string | undefined;
  /** The URL of the `docs` directory at the release's tag. Only a GitHub release has one. */
  readonly docsUrl: string | undefined;
  readonly nodeImage: string | undefined;
  readonly goImage: string | undefined;
}

function parseList<T extends string>(option: string, text: string | undefined, known: readonly T[]): T[] {
  const items = text?.split(",") ?? known;
  const unknown = items.find((item) => !known.includes(item as T));
  if (unknown !== undefined) throw new Error(`--${option}: "${unknown}" is not one of ${known.join(", ")}`);
  return known.filter((item) => items.includes(item));
}

function docsUrlOf(downloadUrl = ""): string | undefined {
  const [, repository, tag] = /^(.+)\/releases\/download\/([^/]+)\/?$/.exec(downloadUrl) ?? [];
  return tag === undefined ? undefined : `${repository}/blob/${tag}/docs`;
}

/** @throws Error that names the invalid option. */
export function parseOptions(args: readonly string[]): Options {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args: [...args],
    options: {
      registry: text,
      "plain-http": { type: "boolean", default: false },
      key: text,
      out: { type: "string", default: "dist/release" },
      platforms: text,
      only: text,
      "download-url": text,
      version: { type: "string", default: programVersion() },
      "node-image": text,
      "go-image": text,
    },
  });
  const { version, registry, key, "download-url": downloadUrl } = values;
  if (!VERSION.test(version)) throw new Error(`--version: "${version}" is not a version such as 1.2.3 or 1.2.3-rc.1`);
  if (registry !== undefined) checkRegistry(registry);
  if (values["plain-http"] && registry === undefined) throw new Error("--plain-http requires --registry");
  if (downloadUrl !== undefined && !/^https?:\/\/\S+$/.test(downloadUrl))
    throw new Error(`--download-url: "${downloadUrl}" is not an HTTP or HTTPS URL`);

  const parts = parseList("only", values.only, PARTS);
  if (parts.includes("chart") && !parts.includes("images"))
    throw new Error("--only: chart requires images, because it is pinned to their digests");

  const out = resolve(values.out);
  const files = existsSync(out) ? readdirSync(out) : [];
  const isReleaseFile = (name: string): boolean =>
    /^(bulrush.*\.(gz|tgz|tar|json|deb|rpm)|SHA256SUMS.*|(release|provenance)\.json|krew\.yaml|cosign\.pub)$/.test(
      name,
    );
  if (files.length > 0 && !(existsSync(join(out, "release.json")) && files.every(isReleaseFile)))
    throw new Error(`--out: ${out} holds files that are not part of an earlier release`);

  return {
    version,
    registry,
    plainHttp: values["plain-http"],
    key,
    out,
    architectures: parseList("platforms", values.platforms, PLATFORMS).map(
      (platform) => platform.replace("linux/", "") as Architecture,
    ),
    parts,
    downloadUrl: downloadUrl?.replace(/\/$/, ""),
    docsUrl: docsUrlOf(downloadUrl),
    nodeImage: values["node-image"],
    goImage: values["go-image"],
  };
}
