// Decides what `npm run images` runs and prints. It starts nothing itself. Must run on Node 20.
import { parseArgs } from "node:util";
import { buildArguments, checkRegistry, PLATFORMS, TARGETS } from "./build-arguments.mjs";

export const HELP = `Usage: npm run images -- (--registry HOST/PATH | --load) [OPTIONS]

Builds the images for the cluster of kubectl's current context, and prints the command that installs them.

  --registry HOST/PATH  Push the images here. Log in with the builder first.
  --plain-http          Reach the registry without TLS. Docker takes this from its own insecure-registries setting.
  --load                Load the images into the nodes of kind, minikube or k3d.
  --builder NAME        docker, podman or buildah. Default: the first of these that works.
  --platforms LIST      Some of ${PLATFORMS.join()}. Default: those of the cluster's nodes.
  --tag TAG             Default: the version and the time, so that the nodes never keep an earlier build.
  --node-image REF      Base image with Node.js. Default: the Dockerfile's.
  --go-image REF        Image that compiles the CNI plugins. Default: the Dockerfile's.
  --dry-run             Print the commands instead of running them.
`;

export const BUILDERS = ["docker", "podman", "buildah"];
const DOCKERFILE = "deploy/docker/Dockerfile";
const CHART = "deploy/helm/bulrush";
/** With a host in the name, every builder and container runtime spells it the same way. */
const LOADED_REPOSITORY = "localhost";

/**
 * @typedef {ReturnType<typeof parseOptions>} Options
 * @typedef {{ metadata: { labels?: Record<string, string> }, spec?: { providerID?: string } }} Node
 * @typedef {{ context: string, nodes: Node[] }} Cluster kubectl's current context, and its Nodes.
 * @typedef {{ load: (archive: string) => string[], values?: string }} LocalCluster `values` names a file of the chart.
 */

/**
 * @param {string[]} args
 * @throws Error that names the invalid option.
 */
export function parseOptions(args) {
  const { values } = parseArgs({
    args,
    options: {
      registry: { type: "string" },
      "plain-http": { type: "boolean" },
      load: { type: "boolean" },
      builder: { type: "string" },
      platforms: { type: "string" },
      tag: { type: "string" },
      "node-image": { type: "string" },
      "go-image": { type: "string" },
      "dry-run": { type: "boolean" },
    },
  });
  const { registry, builder, tag, load = false, "plain-http": plainHttp = false, "dry-run": dryRun = false } = values;
  if (load === (registry !== undefined)) throw new Error("Pass either --registry HOST/PATH or --load. See --help.");
  if (registry !== undefined) checkRegistry(registry);
  if (plainHttp && load) throw new Error("--plain-http requires --registry");
  if (builder !== undefined && !BUILDERS.includes(builder))
    throw new Error(`--builder: "${builder}" is not one of ${BUILDERS.join(", ")}`);
  if (tag !== undefined && !/^\w[\w.-]{0,119}$/.test(tag)) throw new Error(`--tag: "${tag}" is not an image tag`);
  const platforms = values.platforms === undefined ? undefined : [...new Set(values.platforms.split(","))];
  const unknown = platforms?.find((platform) => !PLATFORMS.includes(platform));
  if (unknown !== undefined) throw new Error(`--platforms: "${unknown}" is not one of ${PLATFORMS.join(", ")}`);
  const bases = { nodeImage: values["node-image"], goImage: values["go-image"] };
  return { registry, plainHttp, load, builder, platforms, tag, dryRun, ...bases };
}

/**
 * @param {Cluster} cluster
 * @returns {string[]}
 */
function platformsOf({ context, nodes }) {
  const found = nodes.map(
    ({ metadata: { labels } }) => `${labels?.["kubernetes.io/os"]}/${labels?.["kubernetes.io/arch"]}`,
  );
  const platforms = PLATFORMS.filter((platform) => found.includes(platform));
  if (platforms.length === 0)
    throw new Error(`The cluster "${context}" has no ${PLATFORMS.join(" or ")} node. Pass --platforms.`);
  return platforms;
}

/**
 * @param {Cluster} cluster
 * @returns {LocalCluster}
 */
