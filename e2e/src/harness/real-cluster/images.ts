/**
 * Builds container images without a registry or a Docker daemon. The result is a containerd data directory with the
 * images already unpacked, which each node clones with hard links.
 */
import {
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { programVersion } from "@bulrush/base/version";
import { readBuildContext, writeBuildContext } from "@bulrush/testkit/tools/build-context";
import { CACHE, cached, progress, withLock } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { corednsBinary, runtimePackages } from "./tools.ts";
import { EARLIER, extractEarlierCommit } from "../earlier-release.ts";

/** Value for the Helm chart's `image.repository`. The images are preloaded on the nodes and never pulled. */
export const REGISTRY = "registry.example.com/bulrush";
const TAG = programVersion();
/** The preloaded Typha image. Test pods use it because it contains Debian and Node.js. */
export const TYPHA_IMAGE: string = `${REGISTRY}/bulrush-typha:${TAG}`;
/** An image of Debian's static BusyBox, named as in the user guide. Also serves as the pause image. */
export const BUSYBOX_IMAGE = "docker.io/library/busybox:1.37";
export const COREDNS_IMAGE = "registry.example.com/coredns:1";
/** The image name that the Kubernetes NetworkPolicy suite uses. */
export const AGNHOST_IMAGE = "registry.k8s.io/e2e-test-images/agnhost:2.63.0";

const CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt";
const MAX_IMAGE_STORES = 3;
/** Maximum number of images in buildah's layer cache before the cache is reset. Each build adds about 15. */
const MAX_CACHED_LAYERS = 300;

const run = execa({ timeout: 30 * 60_000, stdin: "ignore" });
/** Command prefix that keeps mounts private and ends all descendants together with this process. */
const CONTAINED = ["setpriv", "--pdeathsig=KILL", "unshare", "--mount-proc", "--pid", "--kill-child"];

/** Returns a directory with a `buildah` that uses the storage in `builder`, pulls nothing, and works in a container. */
async function buildahWrapper(builder: string): Promise<string> {
  const script = `#!/bin/sh
export BUILDAH_ISOLATION=chroot
case $1 in build | from)
  command=$1 && shift
  # buildah's default limits cannot be set without CAP_SYS_RESOURCE. npm and Go need this machine's CA bundle, for
  # example behind a proxy.
  set -- "$command" --pull-never --ulimit="nofile=$(ulimit -Hn):$(ulimit -Hn)" --ulimit=nproc=4096:4096 \\
    --volume=${CA_BUNDLE}:${CA_BUNDLE}:ro "$@"
esac
[ "$1" != build ] || { shift && set -- build --build-arg=APT_IMAGE=localhost/apt "$@"; }
exec ${CONTAINED.join(" ")} ${(await run`which buildah`).stdout} \\
  --root="${builder}/storage" --runroot="${builder}/run" --storage-driver=overlay "$@"
`;
  return cached("buildah", [script], (directory) => writeFile(join(directory, "buildah"), script, { mode: 0o755 }));
}

async function buildah(builder: string, ...args: string[]): Promise<string> {
  return (await run`${await buildahWrapper(builder)}/buildah ${args}`).stdout;
}

/**
 * Builds the image `name` from the base image `from`. Copies in `files`, which maps destination paths to source paths,
 * and passes `config` to `buildah config`.
 */
async function assemble(
  builder: string,
  name: string,
  from: string,
  files: Record<string, string>,
  config: string[],
): Promise<void> {
  const container = await buildah(builder, "from", from);
  for (const [destination, source] of Object.entries(files))
    await buildah(builder, "copy", container, source, destination);
  await buildah(builder, "config", ...config, container);
  await buildah(builder, "commit", "--rm", container, `localhost/${name}`);
}

/** Builds equivalents of the Dockerfile's base images from Debian's packages and this machine's Node, npm and Go. */
async function buildBaseImages(builder: string): Promise<void> {
  const root = join(builder, "rootfs");
  const slim = ["doc", "man", "locale", "info"].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`);
  await run`${CONTAINED} mmdebstrap --variant=essential --include=libstdc++6 ${slim} bookworm ${root}`;
  for (const name of ["npm", "npx"])
    symlinkSync(`../lib/node_modules/npm/bin/${name}-cli.js`, join(root, "usr/local/bin", name));
  const npm = join(realpathSync((await run`which npm`).stdout), "../..");
  const files = {
    "/": root,
    "/usr/local/bin/node": process.execPath,
    "/usr/local/lib/node_modules/npm": npm,
    [CA_BUNDLE]: CA_BUNDLE,
  };
  const path = "--env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  await assemble(builder, "node", "scratch", files, [path, `--env=NODE_EXTRA_CA_CERTS=${CA_BUNDLE}`]);
  const go = { "/usr/local/go": (await run`go env GOROOT`).stdout };
  await assemble(builder, "go", "localhost/node", go, [`${path}:/usr/local/go/bin`]);
  rmSync(root, { recursive: true });
}

/** Builds `localhost/apt`, which only the BGP image needs. */
async function buildAptImage(builder: string): Promise<void> {
  await cached("apt-image", [builder], async (directory) => {
    const root = join(directory, "rootfs");
    await run`${CONTAINED} mmdebstrap --variant=apt bookworm ${root}`;
    const files = { "/": root, [CA_BUNDLE]: CA_BUNDLE };
    await withLock("buildah", () => assemble(builder, "apt", "scratch", files, ["--env=PATH=/usr/sbin:/usr/bin"]));
    rmSync(root, { recursive: true });
  });
}

async function buildBusybox(builder: string): Promise<void> {
  const root = join(builder, "busybox");
  cpSync(join(await runtimePackages(), "bin/busybox"), join(root, "bin/busybox"));
  mkdirSync(join(root, "tmp"));
  for (const applet of (await run({ lines: true })`${root}/bin/busybox --list`).stdout)
    if (applet !== "busybox") symlinkSync("busybox", join(root, "bin", applet));
  await assemble(builder, "busybox", "scratch", { "/": root }, ["--env=PATH=/bin", "--cmd=sleep 2147483647"]);
}

/** Returns the directory with buildah's storage: the base images and the layer cache. */
function builderDirectory(): Promise<string> {
  return cached("builder", [process.version], async (builder) => {
    await buildBusybox(builder);
    await buildBaseImages(builder);
  });
}

async function buildTarget(builder: string, context: string, target: string): Promise<void> {
  progress(`Building the ${target} image`);
  const bases = ["--build-arg=NODE_IMAGE=localhost/node", "--build-arg=GO_IMAGE=localhost/go"];
  await buildah(builder, "build", "--layers", ...bases, `--target=${target}`, `--tag=localhost/${target}`, context);
}

/** Builds `localhost/node-multiarch`: the Node.js base image, and one for the other architecture that is never run. */
async function buildMultiarchBase(builder: string, directory: string): Promise<void> {
  const [arch, cpu] = process.arch === "x64" ? ["arm64", "arm64"] : ["amd64", "x64"];
  const root = join(directory, "rootfs");
  const packages = "--include=libstdc++6,dash,coreutils";
  await run`${CONTAINED} mmdebstrap --variant=extract --architectures=${arch} ${packages} bookworm ${root}`;
  const archive = await run({ cwd: directory })`npm pack --silent node-linux-${cpu}@${process.versions.node}`;
  await run({ cwd: directory })`tar -xf ${archive.stdout} package/bin/node`;
  const files = { "/": root, "/usr/local/bin/node": join(directory, "package/bin/node") };
  await withLock("buildah", async () => {
    await assemble(builder, "node-foreign", "scratch", files, [`--arch=${arch}`]);
    const list = await buildah(builder, "manifest", "create", `node-${Date.now()}`);
    for (const image of ["node", "node-foreign"])
      await buildah(builder, "manifest", "add", list, `containers-storage:localhost/${image}`);
    await buildah(builder, "tag", list, "localhost/node-multiarch");
  });
  for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
}

/**
 * Returns the arguments and environment with which `npm run release` builds without a public registry, and shares the
 * layer cache of the other builds. Call `installClusterTools()` first.
 */
export async function offlineRelease(
  architectures: readonly ("amd64" | "arm64")[],
): Promise<{ args: string[]; env: Record<string, string> }> {
  const builder = await builderDirectory();
  await buildAptImage(builder);
  const isNative = architectures.join() === process.arch.replace("x64", "amd64");
  if (!isNative) await cached("multiarch-base", [builder], (directory) => buildMultiarchBase(builder, directory));
  return {
    args: [
      `--platforms=${architectures.map((arch) => `linux/${arch}`).join()}`,
      `--node-image=localhost/${isNative ? "node" : "node-multiarch"}`,
      "--go-image=localhost/go",
    ],
    env: { PATH: `${await buildahWrapper(builder)}:${process.env["PATH"]}` },
  };
}

/** Exports the images, each under its name, and imports them into `cwd/containerd` with a temporary containerd. */
async function unpack(builder: string, cwd: string, images: Record<string, string>): Promise<void> {
  progress("Unpacking the images");
  const imports: string[] = [];
  for (const [image, name] of Object.entries(images)) {
    // Unlike the OCI formats, a Docker archive is written without compression, which is several times faster.
    await buildah(builder, "push", `localhost/${image}`, `docker-archive:${cwd}/${image}.tar:${name}`);
    imports.push(`images import ${image}.tar; rm ${image}.tar`);
  }
  const config = 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n';
  writeFileSync(join(cwd, "containerd.toml"), config);
  const script = `
    mount -t tmpfs tmpfs /run
    containerd --config containerd.toml --root "$PWD/containerd" --log-level error &
    # ctr waits for a missing socket, but gives up on one that is bound and not yet listening.
    timeout 2m sh -c 'until ctr version >/dev/null 2>&1; do sleep 0.1; done'
    images() { ctr --connect-timeout 2m --namespace k8s.io images "$@"; }
    ${imports.join("\n")}
    kill $! && wait`;
  const env = { PATH: `${await runtimePackages()}/usr/bin:${process.env["PATH"]}` };
  await run({ cwd, env })`${CONTAINED} sh -ec ${script}`;
}

async function pruneCaches(builder: string): Promise<void> {
  const layers = (await buildah(builder, "images", "--all", "--quiet")).split("\n");
  if (layers.length > MAX_CACHED_LAYERS) await buildah(builder, "rmi", "--prune");
  const newestFirst = globSync(join(CACHE, "images-*")).toSorted((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  for (const store of newestFirst.slice(MAX_IMAGE_STORES)) rmSync(store, { recursive: true });
}

/**
 * Returns a containerd data directory with BusyBox, CoreDNS and, if `withBulrush`, Bulrush's images. It is cached by
 * the hash of the build context.
 */
export async function buildImageStore(withBulrush: boolean): Promise<string> {
  const builder = await builderDirectory();
  const files = withBulrush ? readBuildContext() : new Map<string, Buffer>();
  const targets = withBulrush ? ["typha", "agent", "bgp"] : [];
  if (withBulrush) await buildAptImage(builder);
  const coredns = await corednsBinary();
  const inputs = [builder, coredns, REGISTRY, BUSYBOX_IMAGE, COREDNS_IMAGE, TAG, ...targets, ...[...files].flat()];
  const store = await cached(withBulrush ? "images" : "third-party-images", inputs, (directory) =>
    withLock("buildah", async () => {
      const context = join(directory, "context");
      writeBuildContext(files, context);
      await assemble(builder, "coredns", "scratch", { "/coredns": coredns }, ['--entrypoint=["/coredns"]']);
      const images: Record<string, string> = { busybox: BUSYBOX_IMAGE, coredns: COREDNS_IMAGE };
      for (const target of targets) {
        await buildTarget(builder, context, target);
        images[target] = `${REGISTRY}/bulrush-${target}:${TAG}`;
      }
      await unpack(builder, directory, images);
      rmSync(context, { recursive: true, force: true });
      await pruneCaches(builder);
    }),
  );
  return join(store, "containerd");
}

/** The chart of the earlier release, and archives of its images for `Cluster.importImage()`. */
interface EarlierRelease {
  readonly chart: string;
  /** The value for `image.repository`. */
  readonly repository: string;
  readonly archives: readonly string[];
}

/** Builds the earlier release from the Git history, once. */
export async function buildEarlierRelease(): Promise<EarlierRelease> {
  const builder = await builderDirectory();
  const repository = `${REGISTRY}-earlier`;
  const targets = ["typha", "agent"];
  const cache = await cached("earlier-images", [builder, repository, EARLIER.commit], (directory) =>
    withLock("buildah", async () => {
      const checkout = join(directory, "checkout");
      await extractEarlierCommit(checkout);
      cpSync(join(checkout, "deploy/docker/Dockerfile"), join(checkout, "Dockerfile"));
      for (const target of targets) {
        await buildTarget(builder, checkout, target);
        const image = `${repository}/bulrush-${target}:${EARLIER.version}`;
        await buildah(builder, "push", `localhost/${target}`, `docker-archive:${directory}/${target}.tar:${image}`);
      }
      cpSync(join(checkout, "deploy/helm/bulrush"), join(directory, "chart"), { recursive: true });
      rmSync(checkout, { recursive: true });
    }),
  );
  return { chart: join(cache, "chart"), repository, archives: targets.map((target) => join(cache, `${target}.tar`)) };
}

/** Clones an image store for a node. Layers are immutable and shared; only the databases are copied. */
export async function cloneImageStore(store: string, destination: string): Promise<void> {
  await run`cp --archive --link ${store} ${destination}`;
  await run({ cwd: store })`cp --remove-destination --parents ${globSync("*/*.db", { cwd: store })} ${destination}`;
}

/**
 * Builds the image `image` from BusyBox and static programs, and returns the path of an archive for
 * `Cluster.importImage()`. `files` maps destination paths to source paths, which must change with their contents.
 */
export async function buildArchive(
  name: string,
  image: string,
  files: Record<string, string>,
  config: string[],
): Promise<string> {
  const builder = await builderDirectory();
  const directory = await cached(name, [image, ...Object.entries(files).flat(), ...config], (target) =>
    withLock("buildah", async () => {
      await assemble(builder, name, "localhost/busybox", files, config);
      await buildah(builder, "push", `localhost/${name}`, `docker-archive:${target}/image.tar:${image}`);
    }),
  );
  return join(directory, "image.tar");
}

/** Packages a static `agnhost` binary as an image, and returns the path of its archive. */
export function buildAgnhostArchive(binary: string): Promise<string> {
  return buildArchive("agnhost", AGNHOST_IMAGE, { "/agnhost": binary }, ['--entrypoint=["/agnhost"]', "--cmd=pause"]);
}
