/**
 * Runs kernel-smoke.vm.test.ts on other kernels and architectures. Each guest's root is a few unpacked packages of one
 * Debian release, with the bundled programs on top, so it runs none of this machine's programs.
 */
import { join } from "node:path";
import { tempDirectory } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { BUNDLE_VARIABLE } from "../bundle.ts";
import { REPOSITORY } from "../paths.ts";
import { runInGuest } from "./guest.ts";
import { type Architecture, type DebianSystem, unpackSystem } from "./kernel.ts";

export interface SmokeGuest extends DebianSystem {
  /** The argument of `npm run test:vm` that selects the guest. */
  readonly name: string;
  /** A pattern for the file names of the kernel modules to delete before the test. */
  readonly deletedModules?: string;
  /** The kernel options that the agent must report as missing. Default: none. */
  readonly missingOptions?: readonly string[];
}

const DEBIAN_12: DebianSystem = { suite: "bookworm", architecture: "amd64", kernelPackage: "linux-image-amd64" };

export const SMOKE_GUESTS: readonly SmokeGuest[] = [
  { name: "5.10", suite: "bullseye", architecture: "amd64", kernelPackage: "linux-image-amd64" },
  { name: "6.1", ...DEBIAN_12 },
  {
    name: "no-fib",
    ...DEBIAN_12,
    deletedModules: "nft_fib*",
    missingOptions: ["CONFIG_NFT_FIB_IPV4", "CONFIG_NFT_FIB_IPV6", "CONFIG_NFT_FIB_INET"],
  },
  // Pages of 16 KiB also expose a native addon that assumes 4 KiB.
  { name: "arm64", suite: "trixie", architecture: "arm64", kernelPackage: "linux-image-arm64-16k" },
];

const PACKAGES = [
  ["base-files", "coreutils", "dash", "kmod", "libstdc++6", "procps", "util-linux"],
  ["containernetworking-plugins", "iproute2", "nftables"],
].flat();
/** The directory of the bundle in the guest. */
const BUNDLE = "/opt/bulrush";
/** Only catches a hung guest. */
const GUEST_TIMEOUT_MS = 45 * 60_000;
/** Measured by the guest's clock. */
const TEST_TIMEOUT_MS = 20 * 60_000;

const bundleLayers = new Map<Architecture, string>();

/** Returns a directory that contains {@link BUNDLE}. Builds it once per architecture. */
async function bundleLayer(architecture: Architecture): Promise<string> {
  const existing = bundleLayers.get(architecture);
  if (existing !== undefined) return existing;
  progress(`Bundling the programs and the smoke test for ${architecture}`);
  const layer = tempDirectory();
  const script = join(REPOSITORY, "scripts/bundle-smoke-test.ts");
  await execa(process.execPath, ["--conditions=bulrush-source", script, `linux/${architecture}`, join(layer, BUNDLE)]);
  bundleLayers.set(architecture, layer);
  return layer;
}

/** Runs the smoke test in a guest and returns its exit status. Throws like {@link runInGuest}. */
export async function runSmokeTest(guest: SmokeGuest): Promise<number> {
  const { architecture, deletedModules, missingOptions = [], name } = guest;
  const kernel = await unpackSystem(guest, PACKAGES);
  const layers = [await bundleLayer(architecture), kernel.root];
  const modules = `/lib/modules/${kernel.release}/kernel/net`;
  const deletion = `/run/busybox find ${modules} -name '${deletedModules}' -exec rm -v {} +`;
  progress(`Running the smoke test in the guest ${name}, on Linux ${kernel.release}. This takes a few minutes.`);
  return runInGuest(kernel, {
    layers,
    setup: deletedModules === undefined ? [] : [deletion],
    countsInstructions: true,
    command: [`${BUNDLE}/libexec/node`, `--test-timeout=${TEST_TIMEOUT_MS}`, "smoke-test.js"],
    cwd: BUNDLE,
    env: {
      // Without namespaces, the test must fail instead of being skipped.
      CI: "true",
      BULRUSH_MISSING_OPTIONS: missingOptions.join(", "),
      [BUNDLE_VARIABLE]: BUNDLE,
    },
    timeoutMs: GUEST_TIMEOUT_MS,
  });
}
