/** Debian's kernels for the test guests. They are unpacked into the cache, and never installed on the machine. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { cached, withLock } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { unpackDebianPackages } from "../real-cluster/tools.ts";

/** The newer of Debian 12's two kernels. Its default is Linux 6.1. */
const META_PACKAGE = "linux-image-6.12-amd64";

export type Architecture = "amd64" | "arm64";

export interface DebianSystem {
  /** The code name of a Debian release. */
  readonly suite: string;
  readonly architecture: Architecture;
  readonly kernelPackage: string;
}

export interface GuestKernel {
  readonly architecture: Architecture;
  /** The output of `uname -r` in the guest. */
  readonly release: string;
  readonly image: string;
  /** The directory that contains `lib/modules`. */
  readonly root: string;
  /** A statically linked BusyBox for the initramfs. */
  readonly busybox: string;
}

/**
 * Returns the kernel of the vm and boot suites, and downloads it on first use. Its root also has `sbin/ipvsadm`, whose
 * package would add a service to the machine if it were installed.
 */
export async function guestKernel(): Promise<GuestKernel> {
  const tools = ["busybox-static", "ipvsadm"];
  const root = await cached("kernel", [META_PACKAGE, ...tools], async (directory) => {
    await unpackDebianPackages(directory, [await imagePackage(), ...tools]);
    await execa`depmod --basedir ${directory} ${releaseIn(directory)}`;
  });
  return kernelIn(root, "amd64");
}

/**
 * Returns a kernel whose root also has `packages` and their dependencies. No installation script runs, so any
 * architecture works. The first call needs root and the network.
 */
export async function unpackSystem(system: DebianSystem, packages: readonly string[]): Promise<GuestKernel> {
  const { architecture, kernelPackage, suite } = system;
  const included = [kernelPackage, "busybox-static", ...packages].join();
  const root = await cached(`kernel-${suite}-${architecture}`, [included], async (directory) => {
    const options = ["--variant=extract", `--architectures=${architecture}`, `--include=${included}`];
    const mirror = await debianMirror();
    const run = execa({ timeout: 30 * 60_000, stdin: "ignore" });
    await run`unshare --mount-proc --pid --kill-child mmdebstrap ${options} ${suite} ${directory} ${mirror}`;
    await run`depmod --basedir ${directory} ${releaseIn(directory)}`;
  });
  return kernelIn(root, architecture);
}

/** Returns the URL from which this machine installs Debian 12. The same archive has the other releases. */
async function debianMirror(): Promise<string> {
  await updatePackageLists();
  const filters = ["Origin: Debian", "Codename: bookworm"];
  const { stdout } = await execa({ lines: true })`apt-get indextargets --format $(REPO_URI) ${filters}`;
  const [mirror] = stdout;
  if (mirror !== undefined) return mirror;
  throw new Error("Cannot find a Debian mirror: apt has no source for Debian 12 (bookworm).");
}

async function updatePackageLists(): Promise<void> {
  if (process.getuid?.() === 0) await withLock("apt", () => execa`apt-get update -qq`);
}

function kernelIn(root: string, architecture: Architecture): GuestKernel {
  const release = releaseIn(root);
  const image = join(root, "boot", `vmlinuz-${release}`);
  return { architecture, release, image, root, busybox: join(root, "bin/busybox") };
}

function releaseIn(root: string): string {
  return must(readdirSync(join(root, "lib/modules"))[0], `a kernel in ${root}`);
}

/** Returns the name of the versioned kernel package that the metapackage depends on. */
async function imagePackage(): Promise<string> {
  await updatePackageLists();
  const { stdout } = await execa({ reject: false, env: { LC_ALL: "C" } })`apt-cache depends ${META_PACKAGE}`;
  const image = /Depends: (linux-image-\S+)/.exec(stdout)?.[1];
  if (image !== undefined) return image;
  throw new Error(`Cannot find the package ${META_PACKAGE}. It needs Debian 12 with the bookworm-security repository.`);
}
