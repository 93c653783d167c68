/**
 * `npm run test:vm [-- PATTERN...]`: runs the vm suite of scripts/test.ts under Debian's kernel in QEMU, and then the
 * boot suite, which starts its own guest. The pattern `package` selects the latter.
 */
import { dirname, join } from "node:path";
import { messageOf } from "@bulrush/base";
import { execa } from "execa";
import { BUNDLE_VARIABLE, buildBundle } from "../bundle.ts";
import { REPOSITORY } from "../paths.ts";
import { CACHE, progress } from "../real-cluster/cache.ts";
import { corednsBinary, firstPacketPrograms, nfpmBinary } from "../real-cluster/tools.ts";
import { debianDisk } from "./debian-guest.ts";
import { runInGuest } from "./guest.ts";
import { type GuestKernel, guestKernel } from "./kernel.ts";

/** Only catches a hung guest. Each test and each file has a shorter timeout of its own. */
const TIMEOUT_MS = 60 * 60_000;
const BOOT_PATTERN = "package";
const RUNNER = ["--conditions=bulrush-source", join(REPOSITORY, "scripts/test.ts")];

async function runVmSuite(kernel: GuestKernel, patterns: readonly string[]): Promise<number> {
  // The guest has no network, so it must find these programs in the cache.
  await corednsBinary();
  await firstPacketPrograms();
  // Under emulation, an agent needs minutes to start from its sources.
  progress("Bundling the programs");
  const bundle = await buildBundle();
  progress(`Booting Linux ${kernel.release} in QEMU. Without KVM, each test file takes up to a few minutes.`);
  return runInGuest(kernel, {
    command: [process.execPath, ...RUNNER, "--suite", "vm", ...patterns],
    cwd: REPOSITORY,
    env: {
      PATH: `${kernel.programs}:${process.env["PATH"] ?? ""}`,
      XDG_CACHE_HOME: dirname(CACHE),
      BULRUSH_SEED: process.env["BULRUSH_SEED"] ?? "1",
      [BUNDLE_VARIABLE]: bundle,
      // The test files share most of their modules, whose types are then stripped only once.
      NODE_COMPILE_CACHE: "/var/cache/node",
    },
    timeoutMs: TIMEOUT_MS,
  });
}

async function runBootSuite(kernel: GuestKernel): Promise<number> {
  // The test runs in a namespace without network access, so it must find these in the cache.
  await nfpmBinary();
  await debianDisk(kernel);
  progress("Testing the packages under systemd. Without KVM, this takes several minutes.");
  const run = execa({ cwd: REPOSITORY, stdio: "inherit", reject: false });
  return (await run(process.execPath, [...RUNNER, "--suite", "boot"])).exitCode ?? 1;
}

try {
  if (process.arch !== "x64") throw new Error("The guest runs this machine's programs, so the machine must be x86-64.");
  const kernel = await guestKernel();
  const patterns = process.argv.slice(2);
  const others = patterns.filter((pattern) => pattern !== BOOT_PATTERN);
  const vmStatus = patterns.length === 0 || others.length > 0 ? await runVmSuite(kernel, others) : 0;
  const bootStatus = patterns.length === 0 || patterns.includes(BOOT_PATTERN) ? await runBootSuite(kernel) : 0;
  process.exitCode = vmStatus || bootStatus;
} catch (error) {
  process.stderr.write(`Cannot run the vm suite: ${messageOf(error)}\n`);
  process.exitCode = 1;
}