function localClusterOf({ context, nodes: [node] }) {
  const kind = /^kind:\/\/[^/]+\/([^/]+)\//.exec(node?.spec?.providerID ?? "")?.[1];
  if (kind !== undefined)
    return { load: (archive) => ["kind", "load", "image-archive", archive, `--name=${kind}`], values: "kind" };
  const minikube = node?.metadata.labels?.["minikube.k8s.io/name"];
  if (minikube !== undefined)
    return { load: (archive) => ["minikube", "image", "load", archive, `--profile=${minikube}`] };
  const k3d = /^k3d-(.+)/.exec(context)?.[1];
  if (k3d !== undefined)
    return { load: (archive) => ["k3d", "image", "import", archive, `--cluster=${k3d}`], values: "k3s" };
  throw new Error(`--load: the context "${context}" is not a cluster of kind, minikube or k3d. Use --registry.`);
}

/**
 * Returns the commands that push `builds`, one image for each platform, under the name `image`.
 *
 * @param {string} builder
 * @param {string} image
 * @param {string[]} builds
 * @param {boolean} plainHttp
 * @returns {string[][]}
 */
function pushCommands(builder, image, builds, plainHttp) {
  const tls = plainHttp && builder !== "docker" ? ["--tls-verify=false"] : [];
  if (builds.length === 1) return [[builder, "push", ...tls, image]];
  if (builder === "docker")
    return [
      ...builds.map((build) => [builder, "push", build]),
      [builder, "buildx", "imagetools", "create", `--tag=${image}`, ...builds],
    ];
  // A local name of its own cannot collide with an earlier image that has the same tag.
  const list = `${image}-list`;
  return [
    [builder, "manifest", "create", list],
    ...builds.map((build) => [builder, "manifest", "add", list, `containers-storage:${build}`]),
    [builder, "manifest", "push", "--all", "--rm", ...tls, list, `docker://${image}`],
  ];
}

/**
 * Returns the commands to run in the root of the repository, and the Helm commands that use their result.
 *
 * @param {Options} options
 * @param {{ builder: string, version: string, now: Date, scratch: string, readCluster: () => Cluster }} environment
 *   `scratch` is a directory for archives. `readCluster` is called at most once, and only if the options need it.
 * @returns {{ commands: string[][], install: string, upgrade: string }}
 * @throws Error if the cluster does not fit the options.
 */
export function plan(options, { builder, version, now, scratch, readCluster }) {
  const cluster = options.load || options.platforms === undefined ? readCluster() : { context: "", nodes: [] };
  const local = options.load ? localClusterOf(cluster) : undefined;
  const platforms = options.platforms ?? platformsOf(cluster);
  if (local !== undefined && platforms.length > 1) throw new Error("--load takes one platform. Use --registry.");
  const repository = options.registry ?? LOADED_REPOSITORY;
  const tag = options.tag ?? `${version}-${now.toISOString().replaceAll(/[-:]|\..*/g, "")}`;
  // Only Docker finds the ignore file by the Dockerfile's name in every version.
  const context = [
    `--file=${DOCKERFILE}`,
    ...(builder === "docker" ? [] : [`--ignorefile=${DOCKERFILE}.dockerignore`]),
    ".",
  ];

  const commands = [];
  for (const target of TARGETS) {
    const image = `${repository}/bulrush-${target}:${tag}`;
    const builds = [];
    for (const platform of platforms) {
      const name = platforms.length === 1 ? image : `${image}-${platform.replace("linux/", "")}`;
      const args = buildArguments(builder, target, platform, { ...options, version });
      commands.push([builder, ...args, `--tag=${name}`, ...context]);
      builds.push(name);
    }
    if (local === undefined) {
      commands.push(...pushCommands(builder, image, builds, options.plainHttp));
      continue;
    }
    const archive = `${scratch}/bulrush-${target}.tar`;
    const save =
      builder === "buildah"
        ? ["push", image, `docker-archive:${archive}:${image}`]
        : ["save", `--output=${archive}`, image];
    commands.push([builder, ...save], local.load(archive));
  }

  const release = `bulrush ${CHART} --namespace kube-system --wait`;
  const values = local?.values === undefined ? "" : ` -f ${CHART}/values/${local.values}.yaml`;
  const images = `--set-string image.repository=${repository},image.tag=${tag}`;
  return {
    commands,
    install: `helm install ${release}${values} ${images}`,
    upgrade: `helm upgrade ${release} --reset-then-reuse-values ${images}`,
  };
}
