// The options with which the Dockerfile is built, for `npm run release` and `npm run images`. Must run on Node 20.

/** The Dockerfile's targets. Each becomes the image `bulrush-TARGET`. */
export const TARGETS = ["typha", "agent", "bgp"];
export const PLATFORMS = ["linux/amd64", "linux/arm64"];
/** Without a dot or a port in the host, container tools would push to Docker Hub. */
const REGISTRY = /^(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+|[a-z0-9-]+(?=:))(:\d+)?(\/[a-z0-9]+([._-]+[a-z0-9]+)*)*$/;

/**
 * @param {string} registry
 * @throws Error if it is not a valid `--registry`.
 */
export function checkRegistry(registry) {
  if (!REGISTRY.test(registry))
    throw new Error(`--registry: "${registry}" is not a lowercase HOST/PATH, such as registry.example.com/bulrush`);
}

/**
 * Returns the arguments that build one image, without the build context.
 *
 * @param {string} builder `docker`, `podman` or `buildah`.
 * @param {string} target One of {@link TARGETS}.
 * @param {string} platform One of {@link PLATFORMS}.
 * @param {{ version: string, docsUrl?: string | undefined, nodeImage?: string | undefined, goImage?: string | undefined }} options
 * @returns {string[]}
 */
export function buildArguments(builder, target, platform, { version, docsUrl, nodeImage, goImage }) {
  const isDocker = builder === "docker";
  // buildah 1.28 does not define these in a FROM instruction. On macOS, builds run in a Linux virtual machine.
  const platforms = { BUILDPLATFORM: `linux/${process.arch.replace("x64", "amd64")}`, TARGETPLATFORM: platform };
  const variables = {
    VERSION: version,
    DOCS_URL: docsUrl,
    NODE_IMAGE: nodeImage,
    GO_IMAGE: goImage,
    ...(isDocker ? {} : platforms),
  };
  return [
    "build",
    ...(isDocker ? [] : ["--layers"]),
    `--platform=${platform}`,
    `--target=${target}`,
    ...Object.entries(variables).flatMap(([name, value]) =>
      value === undefined ? [] : `--build-arg=${name}=${value}`,
    ),
    `--label=org.opencontainers.image.version=${version}`,
    `--label=org.opencontainers.image.licenses=Apache-2.0${target === "bgp" ? " AND GPL-2.0-or-later" : ""}`,
  ];
}
