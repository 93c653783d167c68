/** Debian's kernel for the test guest. It is unpacked into the cache, and never installed on the machine. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { execa } from "execa";
import { cached, withLock } from "../real-cluster/cache.ts";
import { unpackDebianPackages } from "../real-cluster/tools.ts";

/** The newer of Debian 12's two kernels. Its default is Linux 6.1. */
const META_PACKAGE = "linux-image-6.12-amd64";

export interface GuestKernel {
  /** The output of `uname -r` in the guest. */
  readonly release: string;
  readonly image: string;
  /** The directory that contains `lib/modules`. */
  readonly root: string;
  /** A statically linked BusyBox for the initramfs. */
  readonly busybox: string;
  /** A directory with `ipvsadm`, whose package would add a service to the machine if it were installed. */
  readonly programs: string;
}

/** Returns the guest's kernel, and downloads it on first use. */
export async function guestKernel(): Promise<GuestKernel> {
  const tools = ["busybox-static", "ipvsadm"];
  const root = await cached("kernel", [META_PACKAGE, ...tools], async (directory) => {
    await unpackDebianPackages(directory, [await imagePackage(), ...tools]);
    await execa`depmod --basedir ${directory} ${releaseIn(directory)}`;
  });
  const release = releaseIn(root);
  const image = join(root, "boot", `vmlinuz-${release}`);
  return { release, image, root, busybox: join(root, "bin/busybox"), programs: join(root, "sbin") };
}

function releaseIn(root: string): string {
  return must(readdirSync(join(root, "lib/modules"))[0], `a kernel in ${root}`);
}

/** Returns the name of the versioned kernel package that the metapackage depends on. */
async function imagePackage(): Promise<string> {
  if (process.getuid?.() === 0) await withLock("apt", () => execa`apt-get update -qq`);
  const { stdout } = await execa({ reject: false, env: { LC_ALL: "C" } })`apt-cache depends ${META_PACKAGE}`;
  const image = /Depends: (linux-image-\S+)/.exec(stdout)?.[1];
  if (image !== undefined) return image;
  throw new Error(`Cannot find the package ${META_PACKAGE}. It needs Debian 12 with the bookworm-security repository.`);
}
