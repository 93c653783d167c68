/** Third-party programs for the real cluster. Each function installs into the cache on first use. */
import { readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { cached, progress, withLock } from "@bulrush/testkit/tools/cache";
import { condaPackage, goEnvironment, helmBinary, isOnPath } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { buildKubeBinaries, kubeBinaries, TOOLS_DIRECTORY } from "../kube/binaries.ts";

/** The oldest Kubernetes that the chart supports, and the newest whose kubelet conda-forge has. */
const KUBERNETES_VERSIONS = { oldest: "1.30.3", newest: "1.34.3" };

/** Whether BULRUSH_PLATFORM=oldest selects Kubernetes 1.30, and Helm 3 for a real cluster. */
export const IS_OLDEST_PLATFORM: boolean = process.env["BULRUSH_PLATFORM"] === "oldest";

export const KUBERNETES_VERSION: string = KUBERNETES_VERSIONS[IS_OLDEST_PLATFORM ? "oldest" : "newest"];

const install = execa({ timeout: 40 * 60_000, stdin: "ignore" });

/** Returns the path of Helm 3, which the chart also supports. Does not need root. */
export async function helm3Binary(): Promise<string> {
  return join(await condaPackage("kubernetes-helm", "3.19.0"), "helm");
}

/** Returns the directory with the kubelet, kube-proxy and the control plane's programs. Does not need root. */
export function kubernetesDirectory(platform?: keyof typeof KUBERNETES_VERSIONS): Promise<string> {
  return condaPackage("kubernetes-server", platform ? KUBERNETES_VERSIONS[platform] : KUBERNETES_VERSION);
}

/** Returns the path of `kubectl`. Does not need root. */
export async function kubectlBinary(): Promise<string> {
  return join(await condaPackage("kubernetes-client", KUBERNETES_VERSIONS.newest), "kubectl");
}

/** Returns the path of `coredns`. Does not need root. */
export async function corednsBinary(): Promise<string> {
  return join(await condaPackage("coredns", "1.8.4"), "coredns");
}

/** Returns the paths of `prometheus` and `promtool`. Does not need root. */
export async function prometheusBinaries(): Promise<{ prometheus: string; promtool: string }> {
  // Use Debian packages, because conda-forge has no promtool. Since Debian 13, promtool is packaged separately from
  // prometheus.
  const packages = ["?or(?exact-name(prometheus),?exact-name(promtool))"];
  const bin = join(await unpackedDebianPackages("prometheus", packages), "usr/bin");
  return { prometheus: join(bin, "prometheus"), promtool: join(bin, "promtool") };
}

/** Programs that must be installed system-wide, and their Debian packages. None of them starts a service. */
const SYSTEM_PROGRAMS = {
  buildah: "buildah",
  // Calico's Felix runs it to delete the flows of removed pods.
  conntrack: "conntrack",
  ip: "iproute2",
  ipset: "ipset",
  iptables: "iptables",
  mmdebstrap: "mmdebstrap",
  nft: "nftables",
};

/** Installs the Debian packages of the programs that are not on PATH. Several packages are separated by spaces. */
async function installSystemPrograms(programs: Readonly<Record<string, string>>): Promise<void> {
  const missing = Object.entries(programs).flatMap(([program, names]) => (isOnPath(program) ? [] : names.split(" ")));
  if (missing.length === 0) return;
  progress(`Installing Debian packages: ${missing.join(" ")}`);
  const apt = install({ env: { DEBIAN_FRONTEND: "noninteractive" } });
  await withLock("apt", async () => {
    await apt`apt-get update -qq`;
    await apt`apt-get install -qqy -o DPkg::Lock::Timeout=600 --no-install-recommends ${missing}`;
  });
}

/**
 * Returns the root directory of the unpacked container runtime, CNI plugins and BusyBox. Installing these packages
 * instead would start containerd on the machine and conflict with Docker's packages.
 */
export function runtimePackages(): Promise<string> {
  const packages = ["containerd", "runc", "containernetworking-plugins", "busybox-static"];
  return unpackedDebianPackages("runtime", packages);
}

/** Returns the root directory of the unpacked FRR and its libraries. Installing the package would start FRR. */
export function frrPackages(): Promise<string> {
  return unpackedDebianPackages("frr", ["frr", "libc-ares2", "libjson-c5", "libreadline8", "libyang2"]);
}

/** Returns the root directory of the unpacked PostgreSQL and its libraries. Installing the package would start it. */
export function postgresPackages(): Promise<string> {
  const libraries = ["libpq5", "libicu72", "libldap-2.5-0", "libsasl2-2", "libxml2", "libreadline8"];
  return unpackedDebianPackages("postgres", ["postgresql-15", "postgresql-client-15", ...libraries]);
}

function unpackedDebianPackages(name: string, packages: readonly string[]): Promise<string> {
  return cached(name, packages, (directory) => unpackDebianPackages(directory, packages));
}

/**
 * Returns the root directory of these Debian packages and all their dependencies, unpacked, with every program and
 * library below `usr`. No installation script has run. Needs root.
 */
export function debianPackageTree(name: string, packages: readonly string[]): Promise<string> {
  return cached(name, packages, async (cwd) => {
    // Resolve as if nothing were installed, so that the result does not depend on the machine's packages.
    const options = ["--print-uris", "-qq", "--no-install-recommends", "-o", "Dir::State::status=/dev/null"];
    const { stdout } = await withLock("apt", async () => {
      await install`apt-get update -qq`;
      return install`apt-get install ${options} -o Dir::Cache::archives=${cwd} ${packages}`;
    });
    await unpackDebianPackages(cwd, stdout.match(/(?<=' )[^_]+/g) ?? []);
    await install({ cwd })`cp --archive --link --force bin lib sbin usr`;
  });
}

/** Downloads Debian packages, without their dependencies, and unpacks them into the empty directory `cwd`. */
export async function unpackDebianPackages(cwd: string, packages: readonly string[]): Promise<void> {
  await withLock("apt", async () => {
    if (process.getuid?.() === 0) await install`apt-get update -qq`;
    await install({ cwd })`apt-get download ${packages}`;
  });
  for (const archive of readdirSync(cwd)) {
    await install({ cwd })`dpkg-deb --extract ${archive} .`;
    rmSync(join(cwd, archive));
  }
}

/**
 * Installs everything that a cluster needs and returns the directories to prepend to PATH.
 *
 * @throws Error without root, apt-get, Go or micromamba.
 */
export async function installClusterTools(): Promise<string[]> {
  if (process.getuid?.() !== 0 || !isOnPath("apt-get"))
    throw new Error("Cannot set up the real cluster: it needs root on Debian or a derivative.");
  const helm = await (IS_OLDEST_PLATFORM ? helm3Binary() : helmBinary());
  const clients = [helm, await kubectlBinary(), (await prometheusBinaries()).prometheus];
  const kubernetes = await kubernetesDirectory();
  await installSystemPrograms(SYSTEM_PROGRAMS);
  const runtime = await runtimePackages();
  await buildKubeBinaries();
  return [
    // Put the Kubernetes binaries first in PATH, because etcd's directory has a kube-apiserver of another version.
    kubernetes,
    ...[...clients, kubeBinaries().etcd].map((file) => join(file, "..")),
    join(runtime, "usr/bin"),
    join(runtime, "usr/sbin"),
  ];
}

/** Runs `go` commands in the module e2e/tools/conformance, and returns the cache directory that they write to. */
function buildConformanceTools(name: string, commands: (directory: string) => string[][]): Promise<string> {
  const cwd = join(TOOLS_DIRECTORY, "conformance");
  const sources = readdirSync(cwd).map((file) => readFileSync(join(cwd, file)));
  return cached(name, sources, async (directory) => {
    for (const [verb = "", ...args] of commands(directory))
      await install({ cwd, env: goEnvironment() })`go ${verb} -trimpath ${"-ldflags=-s -w"} ${args}`;
  });
}

/** Builds Kubernetes' NetworkPolicy suite (`netpol.test`) and `ginkgo`, and returns their directory. */
export function conformanceTools(): Promise<string> {
  return buildConformanceTools("conformance", (directory) => [
    ["build", "-o", `${directory}/`, "github.com/onsi/ginkgo/v2/ginkgo"],
    ["test", "-vet=off", "-c", "-o", `${directory}/netpol.test`, "."],
  ]);
}

/** Builds `agnhost`, which runs in the pods of both conformance suites, and returns its path. */
export async function agnhostBinary(): Promise<string> {
  const build = (directory: string) => [["build", "-o", `${directory}/`, "k8s.io/kubernetes/test/images/agnhost"]];
  return join(await buildConformanceTools("agnhost-binary", build), "agnhost");
}

/** Builds e2e/tools/first-packet as the static programs `glibc`, `musl` and `go`, and returns their directory. */
export function firstPacketPrograms(): Promise<string> {
  const cwd = join(TOOLS_DIRECTORY, "first-packet");
  const sources = ["client.c", "main.go"].map((file) => readFileSync(join(cwd, file)));
  return cached("first-packet-programs", sources, async (directory) => {
    await installSystemPrograms({ gcc: "gcc libc6-dev", "musl-gcc": "musl-tools" });
    // Since version 2.34, glibc's DNS resolver is part of the library and works in a static program.
    await install({ cwd })`gcc -static -O -o ${directory}/glibc client.c`;
    await install({ cwd })`musl-gcc -static -O -o ${directory}/musl client.c`;
    await install({ cwd, env: goEnvironment() })`go build -trimpath ${"-ldflags=-s -w"} -o ${directory}/go main.go`;
  });
}

/** Builds e2e/tools/otlp-receiver, the OpenTelemetry Collector's receiver, and returns its path. Needs Go. */
export async function otlpReceiverBinary(): Promise<string> {
  const cwd = join(TOOLS_DIRECTORY, "otlp-receiver");
  const sources = readdirSync(cwd).map((file) => readFileSync(join(cwd, file)));
  const build = (GOBIN: string) =>
    install({ cwd, env: { ...goEnvironment(), GOBIN } })`go install -trimpath ${"-ldflags=-s -w"} .`;
  return join(await cached("otlp-receiver", sources, build), "otlp-receiver");
}

/** Features of tailscaled that no test uses. Leaving them out shortens the build, and `logtail` would upload logs. */
const TAILSCALE_OMITTED = `ace acme appconnectors aws bird capture clientupdate cloud completion conn25 dbus debug
  debugeventbus debugportmapper doctor drive flashappliance gro identityfederation kube
  logtail netlog netstack networkmanager oauthkey portlist portmapper qrcodes relayserver
  resolved serve ssh systray taildrop tap tpm webclient`;

/** Builds `tailscaled`, `tailscale` and the control server in e2e/tools/tailnet, and returns their directory. */
export function tailscalePrograms(): Promise<string> {
  const cwd = join(TOOLS_DIRECTORY, "tailnet");
  const sources = readdirSync(cwd).map((file) => readFileSync(join(cwd, file)));
  const tags = ["ts_include_cli", ...TAILSCALE_OMITTED.split(/\s+/).map((feature) => `ts_omit_${feature}`)].join();
  return cached("tailscale", [...sources, tags], async (directory) => {
    const go = install({ cwd, env: goEnvironment() });
    await go`go build -trimpath ${"-ldflags=-s -w"} -tags=${tags} -o ${directory}/ . tailscale.com/cmd/tailscaled`;
    symlinkSync("tailscaled", join(directory, "tailscale"));
  });
}

/** Returns the path of the static program in e2e/tools/echo. */
export async function echoProgram(): Promise<string> {
  const cwd = join(TOOLS_DIRECTORY, "echo");
  const directory = await cached("echo-program", [readFileSync(join(cwd, "main.go"))], async (target) => {
    await install({ cwd, env: goEnvironment() })`go build -trimpath ${"-ldflags=-s -w"} -o ${target}/echo main.go`;
  });
  return join(directory, "echo");
}
